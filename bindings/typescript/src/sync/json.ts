/** Compares values in the JSON of the server. Unlike dates, its times have microseconds. */

import type { Json } from "../connection.js";
import { compareTexts, fieldOf, isDocument } from "../values.js";
import type { Row } from "./records.js";

/** Undefined stands for a missing value. */
export type Field = Json | undefined;

export const isPlain = (value: unknown): value is Row => isDocument(value) && !("$reql_type$" in value);
export const fieldIn = (value: Field, name: string): Field => (isPlain(value) ? (fieldOf(value, name) as Field) : undefined);
/** Whether the server treats it as an object when it merges or matches. That includes times and geometries. */
export const hasFields = (value: Field): value is Row => isDocument(value) && typeOf(value) !== "ptype BINARY";
export const timeOf = (seconds: number): Row => ({ $reql_type$: "TIME", epoch_time: seconds, timezone: "+00:00" });
export const secondsOf = (value: Field): number | undefined => (typeOf(value) === "ptype TIME" ? ((value as Row)["epoch_time"] as number) : undefined);

/** ReQL orders values of different types by these names. A missing value comes first. */
export function typeOf(value: Field): string {
  if (value === undefined) return "";
  if (value === null) return "null";
  if (Array.isArray(value)) return "array";
  return typeof value === "object" && "$reql_type$" in value ? `ptype ${value["$reql_type$"] as string}` : typeof value;
}

export function order(left: Field, right: Field): number {
  if (left === right) return 0;
  const type = typeOf(left);
  if (type !== typeOf(right)) return type < typeOf(right) ? -1 : 1;
  if (typeof left === "string") return compareTexts(left, right as string);
  if (typeof left !== "object") return Number(left) - Number(right);
  if (!Array.isArray(left)) return order(contentOf(left!), contentOf(right as Row));

  const others = right as Json[];
  for (let at = 0; at < left.length && at < others.length; at++) {
    const result = order(left[at], others[at]);
    if (result !== 0) return result;
  }
  return left.length - others.length;
}

/** What counts when objects of one type are compared. */
function contentOf(value: Row): Json {
  if (value["$reql_type$"] === "BINARY") return atob(value["data"] as string);
  return secondsOf(value) ?? Object.keys(value).sort(compareTexts).flatMap((name) => [name, value[name]!]);
}

/** The same text for equal values. */
export function identityOf(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(identityOf).join()}]`;
  return typeof value === "object" && value !== null ? typeOf(value) + identityOf(contentOf(value)) : JSON.stringify(value);
}

/** The distinct values, except for some. */
export function without(values: Json[], removed: Json[]): Json[] {
  const seen = new Set(removed.map(identityOf));
  return values.filter((value) => seen.size < seen.add(identityOf(value)).size);
}

export function isDeeperThan(value: Json, levels: number): boolean {
  return typeof value === "object" && value !== null && (levels === 0 || Object.values(value).some((part) => isDeeperThan(part, levels - 1)));
}
