// What a running job's page shows beside its graph: charts, topics and the autoscaler.
import { serverNow, usePoll, type Autoscaling, type Sample, type Topic } from "./api";
import { count, duration, percent, time } from "./format";
import { Chart, Problem } from "./parts";

const staleAge = 30_000; // milliseconds; a job has no samples while none of its subtasks runs

// History charts the samples that the JobManager has kept of a job or vertex, so the charts are filled from the start.
export function History({ at }: { at: string }) {
  const seen = usePoll<{ samples: Sample[] }>(at + "/history", 2500);
  const samples = seen.value?.samples ?? [];
  const gap = serverNow() - (samples.at(-1)?.timestamp ?? Infinity) > staleAge ? [serverNow()] : [];
  const series = (...keys: (keyof Sample)[]) => [
    [...samples.map((s) => s.timestamp), ...gap].map((ms) => ms / 1000),
    ...keys.map((key) => [...samples.map((s) => s[key]), ...gap.map(() => null)]),
  ];
  if (samples.length === 0) {
    return seen.value ? <p class="empty">Charts appear when subtasks have run for a few seconds.</p> : <Problem of={seen.error} />;
  }
  return (
    <>
      <Problem of={seen.error} />
      <div class="charts">
        <Chart title="Records per second" names={["in", "out"]} data={series("records-in", "records-out")} format={count} />
        <Chart
          title="Load (max)" names={["busy", "backpressured"]} colors={["--busy", "--back"]}
          data={series("busy", "backpressured")} format={percent}
        />
        {samples.some((s) => s.lag !== null) && (
          <Chart title="Watermark lag" names={["lag"]} data={series("lag")} format={duration} />
        )}
      </div>
    </>
  );
}

// TopicLinks leads to the topics that a job publishes or reads.
export function TopicLinks({ id }: { id: string }) {
  const topics = usePoll<{ topics: Topic[] }>("/topics", 10000).value?.topics ?? [];
  const links = (verb: string, some: Topic[]) =>
    some.map((t, i) => (
      <span key={verb + t.name}>
        {i === 0 ? ` · ${verb} ` : ", "}
        <a href={"#/topics/" + encodeURIComponent(t.name)}>{t.name}</a>
      </span>
    ));
  return (
    <>
      {links("reads", topics.filter((t) => t.subscribers.some((s) => s.job === id)))}
      {links("publishes", topics.filter((t) => t.job === id))}
    </>
  );
}

export const Autoscaler = ({ of }: { of: Autoscaling }) => (
  <details class="card">
    <summary>
      Autoscaler{of.advisory && " (advisory)"}: {of.status}.
    </summary>
    {of.decisions.length === 0 ? (
      <p class="soft">It has made no decision yet.</p>
    ) : (
      <table class="broad">
        <thead>
          <tr><th>Time</th><th>Vertex</th><th class="n">Parallelism</th><th>Outcome</th><th>Reason</th></tr>
        </thead>
        <tbody>
          {of.decisions.map((d) => (
            <tr key={`${d.time} ${d.vertex}`}>
              <td class="one">{time(d.time)}</td>
              <td class="wrap">{d["vertex-name"] ?? "all"}</td>
              <td class="n">{d.from} → {d.to}</td>
              <td class="wrap">{d.outcome}{d.failure && `: ${d.failure}`}</td>
              <td class="wrap">{d.reason}</td>
            </tr>
          ))}
        </tbody>
      </table>
    )}
  </details>
);
