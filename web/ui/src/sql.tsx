// The SQL page: an editor, the tables of its script, and the result or plan of a statement. For a job, also its upgrade.
import { useEffect, useRef, useState } from "preact/hooks";
import { operate, Refused, send, usePoll, type Features, type Topic } from "./api";
import { Dialog } from "./dialog";
import type { Editor } from "./editor";
import { execute, maxRows, type Checked, type Result } from "./gateway";
import { keep, recall } from "./kept";
import { Problem, Unbroken } from "./parts";
import { fateOf, inserts, setFate, statementAt, type Fate } from "./statements";

const checkDelay = 400; // milliseconds after the last key
const pageRows = 100;

// The draft may have secrets, so it ends with the browser's tab, or a sign-out.
const draft = { key: "sql", read: () => recall(draft.key) ?? "" };

const example = `CREATE TEMPORARY TABLE dice (pips INT) WITH (
  'connector' = 'datagen', 'rows-per-second' = '10', 'fields.pips.min' = '1', 'fields.pips.max' = '6');

SELECT pips, COUNT(*) AS throws FROM dice GROUP BY pips;`;

export const useScript = (job: string | null) => usePoll<{ script: string }>(job && `/jobs/${job}/script`, 5000);

export function ScriptView({ id, script, running }: { id: string; script: string; running: boolean }) {
  const editable = usePoll<Features>("/config", 60000).value?.features["web-submit"];
  return (
    <>
      <pre tabIndex={0}>{script}</pre>
      {running && editable && <a href={`#/sql/${id}`}>Edit and upgrade</a>}
    </>
  );
}

export function SQLPage({ job }: { job: string }) {
  const seen = useScript(job || null);
  const script = job ? seen.value?.script : draft.read();
  return (
    <>
      <h1>SQL{job && <> of job <a href={`#/jobs/${job}/script`}>{job.slice(0, 8)}</a></>}</h1>
      <Problem of={seen.error} />
      {job && script === "" && <p>This job does not run a SQL script.</p>}
      {(job ? !!script : true) && <Workbench job={job} initial={script!} />}
    </>
  );
}

interface Run {
  statement: string;
  explain: boolean;
  state: "running" | "complete" | "stopped" | "too large" | "failed";
  result?: Result;
  outage?: string;
  error?: Error;
}

const statementOf = (e: Editor) => statementAt(e.text(), e.cursor());

function Workbench({ job, initial }: { job: string; initial: string }) {
  const host = useRef<HTMLDivElement>(null);
  const [editor, setEditor] = useState<Editor>();
  const [text, setText] = useState(initial);
  const [checked, setChecked] = useState<Checked & { text: string }>();
  const [problem, fail] = useState<Error>();
  const [run, setRun] = useState<Run>();
  const [confirming, confirm] = useState<Fate>();
  const current = useRef<AbortController>(null);
  const latest = useRef(run); // for the editor's keys, whose handler outlives this drawing
  latest.current = run;

  const start = (e: Editor, explain: boolean) => {
    current.current?.abort();
    const own = (current.current = new AbortController());
    const update = (change: Partial<Run>) => current.current === own && setRun((was) => ({ ...was!, ...change }));
    const statement = statementOf(e);
    const before = fateOf(statement);
    const writes = !explain && inserts(statement);
    setRun({ statement, explain, state: "running" });
    execute({ statement: e.text(), position: e.cursor(), explain }, own.signal, {
      sending: () => writes && setFate(statement, before ?? "sent"), // a reload may come before the answer
      retrying: (outage) => update({ outage }),
      show(result) {
        if (result.job && !result.query) {
          setFate(statement, "submitted");
        }
        update({ result });
      },
    }).then(
      (complete) => update({ state: complete ? "complete" : "too large" }),
      (error: Error) => {
        if (writes && error instanceof Refused && [400, 403].includes(error.status) && fateOf(statement) === "sent") {
          setFate(statement, before);
        }
        update(own.signal.aborted ? { state: "stopped" } : { state: "failed", error });
      },
    );
  };

  // An INSERT goes on when its run is aborted, so a double click would start two jobs that write the same rows.
  const runOnce = (e: Editor) => {
    const [statement, was] = [statementOf(e), latest.current];
    if (was?.statement === statement && !was.explain && was.state === "running" && !was.result) {
      return;
    }
    const fate = fateOf(statement);
    return fate ? confirm(fate) : start(e, false);
  };

  useEffect(() => {
    const loaded = import("./editor").then(({ createEditor }) => {
      const e: Editor = createEditor(host.current ?? document.createElement("div"), initial, {
        change: () => setText(e.text()),
        run: () => (job ? start(e, true) : runOnce(e)),
      });
      setEditor(e);
      e.moveTo(initial.length);
      return e;
    });
    loaded.catch(fail);
    return () => {
      current.current?.abort();
      loaded.then((e) => e.destroy(), () => {});
    };
  }, []);

  useEffect(() => {
    if (!job) {
      keep(draft.key, text);
    }
    const stop = new AbortController();
    const check = async () => {
      const found = await send<Checked>("POST", "/sql/check", { script: text }, stop.signal);
      if (editor?.text() === text) {
        editor.show(found);
        setChecked({ ...found, text });
        fail(undefined);
      }
    };
    const timer = editor && window.setTimeout(() => void check().catch((error: Error) => stop.signal.aborted || fail(error)), checked ? checkDelay : 0);
    return () => {
      stop.abort();
      window.clearTimeout(timer);
    };
  }, [editor, text]);

  const ready = editor && text.trim() !== "";
  return (
    <>
      <div class="workbench">
        <div>
          <div ref={host} class="editor" />
          <div class="row">
            {/* To run the script of a job would start a second one that writes to the same tables. */}
            {!job && <button class="main" disabled={!ready} onClick={() => runOnce(editor!)}>Run</button>}
            <button disabled={!ready} onClick={() => start(editor!, true)}>Show plan</button>
            {!job && <button disabled={run?.state !== "running"} onClick={() => current.current?.abort()}>Stop</button>}
            {!job && editor && !ready && <button onClick={() => editor.append(example)}>Insert an example</button>}
            {!job && <span class="soft">Ctrl+Enter runs the statement at the cursor, with the definitions above it.</span>}
          </div>
          <Problem of={problem} />
          {checked?.marks.map((m) => (
            <div key={m.position + m.message} class={"notice" + (m.severity === "error" ? " bad" : "")} role="status">
              <button class="link" onClick={() => editor?.moveTo(m.position)}>Line {checked.text.slice(0, m.position).split("\n").length}</button>: {m.message}
            </div>
          ))}
        </div>
        <Tables of={checked?.tables ?? []} editor={job ? undefined : editor} />
      </div>
      {confirming && (
        <Dialog title="Run again" verb="Submit" onYes={() => start(editor!, false)} onClose={() => confirm(undefined)}>
          <p>
            This statement {confirming === "sent" ? "may have" : "has"} already submitted a job. Another one would
            write to the same tables.
          </p>
        </Dialog>
      )}
      {job && <Upgrade key={text} job={job} script={text} />}
      {run && <Outcome of={run} />}
    </>
  );
}

