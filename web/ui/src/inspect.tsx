// Looks into tasks while they run: where they spend their time, and what they send.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { send, usePoll, type Job } from "./api";
import { count, duration, percent, time } from "./format";
import { ended } from "./jobs";
import { Problem, Unbroken } from "./parts";

interface FlameNode {
  name: string;
  value: number; // milliseconds
  children: FlameNode[];
}

interface Profile {
  data: FlameNode | null;
  endTimestamp: number;
}

const kinds = [
  ["full", "Mixed"],
  ["on_cpu", "On-CPU"],
  ["off_cpu", "Off-CPU"],
] as const;

// Flames shows where the tasks of a vertex spend their time, or one of them, when somebody asks.
export function Flames({ at, subtasks }: { at: string; subtasks: number }) {
  const [subtask, pick] = useState("");
  const [turn, again] = useState(0);
  const [kind, choose] = useState<string>("full");
  const [graph, set] = useState<Profile & { kind: string }>();
  const [error, fail] = useState<Error>();
  const [busy, wait] = useState(false);
  useEffect(() => {
    if (turn === 0) {
      return;
    }
    const stop = new AbortController();
    wait(true);
    send<Profile>("GET", `${at}/flamegraph?type=${kind}${subtask && "&subtaskindex=" + subtask}`, undefined, stop.signal)
      .then((g) => (set({ ...g, kind: kind + subtask }), fail(undefined)), (e: Error) => stop.signal.aborted || fail(e))
      .finally(() => stop.signal.aborted || wait(false));
    return () => stop.abort();
  }, [at, kind, subtask, turn]);
  return (
    <section>
      <div class="row">
        <button onClick={() => again(turn + 1)} disabled={busy}>
          {busy ? "Taking a profile …" : "Take a profile"}
        </button>
        <label>
          Type
          <select value={kind} onChange={(e) => choose(e.currentTarget.value)}>
            {kinds.map(([key, name]) => (
              <option key={key} value={key}>{name}</option>
            ))}
          </select>
        </label>
        {subtasks > 1 && (
          <label>
            Subtask
            <select value={subtask} onChange={(e) => pick(e.currentTarget.value)}>
              <option value="">all</option>
              {Array.from({ length: subtasks }, (_, i) => <option key={i} value={i}>{i}</option>)}
            </select>
          </label>
        )}
        {graph && graph.endTimestamp > 0 && <span class="soft">One second, until {time(graph.endTimestamp)}</span>}
      </div>
      <Problem of={error} />
      {graph?.endTimestamp === -1 && <p class="soft">The tasks have ended.</p>}
      {graph?.endTimestamp === -2 && <p class="soft">Flame graphs are switched off (rest.flamegraph.enabled).</p>}
      {graph?.data && (graph.data.value > 0 ? <FlameGraph key={graph.endTimestamp + graph.kind} root={graph.data} /> : <p class="soft">No samples.</p>)}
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

// FlameGraph is a tree: arrows move, Enter shows a function alone, Escape everything again.
function FlameGraph({ root }: { root: FlameNode }) {
  const [top, zoom] = useState(root);
  const [at, move] = useState(0);
  const tree = useRef<HTMLDivElement>(null);
  const frames = useMemo(() => layOut(top), [top]);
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
  return (
    <>
      {top !== root && <button onClick={() => show(root)}>Show all</button>}
      <div class="flames card" role="tree" aria-label="Functions by time; arrows move, Enter shows one alone" ref={tree} style={{ height: depth * line + 12 }}>
        {frames.map((f, i) => {
          const text = f.node === root ? "all" : f.node.name;
          const says = `${text}: ${duration(f.node.value)}, ${percent(f.node.value / Math.max(root.value, 1))}`;
          return (
            <div
              key={i}
              role="treeitem"
              aria-level={f.depth + 1}
              aria-selected={i === at}
              aria-label={says}
              title={says}
              tabIndex={i === at ? 0 : -1}
              class={owner(f.node.name)}
              style={{ left: f.left * 100 + "%", width: f.width * 100 + "%", top: f.depth * line + 6 }}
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
  record: unknown;
}

const kept = 50;

// Records shows a sample of what passes the edges of a vertex, or one edge, as long as it is watched.
export function Records({ job, vertex, to }: { job: Job; vertex: string; to?: string }) {
  const [watching, watch] = useState(to !== undefined);
  const [operator, pick] = useState("");
  const operators = usePoll<{ operators: { id: string; name: string; vertex: string }[] }>(to ? null : `/jobs/${job.jid}/operators`, 60000).value?.operators;
  const over = ended(job.state);
  const seen = usePoll<{ records: Tapped[] }>(watching && !over ? `/jobs/${job.jid}/vertices/${vertex}/records?limit=20&wait=2s${to ? "&to=" + to : operator && "&operator=" + operator}` : null, 200);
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
              {operators.filter((o) => o.vertex === vertex).map((o) => <option key={o.id} value={o.id}>{o.name}</option>)}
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
                  <td class="one">{r["event-time"] === undefined ? "–" : time(r["event-time"])}</td>
                  <td class="wrap"><code><Unbroken text={JSON.stringify(r.record) ?? ""} /></code></td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  );
}
