// The Tables page: the catalog as a graph and as a list, and the definition and the first rows of one table.
import { useEffect, useState } from "preact/hooks";
import { usePoll, type CatalogTable, type Features, type JobHealth, type Topic } from "./api";
import { bytes, counted, cut, duration, localTimes } from "./format";
import { HowToConnect } from "./connect";
import { execute, type Result } from "./gateway";
import { Drawing, spoken } from "./drawing";
import { Drawer, Health, Problem, State, useSort } from "./parts";
import { Notes, Rows } from "./sql";

const boxOf = (t: Entry) => (t.status ? { width: 200, height: 84, letters: 23 } : { width: 150, height: 48, letters: 17 });
const most = 100; // tables in a picture
const firstRows = 100;
const readPatience = 30_000; // milliseconds, for an input that neither ends nor has that many rows

// An Entry is a table with what is known of its job.
interface Entry extends CatalogTable {
  health?: JobHealth;
  waiting: number; // records that the job has yet to read
}

const kinds: Record<string, string> = { TABLE: "table", VIEW: "view", FUNCTION: "function", MATERIALIZED_TABLE: "materialized table" };
const kind = (t: Entry) => (kinds[t.kind] ?? t.kind) + (t.connector && !t.topic ? ` · ${t.connector}` : "");
const link = (name: string) => "#/tables/" + encodeURIComponent(name);

// lag is how far a read is behind, in milliseconds: it sees the latest checkpoint, and event time up to the watermark.
function lag({ health: h, staleSince }: Entry): number | undefined {
  if (staleSince) {
    return Math.max((h?.timestamp ?? Date.now()) - staleSince, 0);
  }
  return h?.["last-checkpoint"] ? Math.max(h.timestamp - h["last-checkpoint"], h.lag ?? 0) : undefined;
}

const lagText = (t: Entry) => [lag(t) !== undefined && duration(lag(t)!), t.waiting > 0 && counted(t.waiting, "record")].filter(Boolean).join(" · ");

function sizeText({ health: h }: Entry): string {
  const rows = h?.["table-rows"];
  return !h?.["last-checkpoint"] ? "" : (rows === undefined ? "" : `${counted(rows, "row")} · `) + bytes(h["state-size"]);
}

// condition is the job's health while a table runs, and otherwise its status.
const condition = (t: Entry) => (t.status === "RUNNING" && t.health ? t.health.health : (t.status ?? ""));

const Condition = ({ of }: { of: Entry }) => (!of.status ? <>–</> : condition(of) === of.status ? <State pill of={of.status} /> : <Health of={condition(of)} />);

// problems are the sentences that say what is wrong with a table.
const problems = (t: Entry) => [t.reason, t.health && !["healthy", "idle"].includes(t.health.health) && t.health.sentence].filter((s): s is string => !!s)
  .map(localTimes);

export function TablesPage({ name, pane }: { name: string; pane: string }) {
  const seen = usePoll<{ tables: CatalogTable[] }>("/catalog", 2000);
  const health = new Map(usePoll<{ jobs: JobHealth[] }>("/jobs/health", 3000).value?.jobs.map((h) => [h.jid, h]));
  const subscribers = usePoll<{ topics: Topic[] }>("/topics", 5000).value?.topics.flatMap((t) => t.subscribers) ?? [];
  const tables = (seen.value?.tables ?? []).map((t): Entry => {
    const own = health.get(t.jid ?? "");
    const status = t.status === "RUNNING" && t.staleBecause ? "STALE" : t.status;
    return { ...t, status, health: own, waiting: subscribers.reduce((sum, s) => sum + (s.job === t.jid ? s.lag : 0), own?.["pending-records"] ?? 0) };
  });
  const chosen = tables.find((t) => t.name === name);
  const isNear = (t: Entry) => chosen?.inputs?.includes(t.name) || t.inputs?.includes(name);
  const drawn = tables.length <= most ? tables : chosen ? [chosen, ...tables.filter(isNear)].slice(0, most) : [];
  return (
    <>
      <h1>Tables</h1>
      <HowToConnect />
      <Problem of={seen.error} />
      {seen.value && name && !chosen && <Problem of={new Error(`There is no table ${name}.`)} />}
      {seen.value && tables.length === 0 && <p class="empty">The catalog is empty. Add to it with <code>CREATE MATERIALIZED TABLE</code> or <code>flink-go sql apply</code>.</p>}
      {tables.length > most && <p class="soft">There are too many tables for one picture: it shows one that is chosen below, and those beside it.</p>}
      {drawn.length > 0 && <Lineage tables={drawn} selected={name} />}
      {chosen && <Details key={name} table={chosen} readers={tables.filter((t) => t.inputs?.includes(name))} pane={pane} />}
      {tables.length > 0 && <List tables={tables} selected={name} />}
    </>
  );
}

