// What is measured of a vertex: charts of chosen metrics, backpressure by subtask, and who holds watermarks back.
import { useState } from "preact/hooks";
import { usePoll, type Aggregate, type Backpressure, type Job, type Mark, type Metric } from "./api";
import { bytes, count, duration, known, percent, time, watermark } from "./format";
import { Aggregates, Chart, LoadBar, Problem, SubtaskChoice, Tile, useHistory, useRemembered, useSort } from "./parts";
import { History } from "./summary";

const first = ["numRecordsInPerSecond", "numRecordsOutPerSecond", "busyTimeMsPerSecond"];

// formatOf guesses the unit of a metric from its name.
function formatOf(name: string): (n: number) => string {
  if (/watermark$/i.test(name)) {
    return (n) => (n > 9e18 ? watermark(n) : n > 1e11 ? time(n) : count(n));
  }
  if (/bytes|memory|size$/i.test(name) && !/queue/i.test(name)) {
    return bytes;
  }
  return /Usage$/.test(name) ? percent : count;
}

// MetricCharts draws the usual metrics and those that the reader adds, as least, mean and largest, or of one subtask.
export function MetricCharts({ at, subtasks }: { at: string; subtasks: number }) {
  const [subtask, pick] = useState("");
  const seen = usePoll<Aggregate[]>(at, 10000); // operators come when they start
  const names = (seen.value ?? []).map((m) => m.id).sort();
  const [chosen, choose] = useRemembered("metrics " + at, first);
  const shown = chosen.filter((name) => names.includes(name));
  const [sought, seek] = useState("");
  const rest = names.filter((name) => !shown.includes(name) && name.toLowerCase().includes(sought.trim().toLowerCase()));
  return (
    <section>
      <Problem of={seen.error} />
      <div class="row tools">
        <label>
          Filter metrics
          <input type="search" value={sought} onInput={(e) => seek(e.currentTarget.value)} />
        </label>
        <label>
          Add a chart
          <select value="" onChange={(e) => choose([...chosen, e.currentTarget.value])}>
            <option value="">{sought && rest.length === 0 ? "no metric matches" : "choose a metric …"}</option>
            {rest.map((name) => (
              <option key={name} value={name}>
                {name}
              </option>
            ))}
          </select>
        </label>
        <SubtaskChoice among={subtasks} value={subtask} pick={pick} />
      </div>
      <div class="charts">
        {shown.map((name) => (
          <MetricChart key={name + " " + subtask} subtask={subtask} at={at} name={name} onClose={() => choose(chosen.filter((c) => c !== name))} />
        ))}
      </div>
    </section>
  );
}

function MetricChart({ at, name, subtask, onClose }: { at: string; name: string; subtask: string; onClose: () => void }) {
  const seen = usePoll<Aggregate[]>(`${at}?get=${encodeURIComponent(name)}&agg=min,avg,max${subtask && "&subtasks=" + subtask}`);
  const m = seen.value?.find((x) => x.id === name);
  const data = useHistory(seen.at, m && (subtask ? [m.avg] : [m.min, m.avg, m.max]).map((n) => (n !== undefined && known(n) ? n : null)));
  const format = formatOf(name);
  return (
    <div>
      <Problem of={seen.error} />
      <Chart title={name} names={subtask ? [`subtask ${subtask}:`] : ["min", "avg", "max"]} data={data} format={format} />
      <button onClick={onClose} aria-label={`Remove the chart of ${name}`}>
        Remove
      </button>
    </div>
  );
}

// busiestDownstream returns the busiest of the vertices from which backpressure can reach a vertex.
function busiestDownstream(job: Job, marks: Map<string, Mark>, from: string): Mark | undefined {
  const held = (id: string) => (marks.get(id)?.backpressured ?? 0) > 0.1;
  const reached = new Set([from]);
  for (const id of reached) {
    job.plan.nodes.filter((n) => held(id) && n.inputs?.some((i) => i.id === id)).forEach((n) => reached.add(n.id));
  }
  return [...reached].slice(1).flatMap((id) => marks.get(id) ?? []).sort((a, b) => b.busy - a.busy)[0];
}

