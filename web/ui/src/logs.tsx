// The merged output of a job's workers and the files of a daemon, followed while the page is visible, and goroutine dumps.
import { useEffect, useMemo, useState } from "preact/hooks";
import { address, read, send, usePoll, type JobLine } from "./api";
import { bytes, cut, time } from "./format";
import { Problem, save, useRemembered } from "./parts";
import { lineOf, Viewer, type Line } from "./viewer";

type Add = (lines: Line[]) => void;

// useLines gathers the latest lines of a log. begin returns the function that reads on, and tells whether there is more at once.
function useLines(kept: number, begin: (add: Add, stop: AbortSignal) => () => Promise<boolean>, inputs: unknown[]) {
  const [lines, set] = useState<Line[]>();
  const [error, fail] = useState<Error>();
  useEffect(() => {
    const stop = new AbortController();
    // A line that was not complete comes again, with its ID.
    const join = (before: Line[], more: Line[]) => (before.length > 0 && before.at(-1)!.id === more[0]?.id ? before.slice(0, -1) : before).concat(more).slice(-kept);
    const readOn = begin((more) => stop.signal.aborted || set((before) => (before && more.length === 0 ? before : join(before ?? [], more))), stop.signal);
    let timer = 0;
    const ask = async () => {
      let more = false;
      try {
        more = !document.hidden && (await readOn());
        fail(undefined);
      } catch (e) {
        fail(stop.signal.aborted ? undefined : (e as Error));
      }
      if (!stop.signal.aborted) {
        timer = window.setTimeout(() => void ask(), more ? 200 : 2000);
      }
    };
    set(undefined);
    void ask();
    return () => {
      stop.abort();
      window.clearTimeout(timer);
    };
  }, inputs);
  return { lines, error };
}

interface Page {
  lines: { worker: string; stream: string; text: string }[];
  cursor: string;
  more: boolean;
  unreachable: string[];
}

const jobTail = 200_000; // bytes of each file

export function JobLogs({ id }: { id: string }) {
  const [stream, choose] = useRemembered("stream " + id, "");
  const [missing, miss] = useState<string[]>([]);
  const { lines, error } = useLines(50_000, (add, stop) => {
    let [cursor, n] = ["", 0];
    return async () => {
      const page = await send<Page>("GET", `/jobs/${id}/logs?tail=${jobTail}&cursor=${cursor}${stream && "&stream=" + stream}`, undefined, stop);
      cursor = page.cursor;
      add(page.lines.map((l) => lineOf(++n, String(n), l.text, `${l.worker} ${l.stream.slice(3)}`)));
      miss(page.unreachable);
      return page.more;
    };
  }, [id, stream]);
  return (
    <>
      <Problem of={error} />
      {missing.length > 0 && <div class="notice">Output is missing from unreachable TaskManagers: {missing.join(", ")}</div>}
      <Viewer lines={lines} log>
        <select aria-label="Stream" value={stream} onChange={(e) => choose(e.currentTarget.value)}>
          <option value="">Logs and stdout</option>
          <option value="stderr">Logs</option>
          <option value="stdout">Stdout</option>
        </select>
        <button onClick={() => save(`job-${id}.log`, (lines ?? []).map((l) => `${l.from} | ${l.text}\n`).join(""))}>Download</button>
      </Viewer>
      <p class="soft">This is the end of each worker's output. <code>flink-go logs {id.slice(0, 8)}</code> prints all.</p>
    </>
  );
}

interface LogFiles {
  logs: { name: string; size: number; mtime: number }[];
}

// Files lists a daemon's files, and those of its workers under the names of their jobs.
function Files({ all }: { all: LogFiles["logs"] }) {
  const jobOf = (name: string) => /worker-([0-9a-f]{32})-/.exec(name)?.[1] ?? "";
  const ids = [...new Set(all.map((l) => jobOf(l.name)))].filter(Boolean);
  const jobs = usePoll<{ jobs: JobLine[] }>(ids.length > 0 ? "/jobs/overview" : null, 10000).value?.jobs;
  const title = (id: string) => {
    const job = jobs?.find((j) => j.jid === id);
    return job ? `${cut(job.name, 60)} (${job.state})` : "Job " + id.slice(0, 8);
  };
  const options = (id: string) => all.filter((l) => jobOf(l.name) === id).map((l) => (
    <option key={l.name} value={l.name}>{l.name} ({bytes(l.size)}, written {time(l.mtime)})</option>
  ));
  return <>{options("")}{ids.map((id) => <optgroup key={id} label={title(id)}>{options(id)}</optgroup>)}</>;
}

const tails = [4 << 20, 64 << 20]; // bytes that are read of a large file: at first, and when the reader wants more

