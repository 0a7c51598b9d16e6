/**
 * Computes the positions of the nodes and edges in an access path diagram, with the dagre library. Lengths
 * are CSS pixels.
 */
import { Graph, layout } from '@dagrejs/dagre';
import type { Diagram, DiagramNode } from '../api/lockholm.ts';

export const NODE_WIDTH = 136;
/**
 * The limits for scaling the diagram. If it would fit only below the minimum, its text would be too small, so
 * the path runs downwards instead.
 */
const MIN_SCALE = 0.72;
const MAX_SCALE = 1.1;

interface Edge {
  readonly from: string;
  readonly to: string;
  /**
   * `reached` leaves a step that the actor (the potential reader) can take, and `unreached` a step that it
   * cannot. `barrier` joins the actor to a path that it cannot enter.
   */
  readonly kind: 'reached' | 'unreached' | 'barrier';
}

interface Point {
  readonly x: number;
  readonly y: number;
}

export interface Placement {
  readonly width: number;
  readonly height: number;
  readonly scale: number;
  /** The top left corner of each node. */
  readonly corners: ReadonlyMap<string, Point>;
  readonly edges: readonly (Edge & { readonly path: string; readonly middle: Point })[];
}

function edgesOf({ Nodes }: Diagram): readonly Edge[] {
  const reached = new Set(Nodes.flatMap(({ Id, IsReached }) => (IsReached ? Id : [])));
  const edges = Nodes.flatMap(({ Id: to, Needs }) =>
    Needs.map((from): Edge => ({ from, to, kind: reached.has(from) ? 'reached' : 'unreached' })),
  );
  const [actor] = Nodes;
  const closed = Nodes.find(({ Kind, IsReached }: DiagramNode) => Kind !== 'party' && !IsReached);
  if (actor === undefined || closed === undefined || edges.some(({ from }) => from === actor.Id))
    return edges;
  return [{ from: actor.Id, to: closed.Id, kind: 'barrier' }, ...edges];
}

/** Lays the path out from left to right if that fits into the width `room`, and downwards otherwise. */
export function place(diagram: Diagram, heights: ReadonlyMap<string, number>, room: number): Placement {
  const across = placeInDirection(diagram, heights, room, 'LR');
  const chosen = across.scale >= MIN_SCALE ? across : placeInDirection(diagram, heights, room, 'TB');
  return { ...chosen, scale: Math.min(MAX_SCALE, chosen.scale) };
}

function placeInDirection(
  diagram: Diagram,
  heights: ReadonlyMap<string, number>,
  room: number,
  rankdir: 'LR' | 'TB',
): Placement {
  const edges = edgesOf(diagram);
  const ranksep = edges.some(({ kind }) => kind === 'barrier') ? 64 : 36;
  const graph = new Graph().setGraph({ rankdir, ranksep, nodesep: 26, edgesep: 16, marginx: 8, marginy: 16 });
  // Tenants choose these ids, and dagre uses names as keys of plain objects, so name the nodes by position
  // instead.
  const ids = diagram.Nodes.map(({ Id }) => Id);
  const nameOf = (id: string) => `node ${ids.indexOf(id)}`;
  for (const id of ids) graph.setNode(nameOf(id), { width: NODE_WIDTH, height: heights.get(id) ?? 0 });
  for (const { from, to } of edges) graph.setEdge(nameOf(from), nameOf(to), {});
  layout(graph);
  const { width = 0, height = 0 } = graph.graph();
  const isAcross = rankdir === 'LR';
  /** Returns the middle of the side at which edges leave (1) or enter (-1). */
  const port = (id: string, side: 1 | -1): Point => {
    const { x, y, height } = graph.node(nameOf(id));
    return isAcross ? { x: x + (side * NODE_WIDTH) / 2, y } : { x, y: y + (side * height) / 2 };
  };
  return {
    width,
    height,
    scale: room / width,
    corners: new Map(
      ids.map((id) => {
        const { x, y, height } = graph.node(nameOf(id));
        return [id, { x: x - NODE_WIDTH / 2, y: y - height / 2 }];
      }),
    ),
    edges: edges.map((edge) => {
      const start = port(edge.from, 1);
      const end = port(edge.to, -1);
      const route: readonly Point[] = graph.edge(nameOf(edge.from), nameOf(edge.to)).points;
      // An edge between adjacent nodes has one intermediate point. A longer edge follows its points around
      // other nodes.
      const between = route.length > 3 ? route.slice(1, -1) : [];
      const middle = { x: (start.x + end.x) / 2, y: (start.y + end.y) / 2 };
      return { ...edge, middle, path: curve([start, ...bypass(between, isAcross), end], isAcross) };
    }),
  };
}

/**
 * Straightens the route of an edge where it passes other nodes. The second point is beside the first of those
 * nodes, and the second-to-last point is beside the last, so the straight part is extended beyond both.
 */
function bypass(points: readonly Point[], isAcross: boolean): readonly Point[] {
  const first = points[1];
  const last = points.at(-2);
  if (first === undefined || last === undefined) return [];
  const reach = isAcross ? { x: NODE_WIDTH / 2, y: 0 } : { x: 0, y: 20 };
  return [
    { x: first.x - reach.x, y: first.y - reach.y },
    ...points.slice(1, -1),
    { x: last.x + reach.x, y: last.y + reach.y },
  ];
}

/** Returns an SVG path that passes each point in the direction of the diagram. */
function curve(points: readonly Point[], isAcross: boolean): string {
  const segments = points.map(({ x, y }, i) => {
    const from = points[i - 1];
    if (from === undefined) return `M${x},${y}`;
    const midX = (from.x + x) / 2;
    const midY = (from.y + y) / 2;
    return isAcross
      ? `C${midX},${from.y} ${midX},${y} ${x},${y}`
      : `C${from.x},${midY} ${x},${midY} ${x},${y}`;
  });
  return segments.join('');
}
