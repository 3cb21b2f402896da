// Where the nodes and ways of a graph go: from left to right, from top to bottom, or in rows that wind down the page.
import dagre from "@dagrejs/dagre";

export interface Point {
  x: number;
  y: number;
}

interface Size {
  width: number;
  height: number;
}

export interface Sized extends Size {
  id: string;
}

export interface Layout extends Size {
  nodes: Map<string, Point>; // their centers
  ways: { points: Point[]; words: Point }[];
  down?: boolean;
  appeal: number; // a layout with less is chosen only if it shows the graph that much larger
}

type Ends = { from: string; to: string };

const largest = 1.1; // scale

// ranked gives all nodes the same room, so that the ranks are evenly spaced, with half a gap at each end.
function ranked(nodes: Sized[], ways: Ends[], cell: Size, gap: number, down: boolean): Layout {
  const g = new dagre.graphlib.Graph({ multigraph: true });
  const ranksep = down ? Math.min(gap, 56) : gap;
  g.setGraph({ rankdir: down ? "TB" : "LR", nodesep: 28, ranksep, marginx: down ? 12 : gap / 2, marginy: 22 });
  const size = new Map(nodes.map((n) => [n.id, n]));
  nodes.forEach((n) => g.setNode(n.id, { ...cell }));
  // Where no crossing decides, dagre puts the branch that it was given last first.
  [...ways.entries()].reverse().forEach(([k, w]) => g.setEdge(w.from, w.to, {}, String(k)));
  dagre.layout(g);
  // dagre aims at the centers of nodes, so a steep way may pass behind a neighbor. From side to side it does not.
  const side = (id: string, sign: number, beyond: number): Point => {
    const [{ x, y }, { width, height }] = [g.node(id), size.get(id)!];
    return down ? { x, y: y + sign * (height / 2 + beyond) } : { x: x + sign * (width / 2 + beyond), y };
  };
  const routes = ways.map((w, k) => {
    const placed = g.edge({ v: w.from, w: w.to, name: String(k) }).points.slice(1, -1);
    const backward = down ? g.node(w.from).y >= g.node(w.to).y : g.node(w.from).x >= g.node(w.to).x;
    const sign = backward ? -1 : 1;
    const points = [side(w.from, sign, 0), side(w.from, sign, 14), ...placed, side(w.to, -sign, 20), side(w.to, -sign, 0)];
    return { points, words: placed[Math.floor(placed.length / 2)]! };
  });
  const { width = 1, height = 1 } = nodes.length ? g.graph() : {};
  return { width, height, down, appeal: down ? 0.85 : 1, ways: routes, nodes: new Map(nodes.map((n) => [n.id, g.node(n.id)])) };
}

// folded cuts a layout into rows of a length, every other of which runs from right to left.
function folded(flat: Layout, length: number): Layout {
  const margin = 30;
  const row = (p: Point) => Math.floor((p.x + 1) / length);
  const place = (p: Point, r = row(p)): Point => ({
    x: margin + (r % 2 ? (r + 1) * length - p.x : p.x - r * length),
    y: p.y + r * flat.height,
  });
  const turned = (points: Point[]) =>
    points.flatMap((p, i) => {
      const before = points[i - 1] ?? p;
      const turn = Math.max(row(p), row(before)) * length;
      return row(before) === row(p) ? [place(p)] : [place({ x: turn, y: before.y }, row(before)), place({ x: turn, y: p.y }, row(p)), place(p)];
    });
  return {
    width: length + 2 * margin,
    height: Math.ceil((flat.width - 1) / length) * flat.height,
    appeal: 0.7,
    nodes: new Map([...flat.nodes].map(([id, p]) => [id, place(p)])),
    ways: flat.ways.map((w) => ({ points: turned(w.points), words: place(w.words) })),
  };
}

// arrangements are the layouts from which the best one for a place is chosen.
export function arrangements(nodes: Sized[], ways: Ends[], gap: number): Layout[] {
  const cell = { width: Math.max(1, ...nodes.map((n) => n.width)), height: Math.max(1, ...nodes.map((n) => n.height)) };
  const flat = ranked(nodes, ways, cell, gap, false);
  const pitch = cell.width + gap;
  const columns = [2, 3, 4, 5, 6, 7, 8, 10, 12, 16].filter((n) => (n + 1) * pitch < flat.width);
  return [flat, ranked(nodes, ways, cell, gap, true), ...columns.map((n) => folded(flat, n * pitch))];
}

// best returns the layout that shows the whole graph best in a room, and the scale at which it fits.
export function best(all: Layout[], room: Size): { layout: Layout; fit: number } {
  const fit = (l: Layout) => Math.max(Math.min(room.width / l.width, room.height / l.height, largest), 0.01);
  const worth = (l: Layout) => Math.min(fit(l), 1) * l.appeal;
  const layout = all.reduce((a, b) => (worth(b) > worth(a) ? b : a));
  return { layout, fit: fit(layout) };
}
