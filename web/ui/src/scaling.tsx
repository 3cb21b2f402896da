// The controls for the parallelism of one vertex.
import { useState } from "preact/hooks";
import { operate, usePoll, type Job } from "./api";
import { Problem } from "./parts";

interface Scaling {
  parallelism: number;
  wanted: number;
  lowerBound: number;
  upperBound?: number;
  tied: string[];
  pinned?: string;
}

const fields = [["parallelism", "Parallelism"], ["lowerBound", "Lower bound"], ["upperBound", "Upper bound"]] as const;

export function VertexScaling({ job, at }: { job: Job; at: string }) {
  const now = usePoll<Scaling>(at + "/rescaling", 2000).value;
  const [typed, type] = useState<Record<string, string>>({});
  const [said, say] = useState<{ text?: string; error?: Error; busy?: boolean }>({});
  if (!now) {
    return null;
  }
  if (now.pinned) {
    return <p class="soft">Its parallelism cannot change: {now.pinned}.</p>;
  }
  const query = String(new URLSearchParams(Object.entries(typed).filter(([, text]) => text)));
  const submit = (e: Event) => {
    e.preventDefault();
    say({ text: "Rescaling …", busy: true });
    operate(`${at}/rescaling?${query}`, undefined, (t) => `/jobs/${job.jid}/rescaling/${t}`, "PATCH").then(
      () => (type({}), say({ text: "The vertex is rescaled." })),
      (error: Error) => say({ error }),
    );
  };
  const shown = { parallelism: now.wanted, lowerBound: now.lowerBound, upperBound: now.upperBound ?? "none" };
  const tied = job.vertices.filter((v) => now.tied.includes(v.id)).map((v) => v.name);
  return (
    <>
      <form class="row" onSubmit={submit}>
        {fields.map(([key, label]) => (
          <label key={key}>
            {label}{" "}
            <input
              class="short" type="number" min={1} max={32768} value={typed[key] ?? ""}
              placeholder={String(shown[key])}
              onInput={(e) => type({ ...typed, [key]: e.currentTarget.value })}
            />
          </label>
        ))}
        <button disabled={!query || said.busy}>Apply</button>
      </form>
      <Problem of={said.error} />
      <p class="soft" role="status">
        {said.text} {now.parallelism < now.wanted && `The job has slots for ${now.parallelism} of its ${now.wanted} subtasks. `}
        {tied.length > 0 && `To keep the order of the records, it changes together with: ${tied.join("; ")}.`}
      </p>
    </>
  );
}
