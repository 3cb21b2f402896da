// Topics of pipelines, inputs and views, with the jobs that they connect: all jobs that belong together, as one drawing.
import { Refused, usePoll, type JobHealth, type Subscriber, type Topic } from "./api";
import { Drawing, spoken, type Way } from "./drawing";
import { count, counted, cut, sentence } from "./format";
import { urgency } from "./jobs";
import { Health, Problem, Tile } from "./parts";

const width = 220;
const height = 58;

// Service is an input or a view of a Go job.
interface Service {
  kind: "Input" | "View";
  name: string;
  job: string;
  "job-name": string;
}

export function TopicsPage({ name }: { name: string }) {
  const seen = usePoll<{ topics: Topic[] }>("/topics", 2000);
  const jobs = usePoll<{ jobs: { jid: string; name: string; state: string }[] }>("/jobs/overview", 3000);
  const health = new Map(usePoll<{ jobs: JobHealth[] }>("/jobs/health", 3000).value?.jobs.map((h) => [h.jid, h]));
  const topics = seen.value?.topics ?? [];
  const listed = usePoll<Record<"inputs" | "views", Omit<Service, "kind">[]>>("/services", 3000);
  const services: Service[] = [
    ...(listed.value?.inputs ?? []).map((s) => ({ ...s, kind: "Input" as const })),
    ...(listed.value?.views ?? []).map((s) => ({ ...s, kind: "View" as const })),
  ];
  // An embedded job has no registry of topics, which is no problem for its inputs and views.
  const embedded = services.length > 0 && seen.error instanceof Refused && seen.error.status === 404;
  const total = topics.length + services.length;
  const drawn = topics.length > most ? beside(topics, name) : topics;
  const drawnServices = total > most ? [] : services;
  return (
    <>
      <h1>Topics</h1>
      <Problem of={listed.error ?? (embedded ? undefined : seen.error)} />
      {seen.value && listed.value && total === 0 && <p class="empty">No job publishes or reads a topic. Connect jobs with <code>netty.Sink</code> and <code>netty.Source</code>. Inputs and views appear here too.</p>}
      {total > 0 && <Summary topics={topics} services={services} health={health} />}
      {topics.length > drawn.length && <p class="soft">There are too many topics for one picture: it shows one that is chosen below, and the jobs and topics beside it.</p>}
      {drawn.length + drawnServices.length > 0 && <Joined topics={drawn} services={drawnServices} selected={name} health={health} states={new Map((jobs.value?.jobs ?? []).map((j) => [j.jid, j.state]))} />}
      {topics.length > 0 && <Table topics={topics} selected={name} />}
      {name && <Details key={name} name={name} />}
      {services.length > 0 && <Services all={services} health={health} />}
    </>
  );
}

type Healths = Map<string, JobHealth>;

const ailing = (h?: JobHealth) => ["failing", "stalled", "dropping", "slow"].includes(h?.health ?? "");

// A subscriber without a name is not known to the publisher yet, or the publisher has not told in time.
const disconnected = (t: Topic, s: Subscriber) => !s.connected && (!!s.name || !t.job);

const jobName = (s: Subscriber) => s["job-name"] || s.job.slice(0, 8);

const mostNotices = 5;

// Summary has the state of all pipelines, and says what needs attention.
function Summary({ topics, services, health }: { topics: Topic[]; services: Service[]; health: Healths }) {
  const all = topics.flatMap((t) => t.subscribers.map((s) => ({ t, s })));
  const names = new Map([
    ...topics.flatMap((t) => (t.job ? [[t.job, t["job-name"]] as const] : [])),
    ...all.map(({ s }) => [s.job, jobName(s)] as const),
    ...services.map((s) => [s.job, s["job-name"]] as const),
  ]);
  const healths = [...names.keys()].flatMap((id) => health.get(id) ?? []);
  const lags = all.filter(({ s }) => s.name).map(({ s }) => s.lag);
  const lacking = all.flatMap(({ t, s }) => (s.reading?.problems ?? []).map((p) => ({ job: s.job, text: `in ${t.name}, ${p}.` })));
  const notices = [
    ...lacking,
    ...all.filter(({ t, s }) => disconnected(t, s)).map(({ t, s }) => ({ job: s.job, text: t.job ? `not connected to ${t.name}.` : `${t.name} has no publisher.` })),
    ...healths.filter(ailing).map((h) => ({ job: h.jid, text: sentence(h.sentence) })),
  ];
  return (
    <>
      <div class="tiles">
        <Tile name="Worst job health"><Health of={urgency.find((kind) => healths.some((h) => h.health === kind)) ?? "unknown"} /></Tile>
        <Tile name="Topics published">{topics.filter((t) => t.job).length} of {topics.length}</Tile>
        <Tile name="Subscribers connected">{all.filter(({ s }) => s.connected).length} of {all.length}</Tile>
        <Tile name="Largest lag">{lags.length ? counted(Math.max(...lags), "record") : "–"}</Tile>
        <Tile name="Field problems">{lacking.length || (all.every(({ s }) => s.reading) ? 0 : "unknown")}</Tile>
      </div>
      {notices.slice(0, mostNotices).map((n) => (
        <p key={n.job + n.text} class="notice"><a href={"#/jobs/" + n.job}>{names.get(n.job)}</a>: {n.text}</p>
      ))}
      {notices.length > mostNotices && <p class="soft">And {notices.length - mostNotices} more.</p>}
    </>
  );
}