// Pressure is the share of time in which each subtask works, waits for input, or waits for those behind it.
export function Pressure({ job, marks, vertex }: { job: Job; marks: Map<string, Mark>; vertex: string }) {
  const at = `/jobs/${job.jid}/vertices/${vertex}`;
  const cause = busiestDownstream(job, marks, vertex);
  const seen = usePoll<Backpressure>(at + "/backpressure");
  const subtasks = seen.value?.subtasks ?? [];
  const { sorted, head } = useSort(subtasks, {
    Subtask: (s) => s.subtask, Backpressured: (s) => s.ratio, Busy: (s) => s.busyRatio, Idle: (s) => s.idleRatio,
  }, { largestFirst: "Busy" });
  return (
    <section>
      <p>{seen.value?.backpressureLevel ? `Backpressure status: ${seen.value.backpressureLevel}` : seen.value && "No subtask is running."}</p>
      {cause && (
        <p class="wrap">
          The busiest vertex that it waits for is{" "}
          <a href={`#/jobs/${job.jid}/vertices/${cause.id}`}>{job.vertices.find((v) => v.id === cause.id)?.name}</a>,
          at {percent(cause.busy)}.
        </p>
      )}
      <Problem of={seen.error} />
      {subtasks.length > 0 && (
        <div class="scroll" tabIndex={0}>
          <table>
            <thead>
              <tr>{head("Subtask", "n")}<th>Level</th><th>Load</th>{head("Backpressured", "n")}{head("Busy", "n")}{head("Idle", "n")}</tr>
            </thead>
            <tbody>
              {sorted.map((s) => (
                <tr key={s.subtask}>
                  <td class="n">{s.subtask}</td>
                  <td>{s.backpressureLevel}</td>
                  <td><LoadBar of={{ busy: s.busyRatio, back: s.ratio }} /></td>
                  <td class="n">{percent(s.ratio)}</td>
                  <td class="n">{percent(s.busyRatio)}</td>
                  <td class="n">{percent(s.idleRatio)}</td>
                </tr>
              ))}
            </tbody>
            {subtasks.length > 1 && <Aggregates span={3} cells={(pick) => (["ratio", "busyRatio", "idleRatio"] as const).map((key) => pick(subtasks.map((s) => s[key]), percent))} />}
          </table>
        </div>
      )}
      {subtasks.length > 0 && <History at={at} />}
    </section>
  );
}

// Watermarks tells how far event time has come in each subtask, and which subtask before them they wait for.
export function Watermarks({ job, mark, at }: { job: Job; mark?: Mark; at: string }) {
  const seen = usePoll<Metric[]>(at + "/watermarks");
  const { sorted, head } = useSort(seen.value ?? [], {
    Subtask: (m) => parseInt(m.id), "Input watermark": (m) => Number(m.value),
  });
  if (seen.value?.length === 0) {
    return <p class="soft">No subtask is running.</p>;
  }
  const last = mark?.["waits-for"];
  const sent = Number(last?.watermark);
  const lead = Number(last?.first) - sent;
  return (
    <section>
      <Problem of={seen.error} />
      {last && (
        <p>
          Held by subtask {last.subtask} of <a href={`#/jobs/${job.jid}/vertices/${last.id}`}>{job.vertices.find((v) => v.id === last.id)?.name}</a>, which has sent {watermark(sent)}
          {known(sent) && lead > 0 ? `, ${duration(lead)} behind the most advanced subtask` : ""}.
        </p>
      )}
      <div class="scroll" tabIndex={0}>
        <table>
          <thead>
            <tr>{head("Subtask", "n")}{head("Input watermark")}<th class="n">Milliseconds</th></tr>
          </thead>
          <tbody>
            {sorted.map((m) => (
              <tr key={m.id}>
                <td class="n">{m.id.split(".")[0]}</td>
                <td class="one">{watermark(Number(m.value))}</td>
                <td class="n">{Math.abs(Number(m.value)) < 9e18 && m.value}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

// Gauges shows values of a process, by name.
export function Gauges({ at, names }: { at: string; names: readonly (readonly [id: string, name: string, format: (n: number) => string])[] }) {
  const seen = usePoll<Metric[]>(`${at}/metrics?get=${names.map(([id]) => encodeURIComponent(id)).join()}`, 3000);
  return (
    <>
      <Problem of={seen.error} />
      <div class="tiles">
        {names.map(([id, name, format]) => {
          const value = seen.value?.find((m) => m.id === id)?.value;
          return <Tile key={id} name={name}>{value === undefined ? "–" : format(Number(value))}</Tile>;
        })}
      </div>
    </>
  );
}

export const processGauges = [
  ["Status.JVM.Memory.Heap.Used", "Heap used", bytes],
  ["Status.JVM.Memory.Heap.Committed", "Heap committed", bytes],
  ["Status.JVM.Threads.Count", "Goroutines", count],
  ["Status.JVM.GarbageCollector.All.TimeMsPerSecond", "GC, ms per second", count],
  ["Status.JVM.FileDescriptor.Open", "Open files", count],
] as const;