// Topics offers a query for each topic that a job publishes.
function Topics({ editor }: { editor: Editor }) {
  const topics = usePoll<{ topics: Topic[] }>("/topics", 10000).value?.topics.filter((t) => t.job) ?? [];
  const query = (t: Topic) => "SELECT * FROM `" + t.name.replaceAll("`", "``") + "`;";
  return topics.length === 0 ? null : (
    <>
      <h2>Topics</h2>
      {topics.map((t) => <button class="link" key={t.name} title={"Insert " + query(t)} onClick={() => editor.append(query(t))}>{t.name}</button>)}
    </>
  );
}

const Tables = ({ of, editor }: { of: Checked["tables"]; editor?: Editor }) => (
  <section class="card tables" aria-label="Tables" tabIndex={0}>
    <h2>Tables</h2>
    {of.length === 0 && <p class="soft">The tables and views that the script creates appear here.</p>}
    {of.map((t) => (
      <details key={t.name} open={of.length <= 3}>
        <summary>{t.name}</summary>
        {t.columns.map((c) => <div key={c.name} class="wrap"><code>{c.name}</code> <span class="soft">{c.type}</span></div>)}
      </details>
    ))}
    {editor && <Topics editor={editor} />}
  </section>
);

function Outcome({ of: { explain, state, result, outage, error } }: { of: Run }) {
  const rows = result && `${result.rows.length} ${result.rows.length === 1 ? "row" : "rows"}`;
  const status = {
    running: result ? `${rows} so far` : "Starting …",
    complete: result?.job && !result.query ? "The job was submitted" : explain ? "" : rows,
    stopped: result ? `Stopped with ${rows}` : "Stopped",
    "too large": `Stopped: the page holds about ${maxRows} rows, and the result has more`,
    failed: result?.rows.length ? `Failed with ${rows}` : "",
  }[state];
  const only = result && !result.query && result.rows.length === 1 && result.columns.length === 1 ? result.rows[0]![0] : null;
  return (
    <section aria-label={explain ? "Plan" : "Result"}>
      <div class="row">
        <h2>{explain ? "Plan" : "Result"}</h2>
        <span class="soft" role="status">{status}</span>
        {result?.job && <a href={`#/jobs/${result.job}`}>Open the job</a>}
      </div>
      {error && <div class="notice bad mono" role="alert">{error.message}</div>}
      <Notes of={result} outage={outage} />
      {only?.includes("\n") ? <pre tabIndex={0}>{only}</pre> : result && <Rows of={result} />}
    </section>
  );
}