const most = 100; // topics in a picture: for more the browser would look for places too long

// beside are the topics that a job publishes or reads which publishes or reads the one that is named.
function beside(topics: Topic[], name: string): Topic[] {
  const jobs = (t: Topic) => [t.job, ...t.subscribers.map((s) => s.job)];
  const near = new Set(topics.filter((t) => t.name === name).flatMap(jobs));
  return topics.filter((t) => jobs(t).some((j) => j && near.has(j))).slice(0, most);
}

// Joined draws jobs as boxes, and topics, inputs and views as round ones between them.
function Joined({ topics, services, selected, health, states }: { topics: Topic[]; services: Service[]; selected: string; health: Healths; states: Map<string, string> }) {
  const names = new Map<string, string>();
  const ways: Way[] = [];
  for (const t of topics) {
    if (t.job) {
      names.set(t.job, t["job-name"]);
      ways.push({ from: t.job, to: "topic " + t.name, above: t.delivery, below: "" });
    }
    for (const s of t.subscribers) {
      names.set(s.job, s["job-name"] || names.get(s.job) || "");
      const broken = disconnected(t, s);
      const lacks = s.reading?.problems?.length;
      ways.push({ from: "topic " + t.name, to: s.job, above: s.connected ? `lag ${count(s.lag)}` : broken ? "not connected" : "not known yet", below: lacks ? `lacks ${counted(lacks, "field")}` : "", kind: broken || lacks ? "broken" : undefined });
    }
  }
  for (const s of services) {
    names.set(s.job, s["job-name"]);
    const id = s.kind + s.name;
    ways.push({ ...(s.kind === "Input" ? { from: id, to: s.job } : { from: s.job, to: id }), above: "", below: "" });
  }
  const boxes = new Map<string, { kind: string; title: string; about: string; href: string }>([
    ...[...names].map(([id, name]) => [id, { kind: "Job", title: name || id.slice(0, 8), about: states.get(id) ?? "no longer known", href: "#/jobs/" + id }] as const),
    ...topics.map((t) => ["topic " + t.name, { kind: "Topic", title: t.name, about: t.job ? `${t.registered} of ${counted(t.parallelism, "subtask")} publishing` : "no publisher", href: "#/topics/" + encodeURIComponent(t.name) }] as const),
    ...services.map((s) => [s.kind + s.name, { kind: s.kind, title: s.name, about: s.kind.toLowerCase(), href: "#/jobs/" + s.job }] as const),
  ]);
  return (
    <Drawing
      label="Jobs and topics"
      selected={selected}
      nodes={[...boxes.keys()].map((id) => ({ id, width, height }))}
      ways={ways}
      legend={<p class="legend">Boxes are jobs, and round ones topics, inputs or views. Lag is in records. A dashed line is not connected, or lacks a field.</p>}
      node={(id) => {
        const box = boxes.get(id)!;
        const round = box.kind !== "Job";
        const of = health.get(id);
        const title = cut(box.title, 26);
        const label = `${box.kind} ${spoken(box.title, [title, box.about, of?.health])}`;
        return (
          <a class="node" href={box.href} aria-current={id === "topic " + selected ? "true" : undefined} aria-label={label}>
            <title>{box.title}</title>
            <rect class={round ? "frame topic" : ailing(of) ? "frame stale" : "frame"} width={width} height={height} rx={round ? height / 2 : 8} />
            <svg width={width - 12} height={height}>
              <text x={round ? 24 : 12} y={25} font-weight="600">
                {title}
              </text>
              <text class="soft" x={round ? 24 : 12} y={43}>
                {box.about}
                {of && <> · <tspan class={"state health-" + of.health}>{of.health}</tspan></>}
              </text>
            </svg>
          </a>
        );
      }}
    />
  );
}

