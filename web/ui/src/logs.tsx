// The merged output of a job's workers, followed while the page is visible.
import { useEffect, useRef, useState } from "preact/hooks";
import { send } from "./api";
import { Problem } from "./parts";

interface Line {
  worker: string;
  stream: string;
  text: string;
}

const kept = 2000; // lines
const tail = 200_000; // bytes of each file

export function JobLogs({ id }: { id: string }) {
  const [stream, choose] = useState("");
  const [wanted, want] = useState("");
  const [lines, set] = useState<Line[]>();
  const [missing, miss] = useState<string[]>([]);
  const [error, fail] = useState<Error>();
  const box = useRef<HTMLPreElement>(null);
  const atEnd = useRef(true);
  useEffect(() => {
    const stop = new AbortController();
    let cursor = "";
    let timer = 0;
    const ask = async () => {
      let pause = 2000;
      try {
        if (!document.hidden) {
          const path = `/jobs/${id}/logs?tail=${tail}&cursor=${cursor}${stream && "&stream=" + stream}`;
          const page = await send<{ lines: Line[]; cursor: string; more: boolean; unreachable: string[] }>("GET", path, undefined, stop.signal);
          [cursor, pause] = [page.cursor, page.more ? 200 : pause];
          set((before) => [...(before ?? []), ...page.lines].slice(-kept));
          miss(page.unreachable);
          fail(undefined);
        }
      } catch (e) {
        fail(stop.signal.aborted ? undefined : (e as Error));
      }
      if (!stop.signal.aborted) {
        timer = window.setTimeout(() => void ask(), pause);
      }
    };
    set(undefined);
    void ask();
    return () => {
      stop.abort();
      window.clearTimeout(timer);
    };
  }, [id, stream]);
  useEffect(() => {
    if (atEnd.current) {
      box.current?.scrollTo(0, box.current.scrollHeight);
    }
  });
  const shown = (lines ?? []).filter((l) => (l.worker + " " + l.text).toLowerCase().includes(wanted.toLowerCase()));
  return (
    <>
      <div class="row">
        <label>
          Stream
          <select value={stream} onChange={(e) => choose(e.currentTarget.value)}>
            <option value="">Logs and stdout</option>
            <option value="stderr">Logs</option>
            <option value="stdout">Stdout</option>
          </select>
        </label>
        <label>
          Filter
          <input type="search" value={wanted} onInput={(e) => want(e.currentTarget.value)} />
        </label>
        <span class="soft">The last {kept} lines. <code>flink-go logs {id.slice(0, 8)}</code> prints all.</span>
      </div>
      <Problem of={error} />
      {missing.length > 0 && <div class="notice">Output is missing from unreachable TaskManagers: {missing.join(", ")}</div>}
      <pre tabIndex={0} ref={box} onScroll={({ currentTarget: p }) => (atEnd.current = p.scrollHeight - p.scrollTop - p.clientHeight < 20)}>
        {lines && shown.length === 0 && "No output."}
        {shown.map((l) => (
          <div class={/ level=(WARN|ERROR) /.test(l.text) ? "warn" : undefined}>
            <span class="soft">{l.worker} {l.stream.slice(3)} | </span>
            {l.text}
          </div>
        ))}
      </pre>
    </>
  );
}
