// TaskManagers and the JobManager.
import { useEffect, useState } from "preact/hooks";
import { Outcome, type Said } from "./actions";
import {
  Refused, send, usePoll, type Explanation, type Member, type Registry, type TaskManager, type Usage, type Worker,
} from "./api";
import { BlockedBadge, BlockedNotice } from "./blocked";
import { DrainBadge, DrainButton, DrainNotice } from "./drain";
import { bytes, cores, count, counted, time } from "./format";
import { firstOperator } from "./headline";
import { Profiler } from "./inspect";
import { Logs, Threads } from "./logs";
import { Gauges, processGauges } from "./metrics";
import { Chart, ID, Meter, Problem, Settings, useFirst } from "./parts";
import { RegistryView } from "./registry";

// Process shows what a daemon takes of its machine, now and in the last minutes; with its workers if it has any.
function Process({ at, workers, limit }: { at: string; workers?: boolean; limit?: number }) {
  const seen = usePoll<{ samples: Usage[] }>(at + "/history", 2500);
  const samples = seen.value?.samples ?? [];
  const last = samples.at(-1);
  const names = workers ? ["TaskManager", "workers"] : ["JobManager"];
  const series = (key: "cpu-cores" | "resident-memory") =>
    [samples.map((s) => s.timestamp / 1000), samples.map((s) => s[key]), samples.map((s) => s[`workers-${key}`])].slice(0, names.length + 1);
  return (
    <>
      <Gauges at={at} names={processGauges} />
      <Problem of={seen.error} />
      <div class="charts">
        <Chart title="CPU cores" names={names} data={series("cpu-cores")} format={cores} />
        <Chart title="Resident memory" names={names} data={series("resident-memory")} format={bytes} />
      </div>
      {last && !!limit && (
        <div class="memory">
          <Meter
            name="Memory with workers" used={last["resident-memory"] + last["workers-resident-memory"]}
            limit={limit} format={bytes}
          />
        </div>
      )}
    </>
  );
}

const machineTabs = [["", "Process"], ["logs", "Logs"], ["threads", "Goroutines"], ["profiler", "Profiler"]] as const;

export function TaskManagerPage({ id, tab, file }: { id: string; tab: string; file?: string }) {
  const path = "/taskmanagers/" + encodeURIComponent(id);
  const seen = usePoll<TaskManager>(path);
  const [said, say] = useState<Said>();
  const memory = seen.value?.memoryConfiguration?.totalProcessMemory || seen.value?.hardware.physicalMemory;
  if (seen.value && seen.error instanceof Refused && seen.error.status === 404) {
    return (
      <>
        <h1>TaskManager {id}</h1>
        <div class="notice bad" role="alert">
          This TaskManager has left the <a href="#/taskmanagers">cluster</a>. It was last seen at {time(seen.at)}.
        </div>
      </>
    );
  }
  return (
    <>
      <div class="row headline">
        <h1>TaskManager {id}</h1>
        {seen.value && <DrainBadge of={seen.value} />}
        {seen.value && <BlockedBadge of={seen.value} />}
        {seen.value && <DrainButton of={seen.value} say={say} />}
      </div>
      {seen.value && (
        <p class="soft wrap facts">
          {seen.value.freeSlots} of {counted(seen.value.slotsNumber, "slot")} available · {counted(seen.value.hardware.cpuCores, "core")} · {seen.value.path}
        </p>
      )}
      <Outcome of={said} say={say} />
      {seen.value && <BlockedNotice of={seen.value} />}
      {seen.value?.draining && <DrainNotice of={seen.value} />}
      <Problem of={seen.error} />
      <nav class="tabs" aria-label="TaskManager">
        {machineTabs.map(([key, name]) => (
          <a key={key} href={`#${path}${key && "/" + key}`} aria-current={tab === key ? "page" : undefined}>{name}</a>
        ))}
      </nav>
      {tab === "" && (seen.value || !seen.error) && (
        <>
          <Process at={path} workers limit={memory} />
          <Workers at={path} />
        </>
      )}
      {tab === "logs" && <Logs at={path} file={file} />}
      {tab === "threads" && <Threads at={path} />}
      {tab === "profiler" && <Profiler at={path} workers />}
    </>
  );
}

