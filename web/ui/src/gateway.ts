// What the SQL page knows of the SQL gateway.
import { address, Refused, send } from "./api";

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

// closeSession cancels a session's query. It tries again while the connection is lost, because the query holds slots.
async function closeSession(session: string) {
  while (!(await fetch(address(session), { method: "DELETE", keepalive: true }).catch(() => undefined))) {
    await pause(retryDelay);
  }
}

// fetchPage outlasts a lost connection. The gateway repeats its latest page, so no row is lost or doubled.
async function fetchPage(path: string, signal: AbortSignal, lost: (error: Error) => void): Promise<Page> {
  for (;;) {
    try {
      return await send<Page>("GET", path, undefined, signal);
    } catch (error) {
      if (signal.aborted || error instanceof Refused) {
        throw error;
      }
      lost(error as Error);
      await pause(retryDelay);
    }
  }
}

// execute runs the statement at a position of a script, in a session of its own, and reports whether its result is complete.
export async function execute(
  statement: { statement: string; position: number; explain: boolean },
  signal: AbortSignal,
  show: (result: Result) => void,
): Promise<boolean> {
  const session = "/sessions/" + (await send<{ sessionHandle: string }>("POST", "/sessions", {})).sessionHandle;
  const close = () => void closeSession(session);
  window.addEventListener("pagehide", close);
  try {
    const { operationHandle } = await send<{ operationHandle: string }>("POST", session + "/statements", statement, signal);
    const all = new Rows();
    let waiting: string | undefined;
    let result: Result | undefined;
    const lost = (error: Error) => result && show({ ...result, notes: [error.message + " Trying again …"] });
    for (let token = 0; ; ) {
      const path = `${session}/operations/${operationHandle}/result/${token}?rowFormat=PLAIN_TEXT`;
      const page = await fetchPage(path, signal, lost);
      if (page.results) {
        token++;
        page.results.data.forEach((change) => all.apply(change.kind, change.fields));
        const rows = all.current();
        waiting = rows.length > 0 || page.resultType === "EOS" ? undefined : (page.waiting ?? waiting);
        const notes = page.isQueryResult || page.jobID ? [...(page.warnings ?? []), ...(waiting ? [waiting] : [])] : [];
        result = { columns: page.results.columns, rows, query: page.isQueryResult ?? false, job: page.jobID, notes };
        show(result);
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
