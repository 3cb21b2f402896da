// What the SQL page knows of the SQL gateway.
import { address, isOutage, Refused, send } from "./api";

export interface Checked {
  marks: { position: number; severity: "error" | "warning"; message: string }[];
  keywords: string[];
  functions: string[];
  tables: { name: string; columns: { name: string; type: string }[] }[];
}

export interface Column {
  name: string;
  logicalType: { type: string };
}

export type Row = (string | null)[];

interface Page {
  resultType: "NOT_READY" | "PAYLOAD" | "EOS";
  isQueryResult?: boolean;
  jobID?: string;
  waiting?: string;
  warnings?: string[];
  results?: { columns: Column[]; data: { kind: string; fields: Row }[] };
}

export interface Result {
  columns: Column[];
  rows: Row[];
  query: boolean;
  job?: string;
  notes: string[]; // warnings, and what its job waits for
}

// maxRows bounds what the page holds. A query with more is stopped.
export const maxRows = 50_000;

// Rows are those that a changelog leaves. An updated row keeps its place.
class Rows {
  private readonly rows = new Map<number, Row>();
  private readonly places = new Map<string, number[]>();
  private retracted?: number;
  private added = 0;

  apply(kind: string, row: Row) {
    const key = JSON.stringify(row);
    const places = this.places.get(key) ?? [];
    if (kind === "INSERT" || kind === "UPDATE_AFTER") {
      places.push(this.retracted ?? this.added++);
      this.rows.set(places.at(-1)!, row);
      this.retracted = undefined;
    } else if (places.length > 0) {
      this.rows.delete(this.retracted ?? -1);
      this.retracted = places.pop();
    }
    if (places.length > 0) {
      this.places.set(key, places);
    } else {
      this.places.delete(key);
    }
  }

  current(): Row[] {
    return [...this.rows].filter(([place]) => place !== this.retracted).map(([, row]) => row);
  }
}

const pause = (milliseconds: number) => new Promise((over) => window.setTimeout(over, milliseconds));

const retryDelay = 1000; // milliseconds
const retryTime = 60_000;
const sessionLife = 600_000; // the default of sql-gateway.session.idle-timeout

// closeSession cancels a session's query. It tries again during an outage, because the query holds slots.
async function closeSession(session: string) {
  for (const end = Date.now() + sessionLife; Date.now() < end; await pause(retryDelay)) {
    const answer = await fetch(address(session), { method: "DELETE", keepalive: true }).catch(() => undefined);
    if (answer && !isOutage(new Refused(answer.status, ""))) {
      return;
    }
  }
}

interface Progress {
  show(result: Result): void;
  retrying(note?: string): void; // without a note when that is over
  sending?(): void;
}

// outlast repeats a request that submits nothing while an outage lasts. fate says what giving up leaves behind.
async function outlast<T>(request: () => Promise<T>, signal: AbortSignal, on: Progress, fate: string): Promise<T> {
  let end: number | undefined;
  try {
    for (;;) {
      signal.throwIfAborted();
      try {
        return await request();
      } catch (error) {
        const { message } = error as Error;
        if (end && error instanceof Refused && error.status === 404) { // sessions end with their leader
          throw new Error(`${message} ${fate}`);
        }
        if (signal.aborted || !isOutage(error)) {
          throw error;
        }
        end ??= Date.now() + retryTime;
        if (Date.now() >= end) {
          throw new Error(`${message} Gave up after ${retryTime / 1000} s. ${fate}`);
        }
        on.retrying(`${message} Trying again for ${Math.ceil((end - Date.now()) / 1000)} s …`);
        await pause(retryDelay);
      }
    }
  } finally {
    if (end) {
      on.retrying();
    }
  }
}

const mayRun = "The statement may have started a job that still runs: look at the overview before you run it again.";
const queryRuns = "The query's job may still run, until the cluster is reached again or closes the idle session.";

// execute runs the statement at a position of a script, in a session of its own, and reports whether its result is complete.
export async function execute(
  statement: { statement: string; position: number; explain: boolean },
  signal: AbortSignal,
  on: Progress,
): Promise<boolean> {
  const noJob = "No job was started.";
  const unknown = statement.explain ? noJob : mayRun;
  const open = () => send<{ sessionHandle: string }>("POST", "/sessions", {});
  const session = "/sessions/" + (await outlast(open, signal, on, noJob)).sessionHandle;
  const close = () => void closeSession(session);
  window.addEventListener("pagehide", close);
  try {
    signal.throwIfAborted();
    on.sending?.();
    const sent = send<{ operationHandle: string }>("POST", session + "/statements", statement, signal);
    const { operationHandle } = await sent.catch((error: Error) => {
      throw isOutage(error) ? new Error(`${error.message} ${unknown}`) : error;
    });
    const all = new Rows();
    let waiting: string | undefined;
    let result: Result | undefined;
    for (let token = 0; ; ) {
      const path = `${session}/operations/${operationHandle}/result/${token}?rowFormat=PLAIN_TEXT`;
      const fate = result?.query && result.job ? queryRuns : unknown;
      // The gateway repeats its latest page, so no row is lost or doubled.
      const page = await outlast(() => send<Page>("GET", path, undefined, signal), signal, on, fate);
      if (page.results) {
        token++;
        page.results.data.forEach((change) => all.apply(change.kind, change.fields));
        const rows = all.current();
        waiting = rows.length > 0 || page.resultType === "EOS" ? undefined : (page.waiting ?? waiting);
        const notes = page.isQueryResult || page.jobID ? [...(page.warnings ?? []), ...(waiting ? [waiting] : [])] : [];
        result = { columns: page.results.columns, rows, query: page.isQueryResult ?? false, job: page.jobID, notes };
        on.show(result);
        if (page.resultType === "EOS" || rows.length > maxRows) {
          return page.resultType === "EOS";
        }
      }
      if (!page.results || (page.jobID && page.results.data.length < 1000)) {
        await pause(100);
      }
    }
  } finally {
    window.removeEventListener("pagehide", close);
    close();
  }
}
