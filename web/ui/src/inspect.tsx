// Looks into tasks and processes while they run: where they spend their time and memory, and what they send.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { parseExactly, send, usePoll, type Job, type Worker, type Operator } from "./api";
import { bytes, count, duration, percent, time } from "./format";
import { ended } from "./jobs";
import { finder, Problem, save, SubtaskChoice, Unbroken } from "./parts";

interface FlameNode {
  name: string;
  value: number; // milliseconds, or bytes of the heap
  children: FlameNode[];
}

interface Profile {
  data: FlameNode | null;
  endTimestamp: number;
  pprof?: string; // of a process: the file, in base64
}

const kinds = [
  ["full", "Mixed"],
  ["on_cpu", "On-CPU"],
  ["off_cpu", "Off-CPU"],
] as const;

// useProfile takes a profile at once or when its button is pressed, and from then on whenever the path changes.
function useProfile(path: string, atOnce = false) {
  const [turn, again] = useState(atOnce ? 1 : 0);
  const [taken, set] = useState<Profile & { path: string }>();
  const [error, fail] = useState<Error>();
  const [busy, wait] = useState(false);
  useEffect(() => {
    if (turn === 0) {
      return;
    }
    const stop = new AbortController();
    wait(true);
    send<Profile>("GET", path, undefined, stop.signal)
      .then((g) => (set({ ...g, path }), fail(undefined)), (e: Error) => stop.signal.aborted || fail(e))
      .finally(() => stop.signal.aborted || wait(false));
    return () => stop.abort();
  }, [path, turn]);
  const button = <button onClick={() => busy || again(turn + 1)} aria-disabled={busy}>{busy ? "Taking a profile …" : "Take a profile"}</button>;
  return { graph: taken?.path === path ? taken : undefined, error, button };
}

// Profiler shows where a daemon, or the worker of a job on it, spends its CPU time or has allocated its heap.
export function Profiler({ at, workers }: { at: string; workers?: boolean }) {
  const [job, pick] = useState("");
  const [what, choose] = useState("seconds=5");
  const all = usePoll<{ workers: Worker[] }>(workers ? at + "/workers" : null, 10000).value?.workers ?? [];
  const { graph, error, button } = useProfile(`${at}/profile?format=flamegraph&${what}${job && "&job=" + job}`);
  const heap = what === "type=heap";
  const download = () => save(heap ? "heap.pprof" : "cpu.pprof", Uint8Array.from(atob(graph!.pprof!), (c) => c.charCodeAt(0)));
  return (
    <section>
      <div class="row tools">
        {workers && (
          <select aria-label="Process" value={job} onChange={(e) => pick(e.currentTarget.value)}>
            <option value="">The TaskManager</option>
            {all.map((w) => <option key={w.job} value={w.job}>Worker of {w["job-name"]} ({w.job.slice(0, 8)})</option>)}
          </select>
        )}
        <select aria-label="Type" value={what} onChange={(e) => choose(e.currentTarget.value)}>
          {[1, 5, 10].map((n) => <option key={n} value={"seconds=" + n}>CPU for {n} s</option>)}
          <option value="type=heap">Heap in use</option>
        </select>
        {button}
        {graph && <button onClick={download}>Download for go tool pprof</button>}
        {graph && <span class="soft">{(heap ? bytes : duration)(graph.data!.value)} {heap ? "in use at" : "of CPU time until"} {time(graph.endTimestamp).slice(11)}</span>}
      </div>
      <Problem of={error} />
      {!graph && !error && <p class="empty">A profile shows the functions that take CPU time, or that have allocated the memory in use.</p>}
      {graph?.data && <FlameGraph key={graph.endTimestamp} root={graph.data} heap={heap} />}
    </section>
  );
}

// Flames shows where the tasks of a vertex spend their time, or one of them.
export function Flames({ at, subtasks }: { at: string; subtasks: number }) {
  const [subtask, pick] = useState("");
  const [kind, choose] = useState<string>("full");
  const path = `${at}/flamegraph?type=${kind}${subtask && "&subtaskindex=" + subtask}`;
  const { graph, error, button } = useProfile(path, true);
  return (
    <section>
      <div class="row">
        {button}
        <label>
          Type
          <select value={kind} onChange={(e) => choose(e.currentTarget.value)}>
            {kinds.map(([key, name]) => (
              <option key={key} value={key}>{name}</option>
            ))}
          </select>
        </label>
        <SubtaskChoice among={subtasks} value={subtask} pick={pick} />
        {graph && graph.endTimestamp > 0 && <span class="soft">One second, until {time(graph.endTimestamp)}</span>}
      </div>
      <Problem of={error} />
      {graph?.endTimestamp === -1 && <p class="soft">The tasks have ended.</p>}
      {graph?.endTimestamp === -2 && <p class="soft">Flame graphs are switched off (rest.flamegraph.enabled).</p>}
      {graph?.data && <FlameGraph key={graph.endTimestamp} root={graph.data} />}
    </section>
  );
}

