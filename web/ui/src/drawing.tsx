// Graphs as drawings that fit their place and can be zoomed. Every node is a link, so the keyboard reaches it.
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { arrangements, best, type Point, type Sized } from "./layout";

// A Way leads from one node to another, with words above and below it.
export interface Way {
  from: string;
  to: string;
  above: string;
  below: string;
  kind?: "broken" | "held";
  look?: { href: string; label: string; title: string };
}

interface Props {
  label: string;
  nodes: Sized[];
  ways: Way[];
  node: (id: string, far: boolean) => ComponentChildren; // draws from the upper left corner; far: small print is too small
  over?: (id: string, far: boolean) => ComponentChildren; // likewise, but above the ways
  gap?: number; // the room for the words on the ways
  selected?: string;
  legend?: ComponentChildren;
}

const legible = 0.68; // the least scale for small print
const step = 1.3;

// spoken is the accessible name of a link in a drawing. It has the link's lines as they are shown, because people who
// use speech input say what they see. A name that the first line does not show in full comes before them.
export const spoken = (name: string, lines: (string | false | undefined)[]) =>
  [lines[0] !== name && name, ...lines].filter(Boolean).join(", ");

// useRoom measures the width of an element, and the height that the window has left for it.
function useRoom(at: { current: HTMLElement | null }) {
  const [room, set] = useState({ width: 0, height: 0 });
  const measure = () => {
    const left = innerHeight - at.current!.getBoundingClientRect().top - scrollY - 64;
    const height = Math.max(left, 0.55 * innerHeight, 320);
    const width = at.current!.clientWidth;
    // A line of text that comes and goes above the drawing must not make it jump.
    set((was) => (was.width === width && Math.abs(was.height - height) < 30 ? was : { width, height }));
  };
  useLayoutEffect(measure);
  useEffect(() => {
    const watch = new ResizeObserver(() => at.current && measure());
    watch.observe(at.current!);
    return () => watch.disconnect();
  }, []);
  return room;
}

// rounded is the path through some points, with round corners.
function rounded(points: Point[]): string {
  const middle = (a: Point, b: Point) => `${(a.x + b.x) / 2} ${(a.y + b.y) / 2}`;
  const bends = points.slice(1, -1).map((p, i) => `L${middle(points[i]!, p)}Q${p.x} ${p.y} ${middle(p, points[i + 2]!)}`);
  return `M${points[0]!.x} ${points[0]!.y}${bends.join("")}L${points.at(-1)!.x} ${points.at(-1)!.y}`;
}

// Words keeps clear of its way: beside one that runs down, around a level one, and else on the outside of the bend.
function Words({ of, at, points, down }: { of: Way; at: Point; points: Point[]; down?: boolean }) {
  const bend = (axis: "x" | "y") => Math.sign(Math.round((points[0]![axis] + points.at(-1)![axis] - 2 * at[axis]) / 8));
  const left = bend("x") > 0;
  const [x, textAnchor] = down ? [at.x + (left ? -8 : 8), left ? "end" : "start"] : [at.x, "middle"];
  const rows = down ? [-7, 6] : [[15, 28], [-7, 15], of.below ? [-20, -7] : [-7, 0]][bend("y") + 1]!;
  return <>{[of.above, of.below].map((text, i) => <text key={i} class="words" style={{ textAnchor }} x={x} y={at.y + rows[i]!}>{text}</text>)}</>;
}

