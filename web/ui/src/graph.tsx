// The graph of a job, which shows load, skew and the vertex that is to blame, and the plan of one that is not submitted.
import type { Explanation, Job, Mark, PlanNode, SubtaskLoad, Vertex } from "./api";
import { Drawing, spoken, type Way } from "./drawing";
import { count, cut, known, percent, plain, watermark } from "./format";
import type { Headline } from "./headline";
import { heat, LoadLegend } from "./parts";

const width = 216;
const height = 108;
const held = 0.1; // the share of time from which a vertex counts as backpressured

// late are the vertices for which others wait, because their event time is more than a second behind.
// Backpressure delays watermarks everywhere, so then none is named.
const late = (all: Mark[]) =>
  new Set(all.some((m) => m.backpressured >= held) ? [] : all.flatMap(({ "waits-for": w }) => (w && Number(w.first) - Number(w.watermark) > 1000 ? [w.id] : [])));

// skew is how many times the records of the others the subtask with the most gets, or 0 if there are too few to tell.
// A source has none: no key chooses its subtasks, and under backpressure they read in turns.
export function skew(job: Job, of?: Mark): number {
  const all = job.plan.nodes.find((n) => n.id === of?.id)?.inputs?.length ? of?.subtasks ?? [] : [];
  const rates = all.map((s) => s["records-in"]);
  const most = Math.max(...rates);
  const factor = most / Math.max((rates.reduce((a, b) => a + b, 0) - most) / (rates.length - 1), 1);
  return all.length > 1 && most >= 10 ? factor : 0;
}

// times gives no figure for a skew at which the other subtasks get next to nothing.
export const times = (skew: number, digits: number) => (skew > 100 ? "> 100" : skew.toFixed(digits)) + "×";

// These causes of slowness are at a vertex that does not limit the job's rate.
const symptoms = ["growing-lag", "checkpoint-io", "small-buffers"];

const ruler = document.createElement("canvas").getContext("2d")!;
ruler.font = "600 13px system-ui, sans-serif"; // that of text.name in style.css

// fit cuts a title to the room before the parallelism.
function fit(title: string): string {
  let most = 30; // characters
  while (ruler.measureText(cut(title, most)).width > width - 52) {
    most--;
  }
  return cut(title, most);
}

// nameLines puts the name of a vertex on two lines: its first operator, and what follows.
function nameLines(text: string, headline?: Headline): { title: string; steps: string } {
  const [first = "", ...rest] = text.split(" -> ");
  const most = 19; // characters
  const space = first.lastIndexOf(" ", most);
  const end = first.length <= most || space < most / 2 ? most : space;
  const [title, steps] = headline?.steps ? [headline.title, headline.steps] : [first.slice(0, end), [first.slice(end), ...rest].join(" → ")];
  return { title: fit(title), steps: cut(steps.trim(), 32) };
}

function Name({ title, steps }: { title: string; steps?: string }) {
  return (
    <svg width={width - 8} height={44}>
      <text class="name" x={12} y={23}>{title}</text>
      <text class="soft" x={12} y={39}>{steps}</text>
    </svg>
  );
}

// Plan draws the graph of a job that has not been submitted.
export function Plan({ nodes }: { nodes: PlanNode[] }) {
  return (
    <Drawing
      label="Plan"
      nodes={nodes.map((n) => ({ id: n.id, width, height: 70 }))}
      ways={nodes.flatMap((n) => (n.inputs ?? []).map((i) => ({ from: i.id, to: n.id, above: i.ship_strategy, below: i.exchange === "blocking" ? "blocking" : "" })))}
      node={(id) => {
        const n = nodes.find((x) => x.id === id)!;
        return (
          <g class="node">
            <title>{plain(n.description)}</title>
            <rect class="frame" width={width} height={70} rx={10} />
            <Name {...nameLines(plain(n.description).replace(/\n[\s:]*[+:]- /g, " -> "))} />
            <text class="soft" x={12} y={58}>parallelism {n.parallelism}</text>
          </g>
        );
      }}
    />
  );
}

