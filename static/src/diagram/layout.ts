/**
 * Places cards in layers, with referenced tables to the left of those that refer to them. A line that crosses a layer gets a lane
 * in it, so that it never runs behind a card. Lines to the same column share their lanes.
 */
import type { Card, Edge, Graph } from "./graph";

export const CARD_WIDTH_PX = 230;
export const HEAD_PX = 32;
export const ROW_PX = 24;
const LAYER_GAP_PX = 80;
const CARD_GAP_PX = 20;
const LANE_GAP_PX = 10;
const GROUP_GAP_PX = 48;
const MARGIN_PX = 24;
/** How far the line of a self reference leaves its card. */
const LOOP_PX = 36;
/** A layer may be so high, or as high as a square of all cards would be. */
const LAYER_HEIGHT_MIN_PX = 760;
/** How often cards are moved towards their neighbours. */
const SWEEPS = 8;

export interface Box {
  x: number;
  y: number;
  height: number;
}

export type Point = [x: number, y: number];

export interface Layout {
  /** In the order of reading. */
  boxes: Map<string, Box>;
  /** The points of each edge, in the graph's order. */
  routes: Point[][];
  width: number;
  height: number;
}

/** A card, or a lane without a height. */
interface Item extends Box {
  card?: string;
  layer: number;
  /** The items that lines lead to, with the distances of both ends from the tops of their items. */
  neighbours: { item: Item; far_px: number; near_px: number }[];
}

export const heightOf = ({ rows, note }: Card): number => HEAD_PX + ROW_PX * (rows.length + (note ? 1 : 0)) + 2;
const portOf = (row: number): number => 1 + HEAD_PX + ROW_PX * (row + 0.5);

/** `room_px` is the width that tables without references may fill. */
export function layOut({ cards, edges }: Graph, room_px: number): Layout {
  const boxes = new Map<string, Box>();
  const lanes = new Map<Edge, Item[]>();
  const groups = groupsOf(cards, edges).sort((left, right) => right.length - left.length);
  let top = MARGIN_PX;
  for (const group of groups.filter(({ length }) => length > 1)) {
    const items = layOutGroup(group, edges.filter(({ from, to }) => from !== to && group.some(({ id }) => id === from)), lanes);
    const highest = Math.min(...items.map(({ y }) => y));
    for (const item of items) item.y += top - highest;
    for (const item of items) if (item.card !== undefined) boxes.set(item.card, item);
    top = Math.max(...items.map(({ y, height }) => y + height)) + GROUP_GAP_PX;
  }
  const step_px = CARD_WIDTH_PX + LOOP_PX + 4;
  const filled_px = Math.max(room_px - 2 * MARGIN_PX, ...[...boxes.values()].map(({ x }) => x + CARD_WIDTH_PX));
  const tops = Array.from({ length: Math.max(Math.floor(filled_px / step_px), 1) }, () => top);
  for (const card of groups.filter(({ length }) => length === 1).flat()) {
    const y = Math.min(...tops);
    const at = tops.indexOf(y);
    boxes.set(card.id, { x: MARGIN_PX + at * step_px, y, height: heightOf(card) });
    tops[at] = y + heightOf(card) + CARD_GAP_PX;
  }
  const routes = edges.map((edge) => routeOf(edge, boxes, lanes.get(edge) ?? []));
  const width = Math.max(0, ...[...boxes.values()].map(({ x }) => x + CARD_WIDTH_PX + LOOP_PX));
  const bottoms = [...boxes.values(), ...[...lanes.values()].flat()].map(({ y, height }) => y + height);
  return { boxes, routes, width: width + MARGIN_PX, height: bottoms.reduce((most, bottom) => Math.max(most, bottom), 0) + MARGIN_PX };
}

/** Returns the sets of cards that references connect. */
function groupsOf(cards: Card[], edges: Edge[]): Card[][] {
  const groups = new Map(cards.map((card) => [card.id, [card]]));
  for (const { from, to } of edges) {
    const [one, other] = [groups.get(to), groups.get(from)];
    if (!one || !other || one === other) continue;
    one.push(...other);
    for (const { id } of other) groups.set(id, one);
  }
  return [...new Set(groups.values())];
}

/** Returns the cards and lanes of a group, layer by layer, and adds the lanes of its edges to `lanes`. */
function layOutGroup(cards: Card[], edges: Edge[], lanes: Map<Edge, Item[]>): Item[] {
  const items = assignLayers(cards, edges);
  const shared = new Map<string, Item>();
  for (const edge of edges) {
    const [from, to] = [items.get(edge.from), items.get(edge.to)];
    if (!from || !to) continue;
    const step = Math.sign(to.layer - from.layer);
    const own: Item[] = [];
    for (let layer = from.layer + step; layer !== to.layer; layer += step) {
      const name = JSON.stringify([edge.to, edge.toRow, layer]);
      const lane = shared.get(name) ?? newItem(layer, 0);
      shared.set(name, lane);
      own.push(lane);
    }
    lanes.set(edge, own);
    let [last, last_px] = [from, portOf(edge.fromRow)];
    for (const item of [...own, to]) {
      const port_px = item === to ? portOf(edge.toRow) : 0;
      last.neighbours.push({ item, far_px: port_px, near_px: last_px });
      item.neighbours.push({ item: last, far_px: last_px, near_px: port_px });
      [last, last_px] = [item, port_px];
    }
  }
  const layers: Item[][] = [];
  for (const item of items.values()) (layers[item.layer] ??= []).push(item);
  for (const lane of shared.values()) layers[lane.layer]?.splice(Math.ceil((layers[lane.layer]?.length ?? 0) / 2), 0, lane);
  layers.forEach(stack);
  for (let sweep = 0; sweep < SWEEPS; sweep++) {
    const step = sweep % 2 === 0 ? -1 : 1;
    for (const layer of step > 0 ? layers : layers.toReversed()) approachNeighbours(layer, step);
  }
  return layers.flat();
}

