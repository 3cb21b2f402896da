// The drawers of a vertex and of an edge.
import { useState } from "preact/hooks";
import { VertexAccumulators } from "./accumulators";
import { usePoll, type Counts, type IO, type Job, type Mark, type Subtask } from "./api";
import { bytes, count, duration, percent, plain, time } from "./format";
import { Flames, Records } from "./inspect";
import { ended } from "./jobs";
import { MetricCharts, Pressure, Watermarks } from "./metrics";
import { Aggregates, Drawer, LoadBar, LoadLegend, Problem, State, Tasks, useLoads, useSort, type Load } from "./parts";
import { VertexScaling } from "./scaling";
import { History } from "./summary";

const tabs = [
  ["", "Overview"],
  ["subtasks", "Subtasks"],
  ["watermarks", "Watermarks"],
  ["backpressure", "Backpressure"],
  ["records", "Records"],
  ["flamegraph", "Flame graph"],
  ["metrics", "Metrics"],
  ["accumulators", "Accumulators"],
] as const;

export function VertexDrawer(p: { job: Job; vertex: string; pane: string; marks: Map<string, Mark> }) {
  const { job, vertex, pane, marks } = p;
  const at = `/jobs/${job.jid}/vertices/${vertex}`;
  const v = job.vertices.find((x) => x.id === vertex);
  const node = job.plan.nodes.find((n) => n.id === vertex);
  if (!v || !node) {
    return <Problem of={new Error(`The job has no vertex ${vertex}.`)} />;
  }
  const shown = tabs.filter(([key]) => key !== "watermarks" || node.inputs?.length); // a source has no input watermark
  return (
    <Drawer title={v.name} at={"#" + at} close={`#/jobs/${job.jid}`} tabs={shown} pane={pane}>
      {pane === "" && (
        <>
          <p>
            <Tasks of={v.tasks} /> <span class="soft">parallelism {v.parallelism}, max parallelism {v.maxParallelism}</span>
          </p>
          {!ended(job.state) && job["job-type"] !== "BATCH" && <VertexScaling job={job} at={at} />}
          {plain(node.description) !== v.name && <pre tabIndex={0}>{plain(node.description)}</pre>}
          {!ended(job.state) && <History at={at} />}
        </>
      )}
      {pane === "subtasks" && <Subtasks at={at} />}
      {pane === "watermarks" && <Watermarks job={job} mark={marks.get(vertex)} at={at} />}
      {pane === "backpressure" && <Pressure job={job} marks={marks} vertex={vertex} />}
      {pane === "records" && <Records job={job} vertex={vertex} />}
      {pane === "flamegraph" && <Flames at={at} subtasks={v.parallelism} />}
      {pane === "metrics" && <MetricCharts at={at + "/subtasks/metrics"} subtasks={v.parallelism} />}
      {pane === "accumulators" && <VertexAccumulators at={at} subtasks={v.parallelism} running={!ended(job.state)} />}
    </Drawer>
  );
}

// flow is a figure above its detail, which keeps the table narrow enough for the drawer.
const flow = (records: string, size: string) => <>{records}<div class="soft unbroken">{size}</div></>;

function Subtasks({ at }: { at: string }) {
  const seen = usePoll<{ subtasks: Subtask[] }>(at);
  const all = seen.value?.subtasks ?? [];
  const name = (s: Subtask) => `${s.subtask}/${s.attempt}`;
  const loads = useLoads(seen.at, all.filter((s) => s.status === "RUNNING").map((s) => ({ name: name(s), io: s.metrics })));
  const of = (s: Subtask) => loads.get(name(s));
  const { sorted, head } = useSort(all, {
    Subtask: (s) => s.subtask, Status: (s) => s.status, Load: (s) => of(s)?.busy ?? -1, TaskManager: (s) => s.endpoint, Received: (s) => s.metrics["read-records"], Sent: (s) => s.metrics["write-records"],
  });
  const received = all.map((s) => s.metrics["read-records"]);
  const mean = received.reduce((a, b) => a + b, 0) / Math.max(received.length, 1);
  const told = (key: keyof IO) => all.map((s) => s.metrics[key]);
  return (
    <>
      <Problem of={seen.error} />
      {mean > 0 && received.length > 1 && (
        <p class="soft">
          Data skew: subtasks have received between {(Math.min(...received) / mean).toFixed(2)} and {(Math.max(...received) / mean).toFixed(2)} times the mean.
        </p>
      )}
      <Outlier all={all} load={of} />
      <div class="scroll" tabIndex={0}>
        <table>
          <thead>
            <tr>
              {head("Subtask", "n")}
              {head("Status")}
              {head("Load")}
              {head("TaskManager")}
              {head("Received", "n")}
              {head("Sent", "n")}
              <th class="n">Duration</th>
            </tr>
          </thead>
          <tbody>
            {sorted.map((s) => (
              <tr key={s.subtask}>
                <td class="n">{s.subtask}</td>
                <td>
                  <State of={s.status} /><div class="soft unbroken">attempt {s.attempt}</div>
                </td>
                <td>
                  <LoadBar of={of(s)} />
                </td>
                <td>{s["taskmanager-id"] && s["taskmanager-id"] !== "(unassigned)" ? <a href={"#/taskmanagers/" + encodeURIComponent(s["taskmanager-id"])}>{s.endpoint}</a> : s.endpoint}</td>
                <td class="n">{flow(count(s.metrics["read-records"]), bytes(s.metrics["read-bytes"]))}</td>
                <td class="n">{flow(count(s.metrics["write-records"]), bytes(s.metrics["write-bytes"]))}</td>
                <td class="n" title={"Started " + time(s["start-time"])}>
                  {flow(duration(s.duration), time(s["start-time"]).slice(-8))}
                </td>
              </tr>
            ))}
          </tbody>
          {all.length > 1 && (
            <Aggregates span={2} cells={(pick) => [
              pick(all.map((s) => of(s)?.busy), (n) => percent(n) + " busy"), "",
              flow(pick(received, count), pick(told("read-bytes"), bytes)), flow(pick(told("write-records"), count), pick(told("write-bytes"), bytes)),
              pick(all.map((s) => s.duration), duration),
            ]} />
          )}
        </table>
      </div>
      <LoadLegend />
      <Machines at={at} load={(id) => busiest(all.filter((s) => s["taskmanager-id"] === id).map(of))} />
    </>
  );
}