// Columns has one for the load of each subtask; of many, one for the busiest of some neighbors.
function Columns({ of }: { of: SubtaskLoad[] }) {
  const each = Math.ceil(of.length / 12);
  const shown = Array.from({ length: Math.ceil(of.length / each) }, (_, i) => of.slice(i * each, (i + 1) * each).reduce((a, b) => (b.busy > a.busy ? b : a)));
  const [pitch, tall] = [Math.min(54 / shown.length, 13), 36];
  return (
    <g transform={`translate(${width - 10 - pitch * shown.length} 46)`}>
      {shown.map((s, i) => {
        const [busy, back] = [tall * Math.min(s.busy, 1), tall * Math.max(Math.min(s.backpressured, 1 - s.busy), 0)];
        const part = (kind: string, y: number, h: number) => <rect class={kind} x={i * pitch} y={y} width={pitch * 0.8} height={h} />;
        return (
          <g key={i}>
            <title>{`subtask ${s.subtask}: busy ${percent(s.busy)}, backpressured ${percent(s.backpressured)}, ${count(s["records-in"])}/s`}</title>
            {part("fill-idle", 0, tall)}
            {part("fill-back", tall - busy - back, back)}
            {part("fill-busy", tall - busy, busy)}
          </g>
        );
      })}
    </g>
  );
}

// Lines are the texts in the box of a vertex, in the order in which they are drawn.
interface Lines {
  title: string;
  steps?: string;
  parallelism?: string;
  load: string;
  back?: string;
  foot?: string;
}

// linesOf gives a vertex that is seen from far only its name and the greater part of its load.
function linesOf(v: Vertex, timed: boolean, far: boolean, mark?: Mark, headline?: Headline): Lines {
  if (far) {
    const title = cut(headline?.title ?? v.name.split(" -> ")[0]!.replace(/^(Source|Sink): /, ""), 14);
    return { title, load: mark ? percent(Math.max(mark.busy, mark.backpressured)) : v.status };
  }
  const time = mark && timed ? `watermark ${watermark(Number(mark.watermark)).replace(/\.\d+$/, "")}` : undefined;
  return {
    ...nameLines(v.name, headline),
    parallelism: `×${v.parallelism}`,
    load: mark ? `busy ${percent(mark.busy)}` : v.status,
    back: mark && `backpressured ${percent(mark.backpressured)}`,
    foot: mark && v.status !== "RUNNING" ? v.status : time,
  };
}

// Box is the inside of a vertex. From far it is in large print.
function Box({ vertex: v, mark, lines, far }: { vertex: Vertex; mark?: Mark; lines: Lines; far: boolean }) {
  const colored = (line?: string) => (line === v.status ? <tspan class={"state " + line}>{line}</tspan> : line);
  const subtasks = mark?.subtasks ?? [];
  const pressed = mark && mark.backpressured > Math.max(mark.busy, held);
  if (far) {
    return (
      <svg class="large" width={width - 8} height={height}>
        <text class="name" x={12} y={42}>{lines.title}</text>
        <text x={12} y={80}>{colored(lines.load)}</text>
        {subtasks.length > 1 && <Columns of={subtasks} />}
      </svg>
    );
  }
  return (
    <>
      <Name title={lines.title} steps={lines.steps} />
      <text class="soft" x={width - 12} y={23} text-anchor="end">
        <title>parallelism {v.parallelism}</title>
        {lines.parallelism}
      </text>
      <text class={pressed ? "soft" : "figure"} x={12} y={63}>{colored(lines.load)}</text>
      <text class={pressed ? "figure" : "soft"} x={12} y={80}>{lines.back}</text>
      {subtasks.length > 0 && <Columns of={subtasks} />}
      <text class="soft" x={12} y={97}>{colored(lines.foot)}</text>
    </>
  );
}

// Flag is a remark on the upper edge of a vertex.
function Flag({ text, bad, far }: { text: string; bad: boolean; far: boolean }) {
  const shown = cut(text, far ? 22 : 30);
  const [wide, tall] = far ? [shown.length * 10.5 + 20, 28] : [shown.length * 6.6 + 16, 18];
  return text === "" ? null : (
    <g class={bad ? "flag bad" : "flag"} transform={`translate(10 ${-tall / 2})`}>
      <rect width={wide} height={tall} rx={tall / 2} />
      <text x={wide / 2} y={tall * 0.72} text-anchor="middle">{shown}</text>
    </g>
  );
}