// Workers are the processes of a TaskManager that run the tasks of jobs.
function Workers({ at }: { at: string }) {
  const seen = usePoll<{ workers: Worker[] }>(at + "/workers", 3000);
  const [all, more] = useFirst(seen.value?.workers ?? [], 50);
  const [job, choose] = useState("");
  const chosen = all.find((w) => w.job === job);
  return (
    <section>
      <h2>Workers</h2>
      <Problem of={seen.error} />
      {seen.value && all.length === 0 && <p class="empty">No job has a slot here.</p>}
      {all.length > 0 && (
        <div class="scroll">
          <table>
            <thead>
              <tr>
                <th>Job</th><th class="n">Slots</th><th class="n">CPU cores</th><th class="n">Resident memory</th><th class="n">Heap</th>
                <th class="n">GC, ms per second</th><th class="n">Goroutines</th><th class="n">Open files</th><th>Subtasks</th>
              </tr>
            </thead>
            <tbody>
              {all.map((w) => (
                <tr key={w.job}>
                  <td class="wrap">
                    <a href={"#/jobs/" + w.job}>{w["job-name"]}</a>
                    <div><ID of={w.job} /></div>
                  </td>
                  <td class="n">{w.slots}</td>
                  <td class="n">{w.usage?.["cpu-cores"].toFixed(2) ?? "–"}</td>
                  <td class="n">{w.usage ? bytes(w.usage["resident-memory"]) : "–"}</td>
                  <td class="n">
                    {w.usage && <Meter used={w.usage["heap-used"]} limit={w.usage["heap-limit"]} format={bytes} />}
                    <div>
                      <button
                        class="link" aria-expanded={w === chosen} onClick={() => choose(w === chosen ? "" : w.job)}
                      >
                        Who holds it
                      </button>
                    </div>
                  </td>
                  <td class="n">{w.usage ? count(w.usage["gc-ms-per-second"]) : "–"}</td>
                  <td class="n">{w.usage?.goroutines ?? "–"}</td>
                  <td class="n">{w.usage?.["open-files"] ?? "–"}</td>
                  <td class="wrap">
                    <Subtasks of={w} />
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {more}
      {chosen && <Holders key={job} of={chosen} />}
    </section>
  );
}

// Holders is asked for only on request, because a diagnosis may cost the job a profile.
function Holders({ of }: { of: Worker }) {
  const seen = usePoll<Explanation>(`/jobs/${of.job}/explain`, 5000);
  const [all, more] = useFirst(seen.value?.memory ?? [], 10);
  return (
    <section aria-label="Holders of memory">
      <h2>Memory of {of["job-name"]}, in all its workers</h2>
      <Problem of={seen.error} />
      {seen.value && all.length === 0 && <p class="empty">Its operators report no buffers or state in memory.</p>}
      {all.length > 0 && (
        <table class="settings">
          <thead>
            <tr><th>Operator</th><th>Holds</th><th class="n">Size</th></tr>
          </thead>
          <tbody>
            {all.map((h, i) => (
              <tr key={i}><td>{h.operator}</td><td>{h.holder}</td><td class="n">{bytes(h.bytes)}</td></tr>
            ))}
          </tbody>
        </table>
      )}
      {more}
    </section>
  );
}

// Subtasks lists what a worker runs, by vertex; many only when they are asked for.
function Subtasks({ of }: { of: Worker }) {
  const byVertex = new Map<string, Worker["tasks"]>();
  for (const t of of.tasks) {
    byVertex.set(t.vertex, [...(byVertex.get(t.vertex) ?? []), t]);
  }
  const [shown, show] = useState(false);
  if (byVertex.size > 10 && !shown) {
    return <button onClick={() => show(true)}>Show {of.tasks.length} subtasks</button>;
  }
  return (
    <>
      {[...byVertex].map(([vertex, tasks]) => (
        <div key={vertex}>
          <a href={`#/jobs/${of.job}/vertices/${vertex}`} title={tasks[0]!["vertex-name"]}>
            {firstOperator(tasks[0]!["vertex-name"])}
          </a>{" "}
          {tasks.map((t) => t.subtask).join(", ")}
        </div>
      ))}
    </>
  );
}

const managerTabs = [["", "Process"], ["registry", "Registry"], ["configuration", "Configuration"], ["environment", "Environment"], ["logs", "Logs"], ["threads", "Goroutines"], ["profiler", "Profiler"]] as const;

const placeOf = (id: string) => (id ? "/jobmanagers/" + encodeURIComponent(id) : "/jobmanager");

type Config = { key: string; value: string }[];

const byKey = (config: Config): Record<string, string> => Object.fromEntries(config.map((e) => [e.key, e.value]));

// Configuration also shows where other JobManagers differ, which otherwise comes to light only after a failover.
function Configuration({ of, others }: { of: Config; others: string[] }) {
  const [theirs, set] = useState<Record<string, Record<string, string>>>({});
  const [only, restrict] = useState(false);
  useEffect(() => {
    for (const id of others) { // one that does not answer is not named as compared
      send<Config>("GET", placeOf(id) + "/config").then((c) => set((was) => ({ ...was, [id]: byKey(c) })), () => {});
    }
  }, [of, others.join()]);
  const own = byKey(of);
  const compared = others.filter((id) => theirs[id]);
  const keys = [...new Set([own, ...compared.map((id) => theirs[id]!)].flatMap(Object.keys))].sort();
  const notes = new Map(keys.map((key) => [
    key, compared.filter((id) => theirs[id]![key] !== own[key]).map((id) => `${id}: ${theirs[id]![key] ?? "not set"}`),
  ]));
  const differing = keys.filter((key) => notes.get(key)!.length > 0);
  const hidden = keys.filter((key) => compared.length > 0 && own[key]?.includes("******") && !differing.includes(key));
  hidden.forEach((key) => notes.set(key, ["may differ: secrets are not compared"]));
  const listed = keys.filter((key) => !only || notes.get(key)!.length > 0);
  const shown = Object.fromEntries(listed.map((key) => [key, own[key] ?? "not set"]));
  return (
    <>
      {compared.length > 0 && (
        <label class="consent">
          <input type="checkbox" checked={only} onChange={(e) => restrict(e.currentTarget.checked)} />
          Only what differs on {compared.join(" or ")} ({differing.length})
        </label>
      )}
      <Settings of={shown} notes={notes} />
    </>
  );
}

// JobManagerPage shows the JobManager with an id; without one that which leads.
export function JobManagerPage({ id, tab, file }: { id: string; tab: string; file?: string }) {
  const at = placeOf(id);
  const config = usePoll<Config>(tab === "configuration" ? at + "/config" : null, 30000);
  const environment = usePoll<unknown>(tab === "environment" ? at + "/environment" : null, 30000);
  const leader = usePoll<Registry>("/registry", 5000).value?.leader?.member;
  const members = usePoll<{ members: Member[] }>("/registry/members", 5000).value?.members ?? [];
  const name = id || leader;
  const others = name ? members.filter((m) => m.reached && m.id !== name).map((m) => m.id) : [];
  return (
    <>
      <h1>JobManager {name && <span class="soft">{name}{name === leader && " (leader)"}</span>}</h1>
      {members.length > 1 && (
        <nav class="row" aria-label="Members">
          {["", ...members.map((m) => m.id)].map((m) => (
            <a key={m} href={`#${placeOf(m)}${tab && "/" + tab}`} aria-current={m === id ? "page" : undefined}>{m || "Leader"}</a>
          ))}
        </nav>
      )}
      <nav class="tabs" aria-label="JobManager">
        {managerTabs.map(([key, name]) => (
          <a key={key} href={`#${at}${key && "/" + key}`} aria-current={tab === key ? "page" : undefined}>{name}</a>
        ))}
      </nav>
      <Problem of={config.error ?? environment.error} />
      {tab === "" && <Process key={name} at={at} />}
      {tab === "registry" && <RegistryView />}
      {tab === "configuration" && config.value && <Configuration of={config.value} others={others} />}
      {tab === "environment" && environment.value !== undefined && <Settings of={environment.value} />}
      {tab === "logs" && <Logs key={name} at={at} file={file} />}
      {tab === "threads" && <Threads key={name} at={at} />}
      {tab === "profiler" && <Profiler key={at} at={at} />}
    </>
  );
}