export function Drawing({ label, nodes, ways, node, over, gap = 90, selected, legend }: Props) {
  const frame = useRef<HTMLDivElement>(null);
  const view = useRef<HTMLDivElement>(null);
  const room = useRoom(frame);
  const shape = JSON.stringify([nodes, ways.map((w) => [w.from, w.to])]);
  const all = useMemo(() => arrangements(nodes, ways, gap), [shape]);
  const { layout, fit } = useMemo(() => best(all, room), [all, room]);
  const [zoom, setZoom] = useState(1);
  const scale = fit * zoom;
  const far = scale < legible;
  // The anchor is a point of the drawing, and where in the view it is to stay.
  const anchor = useRef<{ on: Point; at: Point }>(null);

  const zoomBy = (factor: number, pointer?: Point) => {
    const box = view.current!.getBoundingClientRect();
    const drawn = view.current!.firstElementChild!.getBoundingClientRect();
    const at = pointer ?? { x: box.left + box.width / 2, y: box.top + box.height / 2 };
    anchor.current = { on: { x: (at.x - drawn.left) / scale, y: (at.y - drawn.top) / scale }, at: { x: at.x - box.left, y: at.y - box.top } };
    setZoom(Math.min(Math.max(zoom * factor, 1), 2 / fit));
  };
  useLayoutEffect(() => {
    const a = anchor.current;
    view.current!.scrollTo(a ? a.on.x * scale - a.at.x : 0, a ? a.on.y * scale - a.at.y : 0);
  }, [zoom]);
  useEffect(() => {
    if (zoom > 1) {
      view.current!.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "nearest" });
    }
  }, [selected, layout]);

  const key = (e: KeyboardEvent) => {
    const factor = { "+": step, "=": step, "-": 1 / step, "0": 0 }[e.key];
    if (factor !== undefined && !e.ctrlKey && !e.metaKey) {
      zoomBy(factor);
    }
  };
  const wheel = (e: WheelEvent) => {
    if (e.ctrlKey || e.metaKey) { // also a pinch on a touchpad; the wheel alone scrolls
      e.preventDefault();
      zoomBy(Math.min(Math.max(Math.exp(-e.deltaY / 100), 1 / step), step), { x: e.clientX, y: e.clientY });
    }
  };
  const drag = (e: PointerEvent) => e.pointerType === "mouse" && e.buttons === 1 && view.current!.scrollBy(-e.movementX, -e.movementY);
  const placed = (draw: Props["node"]) =>
    nodes.map((n) => {
      const at = layout.nodes.get(n.id)!;
      return <g key={n.id} transform={`translate(${at.x - n.width / 2} ${at.y - n.height / 2})`}>{draw(n.id, far)}</g>;
    });
  const height = (zoom > 1 ? room.height : Math.ceil(layout.height * fit) + 2) + "px";
  return (
    <div class="card drawing" onKeyDown={key} ref={frame}>
      <div class={zoom > 1 ? "view zoomed" : "view"} style={{ height }} tabIndex={0} ref={view} onWheel={wheel} onPointerMove={drag}>
        <svg class={far ? "graph far" : "graph"} role="group" aria-label={label} viewBox={`0 0 ${layout.width} ${layout.height}`} width={Math.floor(layout.width * scale)}>
          <marker id="arrow" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="11" markerHeight="11" markerUnits="userSpaceOnUse" orient="auto">
            <path class="arrow" d="M0 0 8 4 0 8z" />
          </marker>
          {placed(node)}
          {ways.map((w, k) => {
            const { points, words } = layout.ways[k]!;
            const line = rounded(points);
            const drawn = (
              <>
                {w.look && <title>{w.look.title}</title>}
                {w.look && <path class="near" d={line} />}
                <path class={"edge " + (w.kind ?? "")} d={line} marker-end="url(#arrow)" />
                {!far && <Words of={w} at={words} points={points} down={layout.down} />}
              </>
            );
            if (!w.look) {
              return <g key={k}>{drawn}</g>;
            }
            const name = spoken(w.look.label, far ? [] : [w.above, w.below]);
            return <a key={k} class="way" href={w.look.href} aria-label={name}>{drawn}</a>;
          })}
          {over && <g pointer-events="none">{placed(over)}</g>}
        </svg>
      </div>
      <div class="foot">
        {legend}
        <div class="zoom" role="group" aria-label="Zoom">
          <button aria-label="Zoom out" title="Zoom out (−)" onClick={() => zoomBy(1 / step)}>−</button>
          <button aria-label="Zoom in" title="Zoom in (+, or Ctrl and the wheel)" onClick={() => zoomBy(step)}>+</button>
          <button title="Show all of it (0)" onClick={() => zoomBy(0)}>Fit</button>
        </div>
      </div>
    </div>
  );
}
