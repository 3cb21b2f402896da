// The programs of a job, and upgrading or rolling it back.
import { useRef, useState } from "preact/hooks";
import { operate, usePoll, type Features } from "./api";
import { Ask } from "./dialog";
import { counted, time } from "./format";
import { ID, Problem } from "./parts";
import { uploadProgram, withoutEscapes } from "./submit";

interface Version {
  number: number;
  program: string;
  sha256: string;
  scriptSha256?: string;
  since: number;
}

interface Versions {
  current: Version;
  previous?: Version;
  pending?: Version;
  refill?: { job: string; step: string; rows: number; sources: number; caughtUp: number };
}

// RefillNotice shows how far the refill of a job is, if there is one.
export function RefillNotice({ id }: { id: string }) {
  const r = usePoll<Versions>(`/jobs/${id}/versions`).value?.refill;
  if (!r) {
    return null;
  }
  return (
    <div class="notice" role="status">
      <b>Refill:</b> {r.step} · {counted(r.rows, "row")} read · {r.caughtUp} of {r.sources} source subtasks have caught up
      <div class="soft">
        The <a href={`#/jobs/${r.job}`}>job of the refill</a> reads the history. Cancel it to keep the current version.
      </div>
    </div>
  );
}

export function VersionsView({ id, running }: { id: string; running: boolean }) {
  const seen = usePoll<Versions>(`/jobs/${id}/versions`);
  const v = seen.value;
  const rows = [["In progress", v?.pending], ["Current", v?.current], ["Previous", v?.previous]] as const;
  return (
    <>
      <Problem of={seen.error} />
      <div class="scroll" tabIndex={0}>
        <table>
          <thead>
            <tr><th>Version</th><th>Status</th><th>Binary</th><th>SHA-256</th><th>Deployed</th></tr>
          </thead>
          <tbody>
            {rows.map(([status, r]) => r && (
              <tr key={status}>
                <td>{r.number}</td>
                <td>{status}</td>
                <td class="wrap">{r.program}</td>
                <td><ID of={r.scriptSha256 ?? r.sha256} />{r.scriptSha256 && " of the script"}</td>
                <td class="one">{time(r.since)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {running && v && <Upgrade id={id} versions={v} />}
    </>
  );
}

function Upgrade({ id, versions }: { id: string; versions: Versions }) {
  const may = usePoll<Features>("/config", 60000).value?.features;
  const file = useRef<HTMLInputElement>(null);
  const [args, setArgs] = useState("");
  const [lenient, setLenient] = useState(false);
  const [busy, setBusy] = useState(false);
  const [done, setDone] = useState<string>();
  const [error, fail] = useState<Error>();
  const trigger = (path: string, body: unknown, jar = "") =>
    operate(`/jobs/${id}/${path}?allowNonRestoredState=${lenient}${jar && "&jar=" + encodeURIComponent(jar)}`, body, (t) => `/jobs/${id}/upgrades/${t}`);
  const run = (success: string, f: () => Promise<unknown>) => {
    setBusy(true);
    setDone(undefined);
    fail(undefined);
    f().then(() => setDone(success), fail).finally(() => setBusy(false));
  };
  const upgrade = async () => {
    const f = file.current?.files?.[0];
    if (!f) {
      throw new Error("Choose the new binary first.");
    }
    await trigger("upgrades", { programArgs: withoutEscapes(args) }, await uploadProgram(f));
  };
  const uploads = may?.["web-submit"] !== false;
  const idle = !busy && !versions.pending;
  return (
    <section class="card">
      <h2>Upgrade</h2>
      <p class="soft">The job switches at a checkpoint and keeps its state. If the new version fails before its first checkpoint, the current one resumes.</p>
      {uploads && (
        <>
          <label>
            New binary
            <input type="file" ref={file} />
          </label>
          <label>
            Program arguments
            <input value={args} size={40} placeholder="unchanged" onInput={(e) => setArgs(e.currentTarget.value)} />
          </label>
        </>
      )}
      <label class="consent">
        <input type="checkbox" checked={lenient} onChange={(e) => setLenient(e.currentTarget.checked)} />
        Allow non-restored state
      </label>
      <div class="row">
        {uploads && <button class="main" disabled={!idle} onClick={() => run("The job was upgraded.", upgrade)}>Upgrade</button>}
        {idle && versions.previous && (
          <Ask verb={`Roll back to version ${versions.previous.number}`} of="of the job" onYes={() => run("The job was rolled back.", () => trigger("rollback", undefined))}>
            The previous program continues with the job's current state.
          </Ask>
        )}
        {!idle && <span class="soft" role="status">Switching versions …</span>}
      </div>
      {done && <div class="notice good" role="status">{done}</div>}
      <Problem of={error} />
    </section>
  );
}
