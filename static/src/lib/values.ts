import type { Document, Json } from "../api/types";
import { plural } from "./format";

/** Returns the type of a value, including pseudo-types. */
export type ValueType = "null" | "bool" | "number" | "string" | "array" | "object" | "time" | "binary" | "geometry";

/** A value as a cell shows it. Its type may differ from the stored one. */
export interface Printed {
  text: string;
  type: ValueType;
}

const PSEUDO = new Map<Json | undefined, ValueType>([["TIME", "time"], ["BINARY", "binary"], ["GEOMETRY", "geometry"]]);

export function isDocument(value: Json | undefined): value is Document {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns a field. Use it for all names that users choose: `document[name]` also finds inherited ones, such as `constructor`. */
export function fieldOf<T>(document: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(document, name) ? document[name] : undefined;
}

export function withoutFields(document: Document, names: readonly string[]): Document {
  return Object.fromEntries(Object.entries(document).filter(([name]) => !names.includes(name)));
}

/** Returns the primary key of a document as text that differs for different keys, such as 1 and "1". */
export function identityOf(document: Document, primaryKey: string): string {
  return JSON.stringify(fieldOf(document, primaryKey) ?? null);
}

export function typeOf(value: Json): ValueType {
  if (value === null) return "null";
  if (typeof value === "boolean") return "bool";
  if (typeof value === "number") return "number";
  if (typeof value === "string") return "string";
  if (Array.isArray(value)) return "array";
  return PSEUDO.get(value["$reql_type$"]) ?? "object";
}

/** Converts a ReQL time to a date. */
export function momentOf(value: Json | undefined): Date | null {
  if (!isDocument(value) || value["$reql_type$"] !== "TIME") return null;
  return new Date(Math.round(Number(value["epoch_time"]) * 1000));
}

/** Whether a value contains a time with digits below milliseconds, as SQL writes them. */
export function hasMicroseconds(value: Json): boolean {
  if (typeof value !== "object" || value === null) return false;
  if (typeOf(value) !== "time") return Object.values(value).some(hasMicroseconds);
  const epoch = (value as Document)["epoch_time"];
  return typeof epoch === "number" && Math.round(epoch * 1000) / 1000 !== epoch;
}

/** Formats a ReQL time in its own time zone as ISO 8601. */
export function printTime(value: Document): string {
  const epoch = Number(value["epoch_time"]);
  const zone = String(value["timezone"] ?? "+00:00");
  const match = /^([+-])(\d\d):?(\d\d)$/.exec(zone);
  const offset_s = match ? (match[1] === "-" ? -1 : 1) * (Number(match[2]) * 3600 + Number(match[3]) * 60) : 0;
  const second = Math.floor(epoch);
  const fraction_us = hasMicroseconds(value) ? Math.round((epoch - second) * 1e6) : Math.round((epoch - second) * 1000) * 1000;
  const moment = new Date((second + offset_s) * 1000 + Math.floor(fraction_us / 1000));
  if (Number.isNaN(moment.getTime())) return `epoch ${epoch}`;
  const digits = fraction_us % 1000 === 0 ? "" : String(fraction_us % 1000).padStart(3, "0");
  return moment.toISOString().replace("Z", digits + (offset_s === 0 ? "Z" : zone)).replace("T", " ");
}

/** Formats a value in one line of at most `length_max` characters. */
export function printShort(value: Json, length_max = 200): string {
  switch (typeOf(value)) {
    case "string":
      return (value as string).slice(0, length_max);
    case "time":
      return printTime(value as Document);
    case "binary":
      return printBinary(value as Document);
    case "geometry":
      return printGeometry(value as Document);
    default: {
      const text = printNested(value, length_max);
      return text.length > length_max ? `${text.slice(0, length_max)}…` : text;
    }
  }
}

export const printedPlainly = (value: Json, length_max?: number): Printed => ({ text: printShort(value, length_max), type: typeOf(value) });

/**
 * Like JSON, but times, geometry and binary data look as they do alone. It may end anywhere after `length_max` characters.
 * `printOwn` can give any part of the value another text.
 */
export function printNested(value: Json, length_max: number, printOwn?: (part: Json) => string | null): string {
  const own = printOwn?.(value) ?? null;
  if (own !== null) return own;
  const type = typeOf(value);
  if (type === "time" || type === "binary" || type === "geometry") return printShort(value);
  if (typeof value !== "object" || value === null) return JSON.stringify(value);

  let text = type === "array" ? "[" : "{";
  for (const [name, part] of Array.isArray(value) ? value.entries() : Object.entries(value)) {
    if (text.length > length_max) return text;
    text += `${text.length > 1 ? "," : ""}${type === "array" ? "" : `${JSON.stringify(name)}:`}${printNested(part, length_max - text.length, printOwn)}`;
  }
  return text + (type === "array" ? "]" : "}");
}

export function binaryLength(value: Document): number {
  // Servers break base64 into lines.
  const data = String(value["data"] ?? "").replaceAll(/[=\s]/g, "");
  return Math.floor((data.length * 3) / 4);
}

/** Maximum number of bytes of binary data that are shown. */
const SHOWN_BYTES = 12;

/** Describes binary data by its length and its first bytes, as text if possible. */
function printBinary(value: Document): string {
  const length = binaryLength(value);
  if (length === 0) return "<binary, 0 B>";
  const head = atob(String(value["data"] ?? "").slice(0, (SHOWN_BYTES / 3) * 4));
  const bytes = Array.from(head, (character) => character.charCodeAt(0).toString(16).padStart(2, "0"));
  const shown = /^[\x20-\x7e]+$/.test(head) ? JSON.stringify(head) : bytes.join(" ");
  return `<binary, ${length} B: ${shown}${length > SHOWN_BYTES ? " …" : ""}>`;
}

function printGeometry(value: Document): string {
  const coordinates = Array.isArray(value["coordinates"]) ? value["coordinates"] : [];
  switch (value["type"]) {
    case "Point":
      return `Point ${printPlace(coordinates)}`;
    case "LineString":
      return `Line, ${plural(coordinates.length, "point")}`;
    case "Polygon": {
      const [ring, ...holes] = coordinates as Json[][];
      // The last point repeats the first.
      const corners = plural(Math.max((ring?.length ?? 0) - 1, 0), "corner");
      return `Polygon, ${corners}${holes.length > 0 ? `, ${plural(holes.length, "hole")}` : ""}`;
    }
    default:
      return `${String(value["type"] ?? "Geometry")}`;
  }
}

/** Formats a longitude and a latitude. */
export function printPlace([longitude, latitude]: Json[]): string {
  const degrees = (value: Json | undefined, [positive, negative]: [string, string]): string => {
    const number = Number(Number(value).toFixed(5));
    return `${Math.abs(number)}° ${number < 0 ? negative : positive}`;
  };
  return `${degrees(latitude, ["N", "S"])}, ${degrees(longitude, ["E", "W"])}`;
}

/** Collects the fields of documents for the columns of a table. */
export class FieldSurvey {
  /** Number of documents for each combination of fields. */
  #shapes = new Map<string, { fields: string[]; count: number }>();
  #documents = 0;

  add(rows: readonly Json[]): this {
    for (const row of rows.filter(isDocument)) {
      const fields = Object.keys(row);
      const name = JSON.stringify(fields);
      const shape = this.#shapes.get(name) ?? { fields, count: 0 };
      shape.count += 1;
      this.#documents += 1;
      this.#shapes.set(name, shape);
    }
    return this;
  }

  /**
   * The key, then the fields that most documents have, then the rare ones.
   *
   * Within each of these, the order is that of the documents with the most fields, so that an edit of one
   * document does not move columns.
   */
  columns(primaryKey = "id"): string[] {
    const counts = new Map<string, number>();
    // Sorting is stable, so documents with the same number of fields stay in order.
    const shapes = [...this.#shapes.values()].sort((left, right) => right.fields.length - left.fields.length);
    for (const { fields, count } of shapes) {
      for (const name of fields) counts.set(name, (counts.get(name) ?? 0) + count);
    }
    const isRare = (name: string): boolean => (counts.get(name) ?? 0) * 2 < this.#documents;
    const names = [...counts.keys()].sort((left, right) => Number(isRare(left)) - Number(isRare(right)));
    return names.includes(primaryKey) ? [primaryKey, ...names.filter((name) => name !== primaryKey)] : names;
  }
}

export function columnsOf(rows: readonly Json[], primaryKey?: string): string[] {
  return new FieldSurvey().add(rows).columns(primaryKey);
}

export function equalJson(left: Json | undefined, right: Json | undefined): boolean {
  return left === right || canonical(left) === canonical(right);
}

function canonical(value: Json | undefined): string {
  return JSON.stringify(value, (_, part: Json) => {
    if (!isDocument(part)) return part;
    return Object.fromEntries(Object.entries(part).sort(([left], [right]) => (left < right ? -1 : 1)));
  });
}