interface Frame {
  node: FlameNode;
  left: number; // shares of the width
  width: number;
  depth: number;
  parent: number;
}

const least = 0.002; // of the width: what is narrower is left out
const line = 21; // pixels

// layOut lists the functions below a node, callers before what they call.
function layOut(root: FlameNode): Frame[] {
  const frames: Frame[] = [{ node: root, left: 0, width: 1, depth: 0, parent: -1 }];
  for (let i = 0; i < frames.length; i++) {
    const f = frames[i]!;
    let left = f.left;
    for (const node of f.node.children) {
      const width = (f.width * node.value) / Math.max(f.node.value, 1);
      if (width >= least) {
        frames.push({ node, left, width, depth: f.depth + 1, parent: i });
      }
      left += width;
    }
  }
  return frames;
}

// owner says whose function it is, by its import path: the program's, or that of Go and the runtime.
function owner(name: string): string {
  const [first, ...rest] = name.split("/");
  const own = rest.length === 0 ? first!.startsWith("main.") : first!.includes(".") && !name.startsWith("github.com/flink-go/flink-go/");
  return own ? "own" : "theirs";
}

// largest sums up what each function takes itself, wherever it is called. Go's runtime counts for its caller, because
// to know that time goes to runtime.gopark or runtime.mallocgc does not say what to change.
function largest(root: FlameNode): [string, number][] {
  const sums = new Map<string, number>();
  const add = (node: FlameNode, caller?: string) => {
    const name = caller && /^(internal\/)?runtime[./]/.test(node.name) ? caller : node.name.replace(/:\d+$/, "");
    sums.set(name, (sums.get(name) ?? 0) + node.children.reduce((own, child) => own - child.value, node.value));
    node.children.forEach((child) => add(child, name));
  };
  root.children.forEach((child) => add(child));
  return [...sums].filter(([, value]) => value >= root.value / 100).sort((a, b) => b[1] - a[1]).slice(0, 5);
}

