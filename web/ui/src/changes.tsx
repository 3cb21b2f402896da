// The rescales, moves and upgrades of a job.
import { usePoll, type Autoscaling, type Change, type Job, type Sample } from "./api";
import { bytes, count, duration, percent, time } from "./format";
import { ended } from "./jobs";
import { Aggregates, Problem, Tile } from "./parts";
import { Autoscaler } from "./summary";

const what = (c: Change) => c.kind + (c.version ? ` to version ${c.version}` : "");
const slots = (c: Change) => (c["from-slots"] === c["to-slots"] ? String(c["to-slots"]) : `${c["from-slots"]} → ${c["to-slots"]}`);
const states = { "in-progress": "IN_PROGRESS", succeeded: "COMPLETED", failed: "FAILED" };

// describe tells a change in one line.
export const describe = (c: Change) =>
  `${what(c)} at ${time(c["start-time"])}, ${c.step ?? c.outcome}` +
  (c["output-gap"] === null ? "" : `, output gap ${duration(c["output-gap"])}`) +
  `. Reason: ${c.reason}`;

// LatestChange leads from a job's overview to its history.
export const LatestChange = ({ job, of }: { job: string; of: Change }) => (
  <p class="soft wrap">
    <a href={`#/jobs/${job}/rescales`}>Latest change</a>: {describe(of)}.
  </p>
);

const took = (c: Change) => (c["end-time"] ? c["end-time"] - c["start-time"] : -1);

const compared = 30_000; // milliseconds on either side of a change
const settling = 5000; // rates of this time after a change still include its gap

// Effect compares a job's rate and load around a change, as far as the leader's samples reach.
function Effect({ of: c, all, samples }: { of: Change; all: Change[]; samples: Sample[] }) {
  const from = Math.max(...all.filter((o) => o.number < c.number).map((o) => o["end-time"]));
  const to = Math.min(...all.filter((o) => o.number > c.number).map((o) => o["start-time"]));
  const between = (a: number, b: number) =>
    samples.filter(({ timestamp: at }) => at > Math.max(a, from + settling) && at < Math.min(b, to));
  const [start, end] = [c["start-time"], c["end-time"] + settling];
  const sides = [between(start - compared, start), between(end, end + compared)];
  const means = (key: "records-in" | "busy", format: (n: number) => string) =>
    sides.map((side) => format(side.reduce((sum, s) => sum + s[key], 0) / side.length)).join(" → ");
  return c.outcome !== "succeeded" || sides.some((side) => side.length === 0) ? <>–</> : (
    <>{means("records-in", count)} records/s<div class="soft">{means("busy", percent)} busy</div></>
  );
}

// Rescales sums up the changes of a job, and lists the latest.
export function Rescales({ job, autoscaler }: { job: Job; autoscaler?: Autoscaling }) {
  const seen = usePoll<{ changes: Change[]; rescales: number }>(`/jobs/${job.jid}/changes`, 3000);
  const all = seen.value?.changes ?? [];
  const sampled = all.length > 0 && !ended(job.state);
  const samples = usePoll<{ samples: Sample[] }>(sampled ? `/jobs/${job.jid}/history` : null, 3000).value?.samples;
  const having = (outcome: string) => all.filter((c) => c.outcome === outcome).length;
  return (
    <>
      <Problem of={seen.error} />
      {seen.value && all.length === 0 && <p class="empty">The job has not been rescaled, moved or upgraded.</p>}
      {all.length > 0 && (
        <div class="tiles">
          <Tile name="Rescales in all">{seen.value!.rescales}</Tile>
          <Tile name="Succeeded">{having("succeeded")} <span class="soft">of {all.length}</span></Tile>
          <Tile name="Failed">{having("failed")}</Tile>
          <Tile name="In progress">{having("in-progress")}</Tile>
          <Tile name="Longest output gap">{duration(Math.max(...all.map((c) => c["output-gap"] ?? -1)))}</Tile>
        </div>
      )}
      {autoscaler && <Autoscaler of={autoscaler} />}
      {all.length > 0 && <Changes job={job} all={all} samples={samples ?? []} />}
    </>
  );
}

const Changes = ({ job, all, samples }: { job: Job; all: Change[]; samples: Sample[] }) => (
  <section class="card">
    <h2>Latest changes</h2>
    <div class="scroll" tabIndex={0}>
      <table>
        <thead>
          <tr>
            <th class="n">No.</th><th>Time</th><th>Change</th><th>Reason</th><th class="n">Slots</th><th>Parallelism</th><th>Outcome</th>
            <th class="n">Duration</th><th class="n">Output gap</th><th>Before → after</th><th>State preloaded</th>
          </tr>
        </thead>
        <tbody>
          {all.map((c) => (
            <tr key={c.number}>
              <td class="n">{c.number}</td>
              <td class="one">{time(c["start-time"])}</td>
              <td class="one">{what(c)}</td>
              <td class="words">{c.reason}</td>
              <td class="n">{slots(c)}</td>
              <td class="words">
                {c.vertices.length === 0 && <span class="soft">unchanged</span>}
                {c.vertices.map((v) => (
                  <div key={v.id}>
                    <span class="unbroken">{v.from || "new"} → {v.to || "gone"}</span>{" "}
                    <span class="soft">{job.vertices.find(({ id }) => id === v.id)?.name ?? v.name}</span>
                  </div>
                ))}
              </td>
              <td class={c.failure ? "words" : ""}>
                <span class={"state " + states[c.outcome]}>{c.step ?? c.outcome}{c.repeats ? `, ${c.repeats + 1} times` : ""}</span>
                {c.failure && <div class="soft">{c.failure}</div>}
              </td>
              <td class="n">{duration(took(c))}</td>
              <td class="n">{duration(c["output-gap"] ?? -1)}</td>
              <td class="one"><Effect of={c} all={all} samples={samples} /></td>
              <td class={c["not-preloaded"] ? "words" : ""}>
                {c["preloaded-bytes"] > 0 ? bytes(c["preloaded-bytes"]) : !c["not-preloaded"] && "–"}
                {c["not-preloaded"] && <div class="soft">{c["not-preloaded"]}</div>}
              </td>
            </tr>
          ))}
        </tbody>
        {all.length > 1 && (
          <Aggregates span={7} cells={(pick) => [
            pick(all.map(took), duration), pick(all.map((c) => c["output-gap"] ?? -1), duration), "", "",
          ]} />
        )}
      </table>
    </div>
  </section>
);