const newItem = (layer: number, height: number): Item => ({ layer, x: MARGIN_PX + layer * (CARD_WIDTH_PX + LAYER_GAP_PX), y: 0, height, neighbours: [] });

/** Puts each card into the first layer with room behind those that it refers to. One reference of each cycle points the other way. */
function assignLayers(cards: Card[], edges: Edge[]): Map<string, Item> {
  const byId = new Map(cards.map((card) => [card.id, card]));
  const area = cards.reduce((sum, card) => sum + (heightOf(card) + CARD_GAP_PX) * (CARD_WIDTH_PX + LAYER_GAP_PX), 0);
  const limit_px = Math.max(Math.sqrt(area), LAYER_HEIGHT_MIN_PX);
  const heights: number[] = [];
  const items = new Map<string, Item>();
  const begun = new Set<string>();
  const visit = (card: Card | undefined): void => {
    if (!card || begun.has(card.id)) return;
    begun.add(card.id);
    const targets = edges.filter(({ from }) => from === card.id).map(({ to }) => to);
    for (const target of targets) visit(byId.get(target));
    let layer = Math.max(-1, ...targets.map((target) => items.get(target)?.layer ?? -1)) + 1;
    while ((heights[layer] ?? 0) > 0 && (heights[layer] ?? 0) + heightOf(card) > limit_px) layer++;
    // The tables that closed a cycle through this one were placed first, and need another layer.
    const referrers = edges.filter(({ to }) => to === card.id).map(({ from }) => items.get(from)?.layer);
    while (referrers.includes(layer)) layer++;
    heights[layer] = (heights[layer] ?? 0) + heightOf(card) + CARD_GAP_PX;
    items.set(card.id, { ...newItem(layer, heightOf(card)), card: card.id });
  };
  cards.forEach(visit);
  return items;
}

const mean = (values: number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;

/**
 * Sorts a layer by where its lines end in the layer that a sweep comes from, so that few of them cross. Then moves each item to
 * where all its lines are level on average.
 */
function approachNeighbours(layer: Item[], step: number): void {
  // The present position counts too, so that items with the same neighbour keep their order.
  const rankOf = (own: Item): number => {
    const ends = own.neighbours.filter(({ item }) => item.layer === own.layer - step).map(({ item, far_px }) => item.y + far_px);
    const middle = own.y + own.height / 2;
    return ends.length > 0 ? (3 * mean(ends) + middle) / 4 : middle;
  };
  const ranks = new Map(layer.map((own) => [own, rankOf(own)]));
  layer.sort((left, right) => (ranks.get(left) ?? 0) - (ranks.get(right) ?? 0));
  for (const own of layer) own.y = mean(own.neighbours.map(({ item, far_px, near_px }) => item.y + far_px - near_px));
  stack(layer);
}

/** Moves the items of a layer apart, in their order and as little as possible. */
function stack(layer: Item[]): void {
  // Items that would overlap form a run, which is centred on what they want.
  const runs: { members: [Item, number][]; sum: number }[] = [];
  let packed_px = 0;
  for (const [at, item] of layer.entries()) {
    let run = { members: [[item, packed_px]] as [Item, number][], sum: item.y - packed_px };
    for (let last = runs.at(-1); last && last.sum / last.members.length > run.sum / run.members.length; last = runs.at(-1)) {
      run = { members: [...last.members, ...run.members], sum: last.sum + run.sum };
      runs.pop();
    }
    runs.push(run);
    packed_px += item.height + (item.height > 0 && layer[at + 1]?.height ? CARD_GAP_PX : LANE_GAP_PX);
  }
  for (const { members, sum } of runs) for (const [item, offset] of members) item.y = Math.round(sum / members.length) + offset;
}

function routeOf({ from, fromRow, to, toRow }: Edge, boxes: Map<string, Box>, lanes: Box[]): Point[] {
  const [source, target] = [boxes.get(from), boxes.get(to)];
  if (!source || !target) return [];
  const [start_px, end_px] = [source.y + portOf(fromRow), target.y + portOf(toRow)];
  if (from === to) return [[source.x + CARD_WIDTH_PX, start_px], [source.x + CARD_WIDTH_PX, end_px]];
  const [leave_px, enter_px] = target.x < source.x ? [0, CARD_WIDTH_PX] : [CARD_WIDTH_PX, 0];
  return [[source.x + leave_px, start_px], ...lanes.flatMap(({ x, y }): Point[] => [[x + enter_px, y], [x + leave_px, y]]), [target.x + enter_px, end_px]];
}

/** Returns an SVG path through the points of a route, level at each of them. */
export function pathOf(route: readonly Point[]): string {
  const parts = route.map(([x, y], at) => {
    const [lastX, lastY] = route[at - 1] ?? [];
    if (lastX === undefined) return `M${x} ${y}`;
    const middle = lastX === x ? x + LOOP_PX : (lastX + x) / 2;
    return `C${middle} ${lastY} ${middle} ${y} ${x} ${y}`;
  });
  return parts.join("");
}