export function Graph(p: { job: Job; headed: Map<string, Headline>; marks: Map<string, Mark>; causes: Explanation[]; selected?: string }) {
  const { job, headed, marks, causes, selected } = p;
  const vertices = new Map(job.vertices.map((v) => [v.id, v]));
  const nodes = new Map(job.plan.nodes.map((n) => [n.id, n]));
  const name = (id: string) => vertices.get(id)?.name ?? id;
  const last = late([...marks.values()]);
  const timed = [...marks.values()].some((m) => known(Number(m.watermark)));
  const edges = job.plan.nodes.flatMap((n) => n.inputs ?? []);
  // A vertex counts what passes all of its edges together: that of one is known if it has no other at one of its ends.
  const passes = (from: string, to: string) => {
    if (nodes.get(to)?.inputs?.length === 1) {
      return marks.get(to)?.["records-in"];
    }
    return edges.filter((e) => e.id === from).length === 1 ? marks.get(from)?.["records-out"] : undefined;
  };
  // Backpressure comes along the ways to vertices that are busy or backpressured themselves.
  const pressed = (from?: Mark, to?: Mark) => from && to && from.backpressured >= held && to.busy + to.backpressured >= 0.6;
  const ways = job.plan.nodes.flatMap((n) =>
    (n.inputs ?? []).map((i): Way => {
      const rate = passes(i.id, n.id);
      return {
        from: i.id, to: n.id, above: i.ship_strategy.toLowerCase(), below: i.exchange === "blocking" ? "blocking" : rate === undefined ? "" : count(rate) + "/s",
        kind: pressed(marks.get(i.id), marks.get(n.id)) ? "held" : undefined,
        look: { href: `#/jobs/${job.jid}/edges/${i.id}:${n.id}`, label: `Records from ${name(i.id)} to ${name(n.id)}`, title: "Sample the records" },
      };
    }),
  );
  const remarksOn = (id: string) => {
    const found = causes.find((c) => c.vertex === id && !["healthy", "idle", "starting"].includes(c.health));
    const symptom = !!found && symptoms.includes(found.cause);
    const cause = found?.health === "slow" && !symptom ? "bottleneck" : found?.cause.replaceAll("-", " ");
    const blame = vertices.get(id)?.status === "FAILED" ? "failed" : cause;
    const skewed = skew(job, marks.get(id));
    const all = [blame ?? (last.has(id) && "holds watermark"), skewed >= 2 && `skew ${times(skewed, 0)}`];
    return { text: all.filter(Boolean).join(" · "), bad: !!blame && !symptom };
  };
  return (
    <Drawing
      label="Job graph"
      gap={76}
      selected={selected}
      nodes={job.plan.nodes.map((n) => ({ id: n.id, width, height }))}
      ways={ways}
      legend={marks.size > 0 && <LoadLegend note="A column for each subtask" />}
      over={(id, far) => <Flag {...remarksOn(id)} far={far} />}
      node={(id, far) => {
        const [v, mark, { text, bad }] = [vertices.get(id), marks.get(id), remarksOn(id)];
        const load = mark && `busy ${percent(mark.busy)}, backpressured ${percent(mark.backpressured)}`;
        const about = [name(id), v?.status, load, text].filter(Boolean).join(", ");
        const lines = v && linesOf(v, timed, far, mark, headed.get(id));
        const shown: (string | undefined)[] = Object.values(lines ?? {});
        const label = spoken(name(id), [...shown, !shown.includes(v?.status) && v?.status, far && load, text]);
        return (
          <a class="node" href={`#/jobs/${job.jid}/vertices/${id}`} aria-current={selected === id ? "true" : undefined} aria-label={label}>
            <title>{about}</title>
            <rect class={bad ? "frame failed" : "frame"} style={{ fill: mark && heat(mark, far ? 50 : 22) }} width={width} height={height} rx={10} />
            {v && lines && <Box vertex={v} mark={mark} lines={lines} far={far} />}
          </a>
        );
      }}
    />
  );
}
