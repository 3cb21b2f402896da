// The checkpoints of a job, and the drawer of one.
import { useRef, useState } from "preact/hooks";
import { usePoll, type Checkpoint, type Checkpoints, type Job, type Spread } from "./api";
import { bytes, duration, time } from "./format";
import { Aggregates, Chart, Copy, Drawer, Problem, Settings, State, Tile, useFirst, useSort } from "./parts";

const kind = (k: Checkpoint) => (k.is_savepoint ? "savepoint" : k.checkpoint_type === "UNALIGNED_CHECKPOINT" ? "unaligned checkpoint" : "aligned checkpoint");

export function CheckpointsView({ job, chosen, pane }: { job: Job; chosen?: string; pane: string }) {
  const seen = usePoll<Checkpoints>(`/jobs/${job.jid}/checkpoints`);
  const settings = usePoll<Record<string, unknown>>(`/jobs/${job.jid}/checkpoints/config`, 10000).value;
  const c = seen.value;
  const [listed, more] = useFirst(c?.history ?? [], 20);
  const charted = useRef(new Map<number, Checkpoint>()); // also those that the server has forgotten since the page was opened
  if (!c) {
    return <Problem of={seen.error} />;
  }
  c.history.forEach((k) => k.status === "COMPLETED" && charted.current.set(k.id, k));
  const done = [...charted.current.values()].sort((a, b) => a.trigger_timestamp - b.trigger_timestamp).slice(-1000);
  charted.current = new Map(done.map((k) => [k.id, k]));
  const series = (...keys: (typeof figures)[number][0][]) => [done.map((k) => k.trigger_timestamp / 1000), ...keys.map((key) => done.map((k) => k[key]))];
  const { failed, completed } = c.latest;
  return (
    <>
      <div class="tiles">
        <Tile name="Completed">{c.counts.completed}</Tile>
        <Tile name="In progress">{c.counts.in_progress}</Tile>
        <Tile name="Failed">{c.counts.failed}</Tile>
        <Tile name="Restored">{c.counts.restored}</Tile>
        <Tile name="Latest duration">{duration(completed?.end_to_end_duration ?? -1)}</Tile>
        <Tile name="Latest size">{completed ? bytes(completed.state_size) : "–"}</Tile>
      </div>
      {c.latest.restored && (
        <p class="soft">
          Restored from {c.latest.restored.is_savepoint ? "savepoint" : "checkpoint"} {c.latest.restored.id} at {time(c.latest.restored.restore_timestamp)}: <Copy text={c.latest.restored.external_path} />
        </p>
      )}
      {completed?.external_path && (
        <p class="soft wrap">
          Latest completed checkpoint: <Copy text={completed.external_path} />
        </p>
      )}
      {c.idle_since && <p class="soft">Nothing has changed since {time(c.idle_since)}. The next checkpoint follows the next change.</p>}
      {c.waits && <div class="notice">Checkpoints are blocked: {c.waits}</div>}
      {failed && (
        <div class={failed.id > (completed?.id ?? 0) ? "notice bad" : "notice"}>
          {failed.is_savepoint ? "Savepoint" : "Checkpoint"} {failed.id} failed at{" "}
          {time(failed.failure_timestamp ?? failed.trigger_timestamp)}: {failed.failure_message}
        </div>
      )}
      {done.length > 0 && (
        <div class="charts">
          <Chart title="Duration" names={["end to end"]} data={series("end_to_end_duration")} format={duration} />
          <Chart title="Size" names={["full", "checkpointed"]} data={series("state_size", "checkpointed_size")} format={bytes} />
        </div>
      )}
      <div class="scroll">
        <table>
          <thead>
            <tr>
              <th class="n">ID</th><th>Type</th><th>Status</th><th class="n">Acknowledged</th><th>Trigger time</th><th class="n">Duration</th><th class="n">Checkpointed size</th><th class="n">Full size</th>
            </tr>
          </thead>
          <tbody>
            {listed.map((k) => (
              <tr key={k.id} aria-current={chosen === String(k.id) ? "true" : undefined}>
                <td class="n"><a href={`#/jobs/${job.jid}/checkpoints/${k.id}`}>{k.id}</a></td>
                <td class="one">{kind(k)}</td>
                <td class="one">
                  <State of={k.status} />
                  {k.final === false && !k.discarded && <span class="soft" title={k.waits_for?.join("\n")}> not final</span>}
                </td>
                <td class="n">{k.num_acknowledged_subtasks} of {k.num_subtasks}</td>
                <td class="one">{time(k.trigger_timestamp)}</td>
                <td class="n">{duration(k.end_to_end_duration)}</td>
                <td class="n">{bytes(k.checkpointed_size)}</td>
                <td class="n">{bytes(k.state_size)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {more}
      {done.length > 0 && <Summary of={c.summary} />}
      {chosen && <CheckpointDrawer key={chosen} job={job} id={chosen} pane={pane} />}
      {settings && (
        <details>
          <summary>Configuration</summary>
          <Settings of={settings} />
        </details>
      )}
    </>
  );
}

const figures = [
  ["end_to_end_duration", "End to end duration", duration],
  ["checkpointed_size", "Checkpointed size", bytes],
  ["state_size", "Full size", bytes],
  ["processed_data", "Processed in-flight data", bytes],
  ["persisted_data", "Persisted in-flight data", bytes],
] as const;
const columns = [["min", "Minimum"], ["avg", "Average"], ["p50", "Median"], ["p90", "p90"], ["p95", "p95"], ["p99", "p99"], ["p999", "p99.9"], ["max", "Maximum"]] as const;

// Summary condenses all complete checkpoints.
const Summary = ({ of }: { of: Checkpoints["summary"] }) => (
  <details>
    <summary>Summary</summary>
    <div class="scroll" tabIndex={0}>
      <table>
        <thead>
          <tr><td />{columns.map(([key, name]) => <th class="n" key={key}>{name}</th>)}</tr>
        </thead>
        <tbody>
          {figures.map(([key, name, format]) => (
            <tr key={key}><th scope="row">{name}</th>{columns.map(([c]) => <td class="n" key={c}>{figure(of[key][c], format)}</td>)}</tr>
          ))}
        </tbody>
      </table>
    </div>
  </details>
);

const figure = (n: Spread["min"], format: (n: number) => string) => (n === "NaN" ? "–" : format(n));

interface CheckpointSubtask {
  index: number;
  status: string;
  ack_timestamp?: number;
  end_to_end_duration?: number;
  state_size?: number;
  checkpointed_size?: number;
  checkpoint?: { sync: number; async: number };
  alignment?: { buffered: number; processed: number; persisted: number; duration: number };
  start_delay?: number;
}

const tabs = [["", "Subtasks"], ["details", "Details"]] as const;

function CheckpointDrawer({ job, id, pane }: { job: Job; id: string; pane: string }) {
  const seen = usePoll<Checkpoint>(`/jobs/${job.jid}/checkpoints/details/${id}`, 3000);
  const k = seen.value;
  const list = `#/jobs/${job.jid}/checkpoints`;
  return (
    <Drawer title={`${k?.is_savepoint ? "Savepoint" : "Checkpoint"} ${id}`} at={`${list}/${id}`} close={list} tabs={tabs} pane={pane}>
      <Problem of={seen.error} />
      {k?.failure_message && <div class="notice bad">{k.failure_message}</div>}
      {k?.tasks && pane === "" && <CheckpointVertices job={job} sums={k.tasks} />}
      {k && pane === "" && job.vertices.map((v) => <CheckpointSubtasks key={v.id} job={job} id={id} vertex={v.id} name={v.name} />)}
      {k && pane === "details" && (
        <Settings
          of={{
            Type: kind(k), Status: k.status, Path: k.discarded ? "discarded" : k.external_path, "Trigger time": time(k.trigger_timestamp),
            Acknowledged: `${k.num_acknowledged_subtasks} of ${k.num_subtasks}`, "Waits for": k.waits_for?.join(", "),
            ...Object.fromEntries(figures.map(([key, name, format]) => [name, format(k[key])])),
          }}
        />
      )}
    </Drawer>
  );
}

// CheckpointVertices shows which vertex makes a checkpoint large or slow.
function CheckpointVertices({ job, sums }: { job: Job; sums: NonNullable<Checkpoint["tasks"]> }) {
  const all = Object.entries(sums).map(([id, sum]) => ({ ...sum, id, at: job.vertices.findIndex((v) => v.id === id) })).sort((a, b) => a.at - b.at);
  const { sorted, head } = useSort(all, { Vertex: (v) => v.at, Duration: (v) => v.end_to_end_duration, "Checkpointed size": (v) => v.checkpointed_size, "Full size": (v) => v.state_size });
  return (
    <div class="scroll" tabIndex={0}>
      <table class="sums" aria-label="Sums by vertex">
        <thead>
          <tr>{head("Vertex")}<th class="n">Acknowledged</th>{head("Duration", "n")}{head("Checkpointed size", "n")}{head("Full size", "n")}</tr>
        </thead>
        <tbody>
          {sorted.map((v) => (
            <tr key={v.id}>
              <td class="wrap">{job.vertices[v.at]?.name ?? v.id.slice(0, 8)}</td>
              <td class="n">{v.num_acknowledged_subtasks} of {v.num_subtasks}</td>
              <td class="n">{duration(v.end_to_end_duration)}</td>
              <td class="n">{bytes(v.checkpointed_size)}</td>
              <td class="n">{bytes(v.state_size)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

const subtaskFigures: [string, (s: CheckpointSubtask) => number | undefined, (n: number) => string][] = [
  ["Duration", (s) => s.end_to_end_duration, duration],
  ["Start delay", (s) => s.start_delay, duration],
  ["Alignment", (s) => s.alignment?.duration, duration],
  ["Sync", (s) => s.checkpoint?.sync, duration],
  ["Async", (s) => s.checkpoint?.async, duration],
  ["Checkpointed size", (s) => s.checkpointed_size, bytes],
  ["Full size", (s) => s.state_size, bytes],
];

function CheckpointSubtasks({ job, id, vertex, name }: { job: Job; id: string; vertex: string; name: string }) {
  const [open, show] = useState(job.vertices.length < 5);
  const seen = usePoll<{ subtasks: CheckpointSubtask[] }>(open ? `/jobs/${job.jid}/checkpoints/details/${id}/subtasks/${vertex}` : null, 3000);
  const all = seen.value?.subtasks ?? [];
  return (
    <details open={open} onToggle={(e) => show(e.currentTarget.open)}>
      <summary>{name}</summary>
      <Problem of={seen.error} />
      <div class="scroll" tabIndex={0}>
        <table>
          <thead>
            <tr>
              <th class="n">Subtask</th><th>Status</th>{subtaskFigures.map(([title]) => <th class="n" key={title}>{title}</th>)}
            </tr>
          </thead>
          <tbody>
            {all.map((s) => (
              <tr key={s.index}>
                <td class="n">{s.index}</td>
                <td>{s.status}<div class="soft unbroken">{time(s.ack_timestamp ?? 0).slice(-8)}</div></td>
                {subtaskFigures.map(([title, of, format]) => <td class="n" key={title}>{of(s) === undefined ? "–" : format(of(s)!)}</td>)}
              </tr>
            ))}
          </tbody>
          {all.length > 1 && <Aggregates span={2} cells={(pick) => subtaskFigures.map(([, of, format]) => pick(all.map(of), format))} />}
        </table>
      </div>
    </details>
  );
}