function Lineage({ tables, selected }: { tables: Entry[]; selected: string }) {
  const id = (name: string) => "table " + name; // the layout takes a bare name such as constructor for a property
  const byID = new Map(tables.map((t) => [id(t.name), t]));
  const ways = tables.flatMap((t) => (t.inputs ?? []).filter((input) => byID.has(id(input))).map((input) => ({ from: id(input), to: id(t.name), above: "", below: "" })));
  return (
    <Drawing
      label="Tables and what they read"
      gap={56}
      selected={id(selected)}
      nodes={tables.map((t) => ({ id: id(t.name), ...boxOf(t) }))}
      ways={ways}
      node={(key) => {
        const t = byID.get(key)!;
        const { width, height, letters } = boxOf(t);
        const look = t.status === "FAILED" ? "failed" : t.staleBecause ? "stale" : t.status ? "" : t.kind === "TABLE" ? "plain" : "plain view";
        const [title, lag, briefKind] = [cut(t.name, letters), lagText(t) && "lag " + lagText(t), cut(kind(t), 23)];
        const lines = t.status ? [condition(t), lag, sizeText(t)] : [briefKind !== kind(t) && briefKind];
        const label = spoken(t.name, [title, ...lines, kind(t)]);
        return (
          <a class="node" href={link(t.name)} aria-current={t.name === selected ? "true" : undefined} aria-label={label}>
            <title>{[t.name, ...problems(t)].join("\n")}</title>
            <rect class={"frame " + look} width={width} height={height} rx={8} />
            <svg width={width - 6} height={height}>
              <text x={10} y={20} font-weight="600">{title}</text>
              {t.status ? (
                <>
                  <text class={"state " + (condition(t) === t.status ? t.status : "health-" + condition(t))} x={10} y={38}>● {condition(t)}</text>
                  <text class="soft" x={10} y={56}>{lag}</text>
                  <text class="soft" x={10} y={72}>{sizeText(t)}</text>
                </>
              ) : (
                <text class="soft" x={10} y={37}>{briefKind}</text>
              )}
            </svg>
          </a>
        );
      }}
    />
  );
}

