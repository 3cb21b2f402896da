// What the vertices of a job are called on the pages. Their names list all operators, and stay as they are because
// metrics and the hash of the graph have them.
import type { Job, Operator, PlanNode } from "./api";
import { plain } from "./format";

// A Headline has the table or the operation that a vertex is there for, and what else it does.
export interface Headline {
  title: string;
  steps: string;
}

// These say little about a query, or are added by the planner.
const plumbing = /^(Scan|Table|Project|TimeAttributes|Decode|Encode|Exchange|Pack|Changes|Upserts|DropKeepAlives|Relay|SinkMaterializer|Refill|\w+Enforcer)( |$)/;

const operators = (n: PlanNode) => plain(n.description).split("\n").map((line) => line.replace(/^[\s:]*[+:]- /, ""));

// A step has a title for when it comes first, and a word for when it follows another.
function step(operator: string): { title: string; word: string; role?: string } {
  const source = /^Source: (?:Source )?(.+)$/.exec(operator)?.[1];
  const sink = /^Sink: (?:Sink )?(.+?)(?: \([\w-]+\))?$/.exec(operator)?.[1];
  if (source) {
    return { title: source, word: source, role: "source" };
  }
  return sink ? { title: sink, word: "into " + sink, role: "sink" } : { title: operator, word: operator.split(" ")[0]! };
}

function headline(chain: string[]): Headline {
  const [first = step(chain[0]!), ...rest] = chain.filter((operator) => !plumbing.test(operator)).map(step);
  return { title: first.title, steps: [...new Set([first.role, ...rest.map((s) => s.word)])].filter(Boolean).join(" · ") };
}

// labeled calls the operators of a Go job as its program does. The first keeps its name too, which logs use.
function labeled(chain: Operator[]): Headline {
  const [title, ...rest] = chain.map((o) => o.label ?? o.name);
  return { title: title!, steps: [chain[0]!.label ? chain[0]!.name : "", ...rest].join(" → ").trim() };
}

// headlines leaves out the vertices of a Go job whose names say all.
export function headlines(nodes: PlanNode[], known: Operator[]): Map<string, Headline> {
  if (nodes.some((n) => /^Source: (Source |Values(<|$))/.test(n.description))) {
    return new Map(nodes.map((n) => [n.id, headline(operators(n))]));
  }
  const ids = new Set(known.filter((o) => o.label).map((o) => o.vertex));
  return new Map([...ids].map((id) => [id, labeled(known.filter((o) => o.vertex === id))]));
}

// withHeadlines returns a job whose vertices are named by them.
export function withHeadlines(job: Job, all: Map<string, Headline>): Job {
  const name = (h?: Headline) => h && h.title + (h.steps && (h.steps.startsWith("→") ? " " + h.steps : ` (${h.steps})`));
  return { ...job, vertices: job.vertices.map((v) => ({ ...v, name: name(all.get(v.id)) ?? v.name })) };
}

// firstOperator names a vertex where its job's plan is not at hand.
export const firstOperator = (name: string) => name.replace(/^Source: (Source )?/, "").split(" -> ")[0]!;
