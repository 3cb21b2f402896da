// Upload of programs, their plans, and running them.
import { useRef, useState } from "preact/hooks";
import { send, usePoll, type Overview, type PlanNode } from "./api";
import { Ask } from "./dialog";
import { counted, time } from "./format";
import { Plan } from "./graph";
import { Problem, useRemembered } from "./parts";

interface Program {
  id: string;
  name: string;
  uploaded: number;
}

// uploadProgram returns the ID of the stored binary.
export async function uploadProgram(f: File): Promise<string> {
  const form = new FormData();
  form.append("jarfile", f, f.name);
  return (await send<{ filename: string }>("POST", "/jars/upload", form)).filename.split("/").pop()!;
}

// withoutEscapes rewrites each \" within double quotes for the server, which knows quotes but, like Flink, no escapes.
export const withoutEscapes = (args: string) =>
  args.replace(/'[^']*'|"(?:\\"|[^"])*"/g, (part) => (part[0] === '"' ? part.replaceAll('\\"', `"'"'"`) : part));

export function SubmitPage() {
  const seen = usePoll<{ files: Program[] }>("/jars", 3000);
  const file = useRef<HTMLInputElement>(null);
  const [error, fail] = useState<Error>();
  const [busy, setBusy] = useState(false);
  const [chosen, choose] = useRemembered("program", "");
  const upload = () => {
    const f = file.current?.files?.[0];
    if (!f) {
      fail(new Error("Choose a program first: a binary that `go build` made for this platform."));
      return;
    }
    setBusy(true);
    fail(undefined);
    uploadProgram(f)
      .then(choose, fail)
      .finally(() => setBusy(false));
  };
  return (
    <>
      <h1>Submit new job</h1>
      <div class="row">
        <label>
          Binary
          <input type="file" ref={file} />
        </label>
        <button class="main" disabled={busy} onClick={upload}>{busy ? "Uploading …" : "Upload"}</button>
      </div>
      <Problem of={error ?? seen.error} />
      {(seen.value?.files ?? []).map((p) => (
        <section class="card" key={p.id}>
          <div class="row">
            <h2 style={{ flex: 1, margin: 0 }}>{p.name}</h2>
            <span class="soft">{time(p.uploaded)}</span>
            <button aria-expanded={chosen === p.id} onClick={() => choose(chosen === p.id ? "" : p.id)}>{chosen === p.id ? "Hide options" : "Options"}</button>
            <Ask verb="Delete" of={p.name} danger onYes={() => void send("DELETE", "/jars/" + encodeURIComponent(p.id)).catch(fail)}>
              The binary is removed from this list. Jobs that were started from it keep running.
            </Ask>
          </div>
          {chosen === p.id && <Run id={p.id} />}
        </section>
      ))}
      {seen.value?.files.length === 0 && (
        <p class="empty">
          Nothing is uploaded. Build a job with <code>CGO_ENABLED=0 go build</code>, or use <a href="#/sql">SQL</a>.
        </p>
      )}
    </>
  );
}

function Run({ id }: { id: string }) {
  const [args, setArgs] = useRemembered("args " + id, "");
  const [parallelism, setParallelism] = useRemembered("parallelism " + id, "");
  const [savepoint, setSavepoint] = useRemembered("savepoint " + id, "");
  const [settings, setSettings] = useRemembered("settings " + id, "");
  const [lenient, setLenient] = useState(false);
  const [plan, setPlan] = useState<PlanNode[]>();
  const [error, fail] = useState<Error>();
  const [busy, setBusy] = useState(false);
  const body = () => ({
    programArgs: withoutEscapes(args),
    flinkConfiguration: Object.fromEntries(settings.split("\n").flatMap((l) => (l.trim() ? [/^\s*([^:=]*?)\s*(?:[:=]\s*(.*?)\s*)?$/.exec(l)!] : [])).map((m) => [m[1]!, m[2] ?? ""])),
    ...(parallelism && { parallelism: Number(parallelism) }),
    ...(savepoint && { savepointPath: savepoint, allowNonRestoredState: lenient }),
  });
  // post has the server run the program to know its plan, which takes a while: a second click meanwhile would start a second job.
  const post = <T,>(what: string, then: (answer: T) => void) => {
    setBusy(true);
    fail(undefined);
    send<T>("POST", `/jars/${encodeURIComponent(id)}/${what}`, body()).then(then, fail).finally(() => setBusy(false));
  };
  const show = () => post<{ plan: { nodes: PlanNode[] } }>("plan", (r) => setPlan(r.plan.nodes));
  const run = () => post<{ jobid: string }>("run", (r) => {
    setSavepoint(""); // The next job must not go back to it by accident.
    location.hash = "#/jobs/" + r.jobid;
  });
  return (
    <>
      <label>
        Program arguments
        <input value={args} size={40} onInput={(e) => setArgs(e.currentTarget.value)} />
      </label>
      <label>
        Parallelism
        <input value={parallelism} inputMode="numeric" size={6} onInput={(e) => setParallelism(e.currentTarget.value)} />
      </label>
      <label>
        Savepoint path
        <input value={savepoint} size={40} onInput={(e) => setSavepoint(e.currentTarget.value)} />
      </label>
      {savepoint && (
        <label>
          Allow non-restored state
          <input type="checkbox" checked={lenient} onChange={(e) => setLenient(e.currentTarget.checked)} />
        </label>
      )}
      <div>
        <label>
          Configuration, one option a line
          <textarea value={settings} rows={2} cols={50} placeholder="execution.checkpointing.interval: 10 s" onInput={(e) => setSettings(e.currentTarget.value)} />
        </label>
      </div>
      <div class="row">
        <button onClick={show} disabled={busy}>Show plan</button>
        <button class="main" onClick={run} disabled={busy}>Submit</button>
      </div>
      <Problem of={error} />
      {plan && <Room needed={Math.max(...plan.map((n) => n.parallelism))} />}
      {plan && <Plan nodes={plan} />}
    </>
  );
}

// Room compares a plan with the free slots. Slot sharing groups, which a plan does not show, can make it need more.
function Room({ needed }: { needed: number }) {
  const free = usePoll<Overview>("/overview", 3000).value?.["slots-available"];
  return free === undefined || !(needed > 0) ? null : (
    <p class={free < needed ? "notice" : "soft"} role="status">
      At this parallelism the job takes at least {counted(needed, "slot")}, and the cluster has {free} free.
    </p>
  );
}
