/** A point on the map in the Mercator projection: 0 to 1 from west to east and from north to south. */
export type Point = [x: number, y: number];

/** Maximum latitude, because the projection is infinite at the poles. */
const LATITUDE_MAX = 85;

export function project(longitude: number, latitude: number): Point {
  const radians = (Math.min(Math.max(latitude, -LATITUDE_MAX), LATITUDE_MAX) * Math.PI) / 180;
  return [(longitude + 180) / 360, 0.5 - Math.log(Math.tan(Math.PI / 4 + radians / 2)) / (2 * Math.PI)];
}

/** Projects a line. Each point is placed on the side of the date line that is nearer to the previous point. */
export function projectLine(line: readonly (readonly [number, number])[]): Point[] {
  // A line with all points on the date line, such as a box around the world, spans the map.
  if (line.every(([longitude]) => Math.abs(longitude) === 180)) return line.map(([longitude, latitude]) => project(longitude, latitude));
  let before: number | null = null;
  return line.map(([longitude, latitude]) => {
    let [x, y] = project(longitude, latitude);
    if (before !== null) x += Math.round(before - x);
    before = x;
    return [x, y];
  });
}

/** The visible part of the map. */
export interface View {
  /** The centre. */
  centre: Point;
  /** The width of the whole world in pixels. */
  world_px: number;
}

/** Minimum width of the initial view as a fraction of the world, so that single points show their surroundings. */
const FITTED_SPAN_MIN = 0.04;
const WORLD_MAX_PX = 4_000_000;

/** Returns the view that shows all points. */
export function fit(points: readonly Point[], width_px: number, height_px: number): View {
  if (points.length === 0) return { centre: [0.5, 0.42], world_px: width_px };
  const range = (at: 0 | 1): [number, number] => [
    points.reduce((low, point) => Math.min(low, point[at]), Infinity),
    points.reduce((high, point) => Math.max(high, point[at]), -Infinity),
  ];
  const [[west, east], [north, south]] = [range(0), range(1)];
  const span = (low: number, high: number): number => Math.max((high - low) * 1.2, FITTED_SPAN_MIN);
  const world_px = Math.min(width_px / span(west, east), height_px / span(north, south));
  return { centre: [(west + east) / 2, (north + south) / 2], world_px: Math.max(world_px, Math.min(width_px, height_px)) };
}

/** Zooms around the pointer, whose position is given in pixels from the centre. */
export function zoom(view: View, factor: number, [dx_px, dy_px]: Point, least_px: number): View {
  const world_px = Math.min(Math.max(view.world_px * factor, least_px), WORLD_MAX_PX);
  const shift = 1 / view.world_px - 1 / world_px;
  return { centre: [view.centre[0] + dx_px * shift, view.centre[1] + dy_px * shift], world_px };
}

/** Returns the distance of a point from a line, in map units. */
export function distance([x, y]: Point, line: readonly Point[]): number {
  const [only] = line;
  if (only && line.length === 1) return Math.hypot(only[0] - x, only[1] - y);
  let least = Infinity;
  for (let at = 1; at < line.length; at++) {
    const [[ax, ay], [bx, by]] = [line[at - 1] as Point, line[at] as Point];
    const length = (bx - ax) ** 2 + (by - ay) ** 2;
    const part = length === 0 ? 0 : Math.min(Math.max(((x - ax) * (bx - ax) + (y - ay) * (by - ay)) / length, 0), 1);
    least = Math.min(least, Math.hypot(ax + part * (bx - ax) - x, ay + part * (by - ay) - y));
  }
  return least;
}
