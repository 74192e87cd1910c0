import type { Document, Json } from "../api/types";
import { rankColumns } from "../grid/layout";
import { fieldOf, isDocument, printShort } from "../lib/values";
import { pointsIn } from "./coordinates";
import { projectLine, type Point } from "./projection";

/** A shape on the map and the row that contains it. */
export interface Shape {
  kind: "point" | "line" | "area";
  /** One list of points for each point, line or ring of the shape. */
  rings: Point[][];
  /** The row's position. */
  row: number;
  label: string;
}

/** The shapes of some rows, and what the map leaves out. */
export interface Drawing {
  shapes: Shape[];
  /** Number of rows without geometry. */
  placeless: number;
  /** Number of geometries whose coordinates are not longitudes and latitudes. */
  invalid: number;
  /** Number of geometries beyond `SHAPES_MAX`. */
  excess: number;
}

/** Maximum number of shapes. */
export const SHAPES_MAX = 100_000;
/** Number of rows that decide which field labels the shapes. */
const SAMPLE_ROWS = 50;

/**
 * GeoJSON's types with coordinates, and the depth of the arrays around their positions. Collections and features contain
 * such geometry in their fields.
 */
const TYPES = new Map<Json | undefined, [kind: Shape["kind"], depth: number]>([
  ["Point", ["point", 0]],
  ["MultiPoint", ["point", 1]],
  ["LineString", ["line", 1]],
  ["MultiLineString", ["line", 2]],
  ["Polygon", ["area", 2]],
  ["MultiPolygon", ["area", 3]],
]);

type Position = [longitude: number, latitude: number];

/** Returns all geometry in some rows, including nested values: that of ReQL, and objects in the form of GeoJSON. */
export function drawingOf(rows: readonly Json[], shapes_max = SHAPES_MAX): Drawing {
  const drawing: Drawing = { shapes: [], placeless: 0, invalid: 0, excess: 0 };
  const sample = rows.slice(0, SAMPLE_ROWS).filter((row) => isDocument(row) && !("coordinates" in row || "geometry" in row));
  const titleField = rankColumns(sample).find((name) => sample.some((row) => isDocument(row) && typeof fieldOf(row, name) === "string")) ?? "id";
  for (const [row, value] of rows.entries()) {
    const geometries = placesOf(value);
    if (geometries.length === 0) drawing.placeless += 1;
    for (const geometry of geometries) {
      const shape = shapeOf(geometry);
      if (!shape) drawing.invalid += 1;
      else if (drawing.shapes.length >= shapes_max) drawing.excess += 1;
      else drawing.shapes.push({ ...shape, row, label: labelOf(value, geometry, titleField) });
    }
  }
  return drawing;
}

export function hasGeometry(rows: readonly Json[]): boolean {
  return rows.some((row) => placesOf(row).length > 0);
}

/** Fields of latitude and longitude count only in rows without geometry, which they usually repeat. */
function placesOf(row: Json): Document[] {
  const geometries = [...geometriesIn(row)];
  return geometries.length > 0 ? geometries : pairsIn(row);
}

function pairsIn(value: Json): Document[] {
  if (typeof value !== "object" || value === null) return [];
  return [...(isDocument(value) ? pointsIn(value) : []), ...Object.values(value).flatMap(pairsIn)];
}

function* geometriesIn(value: Json): Generator<Document> {
  if (isDocument(value) && TYPES.has(value["type"]) && Array.isArray(value["coordinates"])) yield value;
  else if (typeof value === "object" && value !== null) {
    for (const part of Object.values(value)) if (typeof part === "object") yield* geometriesIn(part);
  }
}

function shapeOf(geometry: Document): Pick<Shape, "kind" | "rings"> | null {
  const [kind, depth] = TYPES.get(geometry["type"]) ?? ["point", 0];
  const coordinates = geometry["coordinates"] ?? null;
  if (!hasPositions(coordinates, depth)) return null;
  const parts = ([coordinates] as unknown[]).flat(kind === "point" ? depth : depth - 1);
  const lines = kind === "point" ? (parts as Position[]).map((position) => [position]) : (parts as Position[][]);
  const rings = lines.filter((line) => line.length > 0).map(projectLine);
  return rings.length > 0 ? { kind, rings } : null;
}

/** Whether arrays of a depth contain positions in degrees. Some data has longitudes from 0 to 360. */
function hasPositions(value: Json, depth: number): boolean {
  if (!Array.isArray(value)) return false;
  if (depth > 0) return value.every((part) => hasPositions(part, depth - 1));
  const [longitude, latitude] = value;
  // Coordinates that were computed can be slightly beyond a pole.
  return typeof longitude === "number" && typeof latitude === "number" && Math.abs(longitude) <= 360 && Math.abs(latitude) < 90.001;
}

/** Returns a label for a row: a field with a name, otherwise `titleField` or its key. */
function labelOf(row: Json, geometry: Document, titleField: string): string {
  const properties = isDocument(row) && isDocument(row["properties"]) ? row["properties"] : {};
  const name = isDocument(row) ? (row["name"] ?? row["title"] ?? properties["name"] ?? fieldOf(row, titleField) ?? row["id"]) : undefined;
  return name === undefined || name === null ? printShort(geometry) : printShort(name, 60);
}
