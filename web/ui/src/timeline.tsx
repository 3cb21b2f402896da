// When each subtask of a job was in which state, and when the job was changed.
import { useRef } from "preact/hooks";
import { usePoll, type Change, type Job } from "./api";
import { describe } from "./changes";
import { duration, time } from "./format";
import { useSeen } from "./parts";

interface Times {
  subtasks: { subtask: number; attempt: number; timestamps: Record<string, number> }[];
}

const line = 20; // pixels per subtask
const ticks = [0, 0.25, 0.5, 0.75, 1];

export function Timeline({ job }: { job: Job }) {
  const begin = job["start-time"];
  const end = job["end-time"] > 0 ? job["end-time"] : job.now;
  const changes = usePoll<{ changes: Change[] }>(`/jobs/${job.jid}/changes`, 3000).value?.changes ?? [];
  return (
    <div class="card">
      <p class="legend">
        <span><i class="fill-idle" />Scheduled, deploying or initializing</span>
        <span><i style={{ background: "var(--good)" }} />Running</span>
        <span><i style={{ background: "var(--bad)" }} />Failure</span>
        {changes.length > 0 && <span><i style={{ background: "var(--warn)" }} />Change, with its number</span>}
      </p>
      {job.vertices.map((v) => (
        <VertexTimes key={v.id} job={job} vertex={v.id} name={v.name} begin={begin} end={end} changes={changes} />
      ))}
    </div>
  );
}

function VertexTimes({ job, vertex, name, begin, end, changes }: { job: Job; vertex: string; name: string; begin: number; end: number; changes: Change[] }) {
  const x = (t: number) => ((t - begin) / Math.max(end - begin, 1)) * 100; // percent
  const label = (t: number) => (end - begin > 86_400_000 ? time(t) : time(t).slice(11) + (end - begin < 8000 ? "." + String(t % 1000).padStart(3, "0") : ""));
  const at = useRef<HTMLElement>(null);
  const times = usePoll<Times>(useSeen(at) ? `/jobs/${job.jid}/vertices/${vertex}/subtasktimes?attempts=all` : null, 3000).value;
  const order = ["CREATED", "SCHEDULED", "DEPLOYING", "INITIALIZING", "RUNNING"];
  const ends = ["FINISHED", "CANCELED", "FAILED"];
  const all = times?.subtasks ?? [];
  const subtasks = all.reduce((n, s) => Math.max(n, s.subtask + 1), 0);
  const rows = Math.min(subtasks, 64);
  const drawn = all.filter((s) => s.subtask < rows);
  const box = (n: number, state: string, from: number, width: number, words: string) => {
    const { subtask, attempt } = drawn[n]!;
    const y = subtask * line + 2;
    return (
      <rect key={n + state} class={state} x={x(from) + "%"} y={y} width={width + "%"} height={line - 4}>
        <title>{`subtask ${subtask}, attempt ${attempt}: ${words}`}</title>
      </rect>
    );
  };
  return (
    <section ref={at}>
      <h2>{name}</h2>
      {rows < subtasks && <p class="soft">{rows} of {subtasks} subtasks</p>}
      <svg class={"timeline" + (changes.length > 0 ? " changed" : "")} height={(rows + 1) * line + 4} role="img" aria-label={`Timeline of ${name}`}>
        {ticks.map((share) => (
          <g key={share}>
            <line x1={share * 100 + "%"} x2={share * 100 + "%"} y1={0} y2={rows * line + 5} />
            <text x={share * 100 + "%"} y={(rows + 1) * line} text-anchor={share === 0 ? "start" : share === 1 ? "end" : "middle"}>
              {label(Math.round(begin + share * (end - begin)))}
            </text>
          </g>
        ))}
        {Array.from({ length: rows }, (_, i) => (
          <text key={"row" + i} x={-8} y={i * line + 14} text-anchor="end">Subtask {i}</text>
        ))}
        {drawn.map((s, n) => {
          const steps = order.map((state) => [state, s.timestamps[state] ?? 0] as const).filter(([, t]) => t > 0);
          const over = ends.map((state) => s.timestamps[state] ?? 0).find((t) => t > 0);
          return steps.map(([state, from], k) => {
            const to = steps[k + 1]?.[1] ?? over ?? end;
            const words = `${state} for ${duration(to - from)}, since ${time(from)}`;
            return box(n, state, from, Math.max(x(to) - x(from), 0.1), words);
          });
        })}
        {/* Failures come last, or the next attempt would cover them. */}
        {drawn.map(({ timestamps: { FAILED: t = 0 } }, n) => t > 0 && box(n, "FAILED", t, 0.4, `FAILED at ${time(t)}`))}
        {changes.filter((c) => c["start-time"] >= begin).map((c) => {
          const from = x(c["stop-time"] || c["start-time"]);
          return (
            <g key={"change" + c.number}>
              <title>{describe(c)}</title>
              <rect class="change" x={from + "%"} y={0} width={Math.max(x(begin + (c["output-gap"] ?? 0)), 0.05) + "%"} height={rows * line} />
              <text x={from + "%"} y={-3} text-anchor="middle">{c.number}</text>
            </g>
          );
        })}
      </svg>
      <details>
        <summary>As a table</summary>
        <div class="scroll" tabIndex={0}>
          <table>
            <thead>
              <tr><th class="n">Subtask</th><th class="n">Attempt</th>{[...order, ...ends].map((state) => <th key={state}>{state}</th>)}</tr>
            </thead>
            <tbody>
              {drawn.map((s, n) => (
                <tr key={n}>
                  <td class="n">{s.subtask}</td>
                  <td class="n">{s.attempt}</td>
                  {[...order, ...ends].map((state) => <td class="one" key={state}>{time(s.timestamps[state] ?? 0)}</td>)}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      </details>
    </section>
  );
}