export const Notes = ({ of, outage }: { of?: Result; outage?: string }) => (
  <>
    {outage && <div class="notice" role="status">{outage}</div>}
    {of?.notes.map((text) => <div key={text} class="notice">{text}</div>)}
  </>
);

const isNumber = (type: string) => /INT(EGER)?$|DECIMAL|FLOAT|DOUBLE/.test(type);

export function Rows({ of: { columns, rows } }: { of: Result }) {
  const [wanted, turn] = useState(0);
  const last = Math.max(Math.ceil(rows.length / pageRows) - 1, 0);
  const page = Math.min(wanted, last);
  const classes = columns.map((c) => (isNumber(c.logicalType.type) ? "n" : "value"));
  return (
    <>
      {last > 0 && (
        <div class="row">
          <button disabled={page === 0} onClick={() => turn(page - 1)}>Previous</button>
          <span>Page {page + 1} of {last + 1}</span>
          <button disabled={page === last} onClick={() => turn(page + 1)}>Next</button>
          <button disabled={wanted === Infinity} onClick={() => turn(Infinity)}>Latest</button>
        </div>
      )}
      <div class="scroll" tabIndex={0}>
        <table class="rows">
          <thead>
            <tr>{columns.map((c, i) => <th key={i} class={classes[i]}>{c.name}</th>)}</tr>
          </thead>
          <tbody>
            {rows.slice(page * pageRows, (page + 1) * pageRows).map((row, r) => (
              <tr key={r}>{row.map((cell, i) => <td key={i} class={classes[i]}>{cell === null ? <i class="soft">NULL</i> : <Unbroken text={cell} />}</td>)}</tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

interface Report {
  states: { operator: string; state: string; outcome: string; details?: string[] }[];
  result?: keyof typeof verdicts;
  needsConsent: boolean;
  refusal?: string;
}

const refillHint = " For the result as if it had always run, use flink-go upgrade --refill.";
const verdicts = {
  same: "The script gives the same result as if it had always run.",
  "from-now-on": "The script applies from now on, with earlier rows left as they are." + refillHint,
  incomplete: "The script gives an incomplete result, which does not cover all rows read so far." + refillHint,
};

const outcomeStyle: Record<string, string> = { refused: "FAILED", empty: "RESTARTING", dropped: "RESTARTING", kept: "RUNNING", migrated: "RUNNING" };

// Upgrade belongs to one text of the script, so that a report and a consent never outlive what they were given for.
function Upgrade({ job, script }: { job: string; script: string }) {
  const [report, setReport] = useState<Report>();
  const [consent, setConsent] = useState(false);
  const [busy, setBusy] = useState("");
  const [done, setDone] = useState(false);
  const [error, fail] = useState<Error>();
  const attempt = (what: string, f: () => Promise<void>) => {
    setBusy(what);
    fail(undefined);
    f().catch(fail).finally(() => setBusy(""));
  };
  const check = async () => setReport(await send<Report>("POST", `/jobs/${job}/script/check`, { script }));
  const upgrade = async () => {
    await operate(`/jobs/${job}/script?allowNonRestoredState=${consent}`, { script }, (t) => `/jobs/${job}/upgrades/${t}`);
    setDone(true);
  };
  return (
    <section class="card" aria-label="Upgrade">
      <h2>Upgrade this job</h2>
      {report && (
        <div class="scroll" tabIndex={0}>
          <table>
            <thead>
              <tr><th>Outcome</th><th>Operator</th><th>State</th><th>Details</th></tr>
            </thead>
            <tbody>
              {report.states.map((s, i) => (
                <tr key={i}>
                  <td><span class={"state " + (outcomeStyle[s.outcome] ?? "CANCELED")}>{s.outcome}</span></td>
                  <td class="wrap">{s.operator}</td>
                  <td class="wrap">{s.state}</td>
                  <td class="wrap">{s.details?.join("; ")}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {report?.refusal && <div class="notice bad" role="alert">{report.refusal}</div>}
      {report?.result && !report.refusal && !done && <div class="notice">{verdicts[report.result]}</div>}
      {!done && (
        <div class="row">
          <button disabled={!!busy} onClick={() => attempt("Checking …", check)}>Check state</button>
          {report?.needsConsent && (
            <label class="consent">
              <input type="checkbox" checked={consent} onChange={(e) => setConsent(e.currentTarget.checked)} />
              Allow state to start empty or be dropped
            </label>
          )}
          <button class="main" disabled={!!busy || !report || !!report.refusal || (report.needsConsent && !consent)} onClick={() => attempt("Switching versions …", upgrade)}>
            Upgrade
          </button>
          <span class="soft" role="status">{busy || (report ? "" : "First see what becomes of the job's state.")}</span>
        </div>
      )}
      {done && <div class="notice good" role="status">The job was upgraded. Its <a href={`#/jobs/${job}/versions`}>versions</a> let you roll back.</div>}
      <Problem of={error} />
    </section>
  );
}