// FlameGraph is a tree: arrows move, Enter shows a function alone, Escape everything again.
function FlameGraph({ root, heap }: { root: FlameNode; heap?: boolean }) {
  const [wanted, want] = useState("");
  const [top, zoom] = useState(root);
  const [at, move] = useState(0);
  const tree = useRef<HTMLDivElement>(null);
  const frames = useMemo(() => layOut(top), [top]);
  const hottest = useMemo(() => largest(root), [root]);
  const go = (i: number) => {
    if (i >= 0 && i < frames.length) {
      move(i);
      (tree.current?.children[i] as HTMLElement | undefined)?.focus();
    }
  };
  const show = (node: FlameNode) => {
    zoom(node);
    move(0);
    (tree.current?.children[0] as HTMLElement | undefined)?.focus();
  };
  const key = (e: KeyboardEvent, i: number) => {
    const f = frames[i]!;
    const beside = frames.flatMap((other, k) => (other.parent === f.parent ? [k] : []));
    const moves: Record<string, () => void> = {
      ArrowUp: () => go(f.parent),
      ArrowDown: () => go(frames.findIndex((other) => other.parent === i)),
      ArrowLeft: () => go(beside[beside.indexOf(i) - 1] ?? -1),
      ArrowRight: () => go(beside[beside.indexOf(i) + 1] ?? -1),
      Enter: () => show(f.node),
      Escape: () => show(root),
    };
    if (moves[e.key]) {
      e.preventDefault();
      moves[e.key]!();
    }
  };
  const depth = Math.max(...frames.map((f) => f.depth)) + 1;
  const pattern = finder(wanted);
  const found = (node: FlameNode) => node !== root && !!pattern?.test(node.name);
  const within = (node: FlameNode): number => (found(node) ? node.value : node.children.reduce((sum, child) => sum + within(child), 0));
  const share = (value: number) => `${(heap ? bytes : duration)(value)}, ${percent(value / root.value)}`;
  return root.value === 0 ? <p class="empty">No samples.</p> : (
    <>
      <div class="scroll hottest">
        <table>
          <thead>
            <tr><th>Function</th><th class="n">Own {heap ? "memory" : "time"}</th></tr>
          </thead>
          <tbody>
            {hottest.map(([name, value]) => (
              <tr key={name}>
                <td>
                  <button class="link" title={name} onClick={() => want(name)}>{name.replace(/^[^[]*\//, "")}</button>
                </td>
                <td class="n">{share(value)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <div class="row">
        <input type="search" aria-label="Find a function" placeholder="Find a function" value={wanted} onInput={(e) => want(e.currentTarget.value)} />
        <span class="soft found" aria-live="polite">{wanted && share(within(root))}</span>
        {top !== root && <button onClick={() => show(root)}>Show all</button>}
      </div>
      <div class="flames card" role="tree" aria-label={`Functions by ${heap ? "memory" : "time"}; arrows move, Enter shows one alone`} ref={tree} style={{ height: depth * line + 12 + "px" }}>
        {frames.map((f, i) => {
          const text = f.node === root ? "all" : f.node.name;
          const says = `${text}: ${share(f.node.value)}`;
          return (
            <div
              key={i}
              role="treeitem"
              aria-level={f.depth + 1}
              aria-selected={i === at}
              aria-label={says}
              title={says}
              tabIndex={i === at ? 0 : -1}
              class={found(f.node) ? "match" : owner(f.node.name)}
              style={{ left: f.left * 100 + "%", width: f.width * 100 + "%", top: f.depth * line + 6 + "px" }}
              onClick={() => show(f.node)}
              onKeyDown={(e) => key(e, i)}
            >
              {text.replace(/^[^[]*\//, "")}
            </div>
          );
        })}
      </div>
    </>
  );
}

interface Tapped {
  from: string;
  to: string;
  subtask: number;
  timestamp: number;
  "event-time"?: number;
  record: string; // JSON
}

const parseSample = parseExactly("records", "record");

const kept = 50;

const eventTime = ({ "event-time": at }: Tapped) => (at === undefined ? "–" : time(at));

// Records shows a sample of what passes the edges of a vertex, or one edge, as long as it is watched.
export function Records({ job, vertex, to }: { job: Job; vertex: string; to?: string }) {
  const [watching, watch] = useState(to !== undefined);
  const [operator, pick] = useState("");
  const operators = usePoll<{ operators: Operator[] }>(to ? null : `/jobs/${job.jid}/operators`, 60000).value?.operators;
  const over = ended(job.state);
  const which = to ? "&to=" + to : operator && "&operator=" + operator;
  const path = `/jobs/${job.jid}/vertices/${vertex}/records?limit=20&wait=2s${which}`;
  const seen = usePoll<{ records: Tapped[] }>(watching && !over ? path : null, 200, parseSample);
  const all = useRef<Tapped[]>([]);
  const last = useRef(0);
  if (seen.value && seen.at !== last.current) {
    last.current = seen.at;
    all.current = [...seen.value.records].reverse().concat(all.current).slice(0, kept);
  }
  const name = (id: string) => job.vertices.find((v) => v.id === id)?.name ?? id;
  const several = new Set(all.current.map((r) => r.from + r.to)).size > 1;
  return (
    <section>
      <div class="row">
        {operators && (
          <label>
            Operator
            <select value={operator} onChange={(e) => ((all.current = []), pick(e.currentTarget.value))}>
              <option value="">whole vertex</option>
              {operators.filter((o) => o.vertex === vertex).map((o) => <option key={o.id} value={o.id}>{o.label ? `${o.label} (${o.name})` : o.name}</option>)}
            </select>
          </label>
        )}
        {!over && <button onClick={() => watch(!watching)}>{watching ? "Stop" : "Watch"}</button>}
        <span class="soft">{over ? "The job has ended." : watching && all.current.length === 0 ? "No records yet." : "Samples at most ten records a second. Masked fields are hidden."}</span>
      </div>
      <Problem of={seen.error} />
      {all.current.length > 0 && (
        <div class="scroll" tabIndex={0}>
          <table>
            <thead>
              <tr>
                <th>Seen</th>
                <th class="n">Subtask</th>
                {several && <th>Edge</th>}
                <th>Event time</th>
                <th>Record</th>
              </tr>
            </thead>
            <tbody>
              {all.current.map((r, i) => (
                <tr key={i}>
                  <td class="one">{time(r.timestamp).slice(11)}</td>
                  <td class="n">{count(r.subtask)}</td>
                  {several && <td class="wrap">{`${name(r.from)} to ${name(r.to)}`}</td>}
                  <td class="one">{eventTime(r)}</td>
                  <td class="wrap"><code><Unbroken text={r.record} /></code></td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  );
}
