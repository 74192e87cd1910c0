import { describe, expect, it } from "vitest";
import type { Json } from "../api/types";
import { distance, fit, project, projectLine, zoom, type View } from "./projection";
import { drawingOf, hasGeometry } from "./shapes";
import { ringsOf } from "./world";

const shape = (type: string, coordinates: unknown): never => ({ $reql_type$: "GEOMETRY", type, coordinates }) as never;

describe("the projection", () => {
  it("puts the equator and Greenwich in the middle", () => {
    expect(project(0, 0)).toEqual([0.5, 0.5]);
    expect(project(-180, 89)[0]).toBe(0);
    expect(project(0, 60)[1]).toBeLessThan(project(0, 59)[1]);
  });

  it("draws lines over the date line the short way", () => {
    const [from = 0, to = 0] = projectLine([[179, 0], [-179, 0]]).map(([x]) => x);
    expect(to - from).toBeCloseTo(2 / 360);
    expect(projectLine([[-180, 0], [180, 0]]).map(([x]) => x)).toEqual([0, 1]);
  });

  it("shows all points, and the surroundings of a single one", () => {
    const both = fit([project(10, 60), project(25, 57)], 800, 400);
    expect((project(25, 57)[0] - both.centre[0]) * both.world_px).toBeLessThan(400);
    expect(fit([project(10, 60)], 800, 400).world_px).toBe(10_000);
    expect(fit([], 800, 400).world_px).toBe(800);
  });

  it("keeps the place under the pointer when it zooms", () => {
    const view: View = { centre: [0.5, 0.5], world_px: 1000 };
    const closer = zoom(view, 2, [100, -50], 800);
    const at = ({ centre, world_px }: View): number => centre[0] + 100 / world_px;
    expect(at(closer)).toBeCloseTo(at(view));
    expect(zoom(view, 0.1, [0, 0], 800).world_px).toBe(800);
  });
});

it("measures how far a place is from a line", () => {
  expect(distance([5, 3], [[0, 0], [10, 0]])).toBe(3);
  expect(distance([13, 4], [[0, 0], [10, 0]])).toBe(5);
  expect(distance([3, 4], [[0, 0]])).toBe(5);
});

describe("shapes", () => {
  it("are found in nested values", () => {
    const ring = [[0, 0], [0, 1], [1, 1], [0, 0]];
    const rows: Json[] = [{ id: 7, at: shape("Point", [10, 60]) }, { name: "Way", parts: [{ line: shape("LineString", [[0, 0], [1, 1]]) }] }, shape("Polygon", [ring, ring]), 5];
    expect(drawingOf(rows).shapes.map(({ kind, row, label, rings }) => [kind, row, label, rings.length])).toEqual([
      ["point", 0, "7", 1],
      ["line", 1, "Way", 1],
      ["area", 2, "Polygon, 3 corners, 1 hole", 2],
    ]);
    expect([hasGeometry(rows), hasGeometry([{ a: 1 }])]).toEqual([true, false]);
  });

  it("include all types of GeoJSON", () => {
    const ring = [[0, 0, 9], [0, 1, 9], [1, 1, 9], [0, 0, 9]];
    const collection = { type: "GeometryCollection", geometries: [{ type: "Point", coordinates: [1, 2] }, { type: "LineString", coordinates: ring }] };
    const rows: Json[] = [
      { type: "MultiPoint", coordinates: ring },
      { type: "MultiLineString", coordinates: [ring, ring] },
      { type: "MultiPolygon", coordinates: [[ring, ring], [ring]] },
      { type: "FeatureCollection", features: [{ type: "Feature", geometry: collection }] },
    ];
    const found = drawingOf(rows).shapes.map(({ kind, rings }) => [kind, rings.map(({ length }) => length)]);
    expect(found).toEqual([["point", [1, 1, 1, 1]], ["line", [4, 4]], ["area", [4, 4, 4]], ["point", [1]], ["line", [4]]]);
  });

  it("are counted if they are left out", () => {
    const point = (...coordinates: Json[]): Json => ({ type: "Point", coordinates });
    const rows = [point(1, 2), point(3, 4), point(500_000, 6_000_000), point("1", 2), { type: "Polygon", coordinates: [[]] }, { geometry: null }];
    expect(drawingOf(rows, 1)).toMatchObject({ shapes: [{ row: 0 }], excess: 1, invalid: 3, placeless: 1 });
  });
});

it("unpacks borders that countries share", () => {
  const topology = {
    transform: { scale: [1, 1] as [number, number], translate: [10, 0] as [number, number] },
    arcs: [[[0, 0], [0, 2]], [[0, 2], [2, 0], [-2, -2]]] as [number, number][][],
    objects: { countries: { geometries: [{ type: "Polygon", arcs: [[0, 1]] }, { type: "MultiPolygon", arcs: [[[~0]]] }] } },
  };
  expect(ringsOf(topology)).toEqual([
    [[10, 0], [10, 2], [12, 2], [10, 0]],
    [[10, 2], [10, 0]],
  ]);
});
