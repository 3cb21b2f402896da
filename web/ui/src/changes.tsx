// The rescales, moves and upgrades of a job.
import { usePoll, type Autoscaling, type Change, type Job } from "./api";
import { bytes, duration, time } from "./format";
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

// Rescales sums up the changes of a job, and lists the latest.
export function Rescales({ job, autoscaler }: { job: Job; autoscaler?: Autoscaling }) {
  const seen = usePoll<{ changes: Change[]; rescales: number }>(`/jobs/${job.jid}/changes`, 3000);
  const all = seen.value?.changes ?? [];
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
      {all.length > 0 && <Changes job={job} all={all} />}
    </>
  );
}

const Changes = ({ job, all }: { job: Job; all: Change[] }) => (
  <section class="card">
    <h2>Latest changes</h2>
    <div class="scroll" tabIndex={0}>
      <table>
        <thead>
          <tr>
            <th class="n">No.</th><th>Time</th><th>Change</th><th>Reason</th><th class="n">Slots</th><th>Parallelism</th><th>Outcome</th>
            <th class="n">Duration</th><th class="n">Output gap</th><th>State preloaded</th>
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
              <td class={c["not-preloaded"] ? "words" : ""}>
                {c["preloaded-bytes"] > 0 ? bytes(c["preloaded-bytes"]) : !c["not-preloaded"] && "–"}
                {c["not-preloaded"] && <div class="soft">{c["not-preloaded"]}</div>}
              </td>
            </tr>
          ))}
        </tbody>
        {all.length > 1 && (
          <Aggregates span={7} cells={(pick) => [
            pick(all.map(took), duration), pick(all.map((c) => c["output-gap"] ?? -1), duration), "",
          ]} />
        )}
      </table>
    </div>
  </section>
);