// Logs follows one file of a daemon's log directory, by default its own log.
export function Logs({ at, file }: { at: string; file?: string }) {
  const seen = usePoll<LogFiles>(at + "/logs", 5000);
  const path = file ? `${at}/logs/${encodeURIComponent(file)}` : at + "/log";
  const [extended, extend] = useState(""); // the path of which the reader wants more
  const [skipped, skip] = useState(0);
  const tail = tails[Number(extended === path)]!;
  const { lines, error } = useLines(tail / 64, (add, stop) => {
    let decoder = new TextDecoder();
    let next = 0; // the byte to go on from
    let [id, n, sign, rest] = [0, 0, "", ""]; // of the last complete line, and what has come after it
    let torn = false; // the next byte may be within a line
    skip(0);
    return async () => {
      const { logs } = await send<LogFiles>("GET", at + (file ? "/logs" : "/logs?only=own"), undefined, stop);
      const size = logs.find((l) => !file || l.name === file)?.size; // an older TaskManager does not say which is its own
      const begin = (offset: number, why: string) => {
        id += rest ? 2 : 1;
        if (next > 0) {
          add([lineOf(id, "", `--- ${why} ---`)]);
        }
        [next, n, sign, rest, torn, decoder] = [offset, 0, offset ? "+" : "", "", offset > 0, new TextDecoder()];
        skip(offset);
      };
      if (size === undefined ? next > 0 && (await read(path, next - 1, stop)).byteLength === 0 : size < next) {
        begin(0, "the file was rotated"); // a process that starts, or has written enough, begins a new one
      }
      if (size !== undefined && size - next > tail) {
        begin(size - tail, `${bytes(size - tail - next)} are left out`);
      }
      const more = size === next ? new ArrayBuffer(0) : await read(path, next, stop);
      next += more.byteLength;
      const texts = more.byteLength ? (rest + decoder.decode(more, { stream: true })).split("\n") : [];
      if (torn && texts.length > 1) {
        texts.shift();
        torn = false;
      }
      rest = texts.pop() ?? rest;
      add(texts.map((text) => lineOf(++id, sign + ++n, text)).concat(rest && more.byteLength ? lineOf(id + 1, sign + (n + 1), rest) : []));
      return false;
    };
  }, [path, tail]);
  const dropped = lines?.length === tail / 64;
  return (
    <>
      <Problem of={seen.error ?? error} />
      <Viewer lines={lines} log>
        <select aria-label="File" value={file ?? ""} onChange={(e) => (location.hash = `${at}/logs/${encodeURIComponent(e.currentTarget.value)}`)}>
          <option value="">The log of this daemon</option>
          <Files all={seen.value?.logs ?? []} />
        </select>
        <a class="button" href={address(path)} download={file ?? "daemon.log"}>Download</a>
      </Viewer>
      {(skipped > 0 || dropped) && (
        <p class="row soft">
          Only the end of the file is shown and searched.{skipped > 0 && ` Line numbers with a + count from ${bytes(skipped)} into it.`}
          {extended !== path && <button onClick={() => extend(path)}>Read up to {bytes(tails[1]!)}</button>}
        </p>
      )}
    </>
  );
}

// grouped lists each stack of a process once, with the number of goroutines that are at it, the most frequent first.
function grouped(blocks: string[]): string[] {
  const processes = [{ title: [] as string[], stacks: new Map<string, number>() }];
  for (const block of blocks) {
    const [, state, stack] = /^goroutine \d+ [^[]*\[([^\],]*).*\n([^]*)/.exec(block) ?? [];
    if (stack === undefined) {
      processes.push({ title: [block], stacks: new Map() });
      continue;
    }
    const key = `[${state}]:\n` + stack.replace(/\([^()]*\)$| \+0x\w+$| in goroutine \d+$/gm, "");
    const { stacks } = processes.at(-1)!;
    stacks.set(key, (stacks.get(key) ?? 0) + 1);
  }
  return processes.flatMap((p) => [...p.title, ...[...p.stacks].sort((a, b) => b[1] - a[1]).map(([stack, n]) => `${n} × goroutine ${stack}`)]);
}

export function Threads({ at }: { at: string }) {
  const [blocks, set] = useState<string[]>();
  const [error, fail] = useState<Error>();
  const [turn, again] = useState(0);
  const [grouping, group] = useState(true);
  useEffect(() => {
    send<{ threadInfos: { stringifiedThreadInfo: string }[] }>("GET", at + "/thread-dump").then((d) => (set(d.threadInfos.map((t) => t.stringifiedThreadInfo)), fail(undefined)), fail);
  }, [at, turn]);
  const lines = useMemo(() => blocks && (grouping ? grouped(blocks) : blocks).join("\n").split("\n").map((text, i) => lineOf(i, String(i + 1), text)), [blocks, grouping]);
  return (
    <>
      <Problem of={error} />
      <Viewer lines={lines}>
        <button onClick={() => again(turn + 1)}>Refresh</button>
        <button disabled={!blocks} onClick={() => save("goroutines.txt", blocks!.join("\n"))}>Download</button>
        <label class="consent"><input type="checkbox" checked={grouping} onChange={(e) => group(e.currentTarget.checked)} />Group equal stacks</label>
      </Viewer>
    </>
  );
}
