// Graphs as drawings: layout by dagre, everything else SVG. Every node is a link, so the keyboard reaches it.
import dagre from "@dagrejs/dagre";
import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef } from "preact/hooks";
import type { Job, Mark, PlanNode } from "./api";
import { count, cut, known, percent, plain, watermark } from "./format";
import { headlines, type Headline } from "./headline";

// A Way leads from one node to another, with words above and below it.
export interface Way {
  from: string;
  to: string;
  above: string;
  below: string;
  broken?: boolean;
  look?: { href: string; label: string; title: string };
}

// Drawing places nodes from left to right and draws the ways between them; node draws what is in a place, from its upper left corner.
// gap is the room for the words on the ways, and the selected node is scrolled into view.
export function Drawing({ label, nodes, ways, node, gap = 90, selected }: { label: string; nodes: { id: string; width: number; height: number }[]; ways: Way[]; node: (id: string) => ComponentChildren; gap?: number; selected?: string }) {
  const self = useRef<HTMLDivElement>(null);
  useEffect(() => void self.current?.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "nearest" }), [selected]);
  const shape = JSON.stringify([nodes, ways.map((w) => [w.from, w.to])]);
  const layout = useMemo(() => {
    const g = new dagre.graphlib.Graph({ multigraph: true });
    g.setGraph({ rankdir: "LR", nodesep: 30, ranksep: gap, marginx: 12, marginy: 12 });
    g.setDefaultEdgeLabel(() => ({}));
    for (const n of nodes) {
      g.setNode(n.id, { width: n.width, height: n.height });
    }
    ways.forEach((w, k) => g.setEdge(w.from, w.to, {}, String(k)));
    dagre.layout(g);
    return g;
  }, [shape]);
  const { width = 1, height = 1 } = layout.graph();
  // As large as there is room for, but never too small to read: then one scrolls.
  const fit = `max(${0.8 * width}px, min(100%, ${1.15 * width}px, ${(60 * width) / height}vh))`;
  return (
    <div class="scroll card drawing" tabIndex={0} ref={self}>
      <svg class="graph" role="group" aria-label={label} viewBox={`0 0 ${width} ${height}`} style={{ width: fit }}>
        <defs>
          <marker id="arrow" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="8" markerHeight="8" orient="auto">
            <path class="arrow" d="M0 0 8 4 0 8z" />
          </marker>
        </defs>
        {ways.map((w, k) => {
          const placed = layout.edge({ v: w.from, w: w.to, name: String(k) }).points as { x: number; y: number }[];
          // The layout aims at the centers of nodes, so a steep way may pass behind a neighbor. From side to side it does not.
          const [from, to] = [layout.node(w.from), layout.node(w.to)];
          const points = from.x < to.x ? [{ x: from.x + from.width / 2, y: from.y }, ...placed.slice(1, -1), { x: to.x - to.width / 2, y: to.y }] : placed;
          const middle = points[Math.floor(points.length / 2)]!;
          const line = points.map((p, i) => (i ? "L" : "M") + p.x + " " + p.y).join("");
          const drawn = (
            <>
              {w.look && <title>{w.look.title}</title>}
              {w.look && <path class="near" d={line} />}
              <path class={w.broken ? "edge broken" : "edge"} d={line} marker-end="url(#arrow)" />
              <text class="soft" x={middle.x} y={middle.y - 14} text-anchor="middle">
                {w.above}
              </text>
              <text class="soft" x={middle.x} y={middle.y + 14} text-anchor="middle">
                {w.below}
              </text>
            </>
          );
          return w.look ? (
            <a key={k} class="way" href={w.look.href} aria-label={w.look.label}>
              {drawn}
            </a>
          ) : (
            <g key={k}>{drawn}</g>
          );
        })}
        {nodes.map((n) => {
          const at = layout.node(n.id);
          return (
            <g key={n.id} transform={`translate(${at.x - n.width / 2} ${at.y - n.height / 2})`}>
              {node(n.id)}
            </g>
          );
        })}
      </svg>
    </div>
  );
}

const width = 250;
const height = 128;

// late are the vertices for which others wait, because their event time is more than a second behind.
const late = (marks: Map<string, Mark>) =>
  new Set([...marks.values()].flatMap(({ "waits-for": w }) => (w && Number(w.first) - Number(w.watermark) > 1000 ? [w.id] : [])));