// Outlier names the TaskManager whose subtasks are far busier than the others', and tells skew from a slow machine.
function Outlier({ all, load }: { all: Subtask[]; load: (s: Subtask) => Load | undefined }) {
  const measured = all.filter(load);
  const mean = (some: Subtask[], key: keyof Load) => some.reduce((sum, s) => sum + load(s)![key], 0) / some.length;
  const on = (id: string) => measured.filter((s) => s["taskmanager-id"] === id);
  const [here] = [...new Set(measured.map((s) => s["taskmanager-id"]))].map(on)
    .sort((a, b) => mean(b, "busy") - mean(a, "busy"));
  if (!here || here.length === measured.length) {
    return null;
  }
  const { "taskmanager-id": id, endpoint } = here[0]!;
  const others = measured.filter((s) => s["taskmanager-id"] !== id);
  const [busy, usual] = [mean(here, "busy"), mean(others, "busy")];
  const key = mean(measured, "received") > 0 ? "received" : "records"; // a source receives nothing
  const [rate, usualRate] = [mean(here, key), mean(others, key)];
  return busy < 0.5 || busy < 2 * usual ? null : (
    <p class="notice">
      Subtasks on <a href={"#/taskmanagers/" + encodeURIComponent(id)}>{endpoint}</a> are {percent(busy)} busy
      with {count(rate)} records/s each, the others {percent(usual)} with {count(usualRate)}.{" "}
      {rate > 1.5 * usualRate ? "The data is skewed." : "The machine may be slow, or its records cost more."}
    </p>
  );
}

const busiest = (loads: (Load | undefined)[]) => loads.flatMap((l) => l ?? []).sort((a, b) => b.busy - a.busy)[0];

// Machines shows what the subtasks of a vertex do on each TaskManager together.
function Machines({ at, load }: { at: string; load: (taskManager: string) => Load | undefined }) {
  const [open, show] = useState(false);
  const seen = usePoll<{ taskmanagers: { endpoint: string; "taskmanager-id": string; metrics: IO; "status-counts": Counts }[] }>(open ? at + "/taskmanagers" : null, 3000);
  return (
    <details onToggle={(e) => show(e.currentTarget.open)}>
      <summary>By TaskManager</summary>
      <Problem of={seen.error} />
      <div class="scroll">
        <table>
          <thead>
            <tr>
              <th>TaskManager</th><th>Subtasks</th><th>Highest load</th><th class="n">Received</th>
              <th class="n">Sent</th>
            </tr>
          </thead>
          <tbody>
            {(seen.value?.taskmanagers ?? []).map((t) => (
              <tr key={t["taskmanager-id"]}>
                <td><a href={"#/taskmanagers/" + encodeURIComponent(t["taskmanager-id"])}>{t.endpoint}</a></td>
                <td><Tasks of={t["status-counts"]} /></td>
                <td><LoadBar of={load(t["taskmanager-id"])} /></td>
                <td class="n">{flow(count(t.metrics["read-records"]), bytes(t.metrics["read-bytes"]))}</td>
                <td class="n">{flow(count(t.metrics["write-records"]), bytes(t.metrics["write-bytes"]))}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </details>
  );
}

// EdgeDrawer shows what passes from one vertex to another; edge is their ids with a colon between them.
export function EdgeDrawer({ job, edge }: { job: Job; edge: string }) {
  const [from = "", to = ""] = edge.split(":");
  const name = (id: string) => job.vertices.find((v) => v.id === id)?.name ?? id;
  return (
    <Drawer title={`From ${name(from)} to ${name(to)}`} close={`#/jobs/${job.jid}`}>
      <Records job={job} vertex={from} to={to} />
    </Drawer>
  );
}