// alias is the name under which a job reads, if somebody chose one: else it begins with that of the job.
const alias = (s: Subscriber) => (!s.name || s.name.startsWith(s["job-name"]) ? "" : ` as ${s.name}`);

function Table({ topics, selected }: { topics: Topic[]; selected: string }) {
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            <th>Topic</th><th>Publisher</th><th>Delivery</th><th>On slow</th><th class="n">Checkpoint</th><th>Subscriber</th><th>Reads</th>
            <th class="n">Connected</th><th class="n">Lag (records)</th><th class="n">Unacknowledged</th><th class="n">Acked checkpoint</th>
          </tr>
        </thead>
        <tbody>
          {topics.flatMap((t) =>
            (t.subscribers.length ? t.subscribers : [undefined]).map((s, i) => (
              <tr key={t.name + i} aria-current={t.name === selected ? "true" : undefined}>
                <td>{i === 0 && <div><a href={"#/topics/" + encodeURIComponent(t.name)}>{t.name}</a></div>}{i === 0 && <div class="soft">{t.type}</div>}</td>
                <td class="wrap">{i === 0 && (t.job ? <a href={"#/jobs/" + t.job}>{t["job-name"]}</a> : <span class="soft">none</span>)}</td>
                <td class="one">{i === 0 && t.delivery}</td>
                <td>{i === 0 && t["on-slow"]}</td>
                <td class="n">{i === 0 && (t.epoch || "–")}</td>
                {s ? (
                  <>
                    <td class="wrap">
                      <div><a href={"#/jobs/" + s.job}>{jobName(s)}</a></div>
                      {alias(s) && <div class="soft">{alias(s)}</div>}
                    </td>
                    <td class="one" title={s.reading?.fields.join(", ")}>{s.reading ? counted(s.reading.fields.length, "field") : "unknown"}</td>
                    <td class="n">{s.name || !t.job ? s.connected : "–"}</td>
                    <td class="n">{s.name ? count(s.lag) : "–"}</td>
                    <td class="n">{s.name ? count(s.unacknowledged) : "–"}</td>
                    <td class="n">{s.epoch || "–"}</td>
                  </>
                ) : (
                  <td class="soft" colSpan={6}>no subscribers</td>
                )}
              </tr>
            )),
          )}
        </tbody>
      </table>
    </div>
  );
}

function Services({ all, health }: { all: Service[]; health: Healths }) {
  return (
    <section>
      <h2>Inputs and views</h2>
      <div class="scroll">
        <table>
          <thead>
            <tr><th>Name</th><th>Kind</th><th>Job</th><th>Job health</th></tr>
          </thead>
          <tbody>
            {all.map((s) => (
              <tr key={s.kind + s.name}>
                <td class="wrap">{s.name}</td>
                <td>{s.kind}</td>
                <td class="wrap"><a href={"#/jobs/" + s.job}>{s["job-name"]}</a></td>
                <td><Health of={health.get(s.job)?.health ?? "unknown"} /></td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

// readers names the subscribers that read a field, or may do so.
const readers = (t: Topic, path: string) =>
  t.subscribers.filter((s) => s.reading?.fields.includes(path) ?? true).map((s) => jobName(s) + alias(s) + (s.reading ? "" : " (unknown)"));

// Details are where subscribers reach the publisher, and what records look like.
function Details({ name }: { name: string }) {
  const seen = usePoll<Topic>("/topics/" + encodeURIComponent(name), 5000);
  const t = seen.value;
  return (
    <section>
      <h2>{name}</h2>
      <Problem of={seen.error} />
      {t?.subtasks && <p>Published at <code>{t.subtasks.map((s) => `${s.host}:${s.port}`).join(", ")}</code></p>}
      {t?.type && <h3>Type: {t.type}</h3>}
      {t?.fields && (
        <div class="scroll">
          <table>
            <thead>
              <tr><th>Field</th><th>Type</th><th>Read by</th></tr>
            </thead>
            <tbody>
              {t.fields.map(({ path, type }) => (
                <tr key={path}>
                  <td class="wrap">{path}</td>
                  <td class="wrap"><code>{type}</code></td>
                  <td class="wrap">{readers(t, path).join(", ") || <span class="soft">no subscriber</span>}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  );
}