// Name writes the name of a vertex on at most two lines.
function Name({ text, headline }: { text: string; headline?: Headline }) {
  const most = 30; // characters
  if (headline?.steps) {
    return (
      <svg width={width - 6} height={44}>
        <text x={10} y={21} font-weight="600">{cut(headline.title, most)}</text>
        <text x={10} y={37}>{cut(headline.steps, most + 7)}</text>
      </svg>
    );
  }
  const space = text.lastIndexOf(" ", most);
  const end = text.length <= most || space < most / 2 ? most : space;
  const rest = text.slice(end).trim();
  return (
    <svg width={width - 6} height={44} font-weight="600">
      <text x={10} y={21}>{text.slice(0, end)}</text>
      <text x={10} y={37}>{cut(rest, most)}</text>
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
            <rect class="frame" width={width} height={70} rx={8} />
            <Name text={plain(n.description).replace(/\n[\s:]*[+:]- /g, " -> ")} />
            <text class="soft" x={10} y={58}>parallelism {n.parallelism}</text>
          </g>
        );
      }}
    />
  );
}

export function Graph({ job, marks, selected }: { job: Job; marks: Map<string, Mark>; selected?: string }) {
  const vertices = new Map(job.vertices.map((v) => [v.id, v]));
  const nodes = new Map(job.plan.nodes.map((n) => [n.id, n]));
  const name = (id: string) => vertices.get(id)?.name ?? id;
  const headed = headlines(job.plan.nodes);
  const last = late(marks);
  const timed = [...marks.values()].some((m) => known(Number(m.watermark)));
  const edges = job.plan.nodes.flatMap((n) => n.inputs ?? []);
  // A vertex counts what passes all of its edges together: that of one is known if it has no other at one of its ends.
  const passes = (from: string, to: string) => {
    if (nodes.get(to)?.inputs?.length === 1) {
      return marks.get(to)?.["records-in"];
    }
    return edges.filter((e) => e.id === from).length === 1 ? marks.get(from)?.["records-out"] : undefined;
  };
  const ways = job.plan.nodes.flatMap((n) =>
    (n.inputs ?? []).map((i): Way => {
      const rate = passes(i.id, n.id);
      return {
        from: i.id, to: n.id, above: i.ship_strategy, below: i.exchange === "blocking" ? "blocking" : rate === undefined ? "" : count(rate) + "/s",
        look: { href: `#/jobs/${job.jid}/edges/${i.id}:${n.id}`, label: `Records from ${name(i.id)} to ${name(n.id)}`, title: "Sample the records" },
      };
    }),
  );
  return (
    <Drawing
      label="Job graph"
      selected={selected}
      nodes={job.plan.nodes.map((n) => ({ id: n.id, width, height }))}
      ways={ways}
      node={(id) => {
        const v = vertices.get(id);
        const mark = marks.get(id);
        const text = name(id);
        const busy = mark?.busy ?? 0;
        const back = Math.min(mark?.backpressured ?? 0, 1 - busy);
        const several = (nodes.get(id)?.parallelism ?? 1) > 1;
        return (
          <a class="node" href={`#/jobs/${job.jid}/vertices/${id}`} aria-current={selected === id ? "true" : undefined} aria-label={`${text}, ${v?.status ?? ""}`}>
            <title>{text}</title>
            <rect class={v?.status === "FAILED" ? "frame failed" : "frame"} width={width} height={height} rx={8} />
            {mark && (
              <g transform={`translate(10 ${height - 18})`}>
                <rect class="fill-idle" width={width - 20} height={8} />
                <rect class="fill-busy" width={(width - 20) * busy} height={8} />
                <rect class="fill-back" x={(width - 20) * busy} width={(width - 20) * back} height={8} />
              </g>
            )}
            <Name text={text} headline={headed.get(id)} />
            <text class={v?.status === "FAILED" ? "failed" : "soft"} x={10} y={56}>
              {`${v?.status ?? ""} · parallelism ${nodes.get(id)?.parallelism}`}
            </text>
            <text class="soft" x={10} y={72}>
              {mark ? `busy ${percent(busy)} · backpressured ${percent(mark.backpressured)}${several ? " (max)" : ""}` : ""}
            </text>
            <text class="soft" x={10} y={88}>
              {mark && timed ? `watermark ${watermark(Number(mark.watermark))}` : ""}
            </text>
            <text class="late" x={10} y={103}>
              {last.has(id) ? "holds back the watermark" : ""}
            </text>
          </a>
        );
      }}
    />
  );
}