function List({ tables, selected }: { tables: Entry[]; selected: string }) {
  const { sorted, head } = useSort(tables, {
    Name: (t) => t.name, Kind: kind, Health: condition, Lag: (t) => lag(t) ?? -1, Size: (t) => t.health?.["state-size"] ?? -1,
  });
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>{head("Name")}{head("Kind", "wide")}{head("Health")}{head("Lag", "n")}{head("Size", "n")}</tr>
        </thead>
        <tbody>
          {sorted.map((t) => (
            <tr key={t.name} aria-current={t.name === selected ? "true" : undefined}>
              <td class="wrap"><a href={link(t.name)}>{t.name}</a></td>
              <td class="wide">{kind(t)}</td>
              <td class="diagnosis">
                <Condition of={t} />
                {!selected && problems(t).map((text) => <div key={text} class="soft">{cut(text, 300)}</div>)}
              </td>
              <td class="n">{lagText(t) || "–"}</td>
              <td class="n">{sizeText(t) || "–"}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Details({ table: t, readers, pane }: { table: Entry; readers: Entry[]; pane: string }) {
  const readable = usePoll<Features>("/config", 60000).value?.features["web-submit"];
  const links = (verb: string, names: string[]) => names.map((name, i) => <span key={name}>{i === 0 ? ` · ${verb} ` : ", "}<a href={link(name)}>{name}</a></span>);
  return (
    <Drawer title={t.name} at={link(t.name)} close="#/tables" pane={pane} tabs={readable === false || t.kind === "FUNCTION" ? undefined : [["", "Definition"], ["rows", "Rows"]]}>
      <p class="wrap">
        {t.status && <><Condition of={t} /> · </>}
        {kind(t)}
        {t.project && ` · project ${t.project}`}
        {t.jid && <> · <a href={"#/jobs/" + t.jid}>job</a></>}
        {links("reads", t.inputs ?? [])}
        {links("read by", readers.map((r) => r.name))}
      </p>
      {problems(t).map((text) => <div key={text} class="notice">{text}</div>)}
      {pane === "rows" ? readable && <FirstRows table={t} /> : <Definition table={t} />}
    </Drawer>
  );
}

const Definition = ({ table: t }: { table: Entry }) => (
  <>
    <pre tabIndex={0}>{t.ddl}</pre>
    <table>
      <thead>
        <tr><th>Column</th><th>Type</th><th>Key</th></tr>
      </thead>
      <tbody>
        {t.columns?.map((c) => (
          <tr key={c.name}><td class="wrap">{c.name}</td><td class="wrap"><code>{c.type}</code></td><td>{t.primaryKey?.includes(c.name) && "primary"}</td></tr>
        ))}
      </tbody>
    </table>
  </>
);

// FirstRows reads a running table's own rows at once. Any other read reaches a system outside, so it waits for a click.
function FirstRows({ table: t }: { table: Entry }) {
  const [turn, setTurn] = useState(t.topic && (t.status === "RUNNING" || t.status === "STALE") ? 1 : 0);
  const [read, setRead] = useState<{ result?: Result; note?: string; error?: Error; end?: "complete" | "stopped" }>({});
  const statement = `SELECT * FROM \`${t.name.replaceAll("`", "``")}\` LIMIT ${firstRows}`;
  useEffect(() => {
    if (turn === 0) {
      return;
    }
    const left = new AbortController();
    const full = new AbortController(); // the query of an unbounded table does not end at its limit
    const signal = AbortSignal.any([left.signal, full.signal, AbortSignal.timeout(readPatience)]);
    const update = (change: typeof read) => left.signal.aborted || setRead((was) => ({ ...was, ...change }));
    setRead({});
    const show = (result: Result) => {
      update({ result });
      if (result.rows.length >= firstRows) {
        window.setTimeout(() => full.abort(), 500); // a job that is about to finish should not count as canceled
      }
    };
    const retrying = (note?: string) => update({ note });
    execute({ statement, position: 0, explain: false }, signal, { show, retrying }).then(
      () => update({ end: "complete" }),
      (error: Error) => update(full.signal.aborted ? { end: "complete" } : { end: "stopped", error: signal.aborted ? undefined : error }),
    );
    return () => left.abort();
  }, [turn]);
  const n = read.result?.rows.length ?? 0;
  const rows = counted(n, "row");
  const status = !read.end ? "Reading …" : read.error ? "" : read.end === "stopped" ? `Stopped after ${readPatience / 1000} s, with ${rows}` : n >= firstRows ? `The first ${rows}` : rows;
  return (
    <>
      <div class="row">
        <button disabled={turn > 0 && !read.end} onClick={() => setTurn(turn + 1)}>{turn === 0 ? "Read" : "Read again"}</button>
        <code class="wrap">{statement}</code>
        <span class="soft" role="status">{turn > 0 && status}</span>
      </div>
      <Problem of={read.error} />
      <Notes of={read.result} outage={read.note} />
      {read.result && <Rows of={read.result} />}
    </>
  );
}
