// The application of a cluster in application mode.
import { usePoll, type Features, type JobLine } from "./api";
import { ID, Problem } from "./parts";

interface Status {
  state: "pending" | "deployed" | "ended" | "failed";
  message: string;
  revision: string;
  jid?: string;
}

const colors = { pending: "CREATED", deployed: "RUNNING", ended: "CANCELED", failed: "FAILED" };

// Application says whether the job matches the cluster's configuration, and why not.
export function Application({ jobs }: { jobs: JobLine[] }) {
  const has = usePoll<Features>("/config", 60000).value?.features.application;
  const { value: a, error } = usePoll<Status>(has ? "/application" : null, 3000);
  if (!a) {
    return <Problem of={error} />;
  }
  const name = jobs.find((j) => j.jid === a.jid)?.name ?? "Its job";
  return (
    <section class="card" aria-label="Application">
      <h2>Application <span class={"state pill " + colors[a.state]}>{a.state}</span></h2>
      <p class="wrap">{a.message}</p>
      <p class="soft wrap">
        {a.jid ? (
          <>
            <a href={"#/jobs/" + a.jid}>{name}</a> <ID of={a.jid} />
            {" · "}<a href={`#/jobs/${a.jid}/versions`}>Versions</a>
          </>
        ) : "No job is submitted yet"}
        {a.revision && <> · Revision <ID of={a.revision} /></>}
      </p>
    </section>
  );
}
