/** Conversion and comparison of values. */

import type { Json } from "./connection.js";

export type Document = Record<string, unknown>;

/** Whether a value is an object with fields, and not an array, a date or the like. */
export function isDocument(value: unknown): value is Document {
  return Object.prototype.toString.call(value) === "[object Object]";
}

/** Converts the values of an object. A field named `__proto__` stays a field. */
export function mapValues<T, U>(object: Record<string, T>, convert: (value: T, name: string) => U): Record<string, U> {
  return Object.fromEntries(Object.entries(object).map(([name, value]) => [name, convert(value, name)]));
}

/** Returns a field of a document, but nothing that objects inherit. */
export function fieldOf(row: unknown, name: string): unknown {
  return isDocument(row) && Object.hasOwn(row, name) ? row[name] : undefined;
}

export function toBase64(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += 8192) text += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return btoa(text);
}

function fromBase64(base64: string): Uint8Array {
  // Long values may contain line breaks, which `atob` skips.
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

/** The property in which a date keeps the microseconds of the server, so that it selects the same rows when it is sent back. */
const SECONDS = Symbol.for("photondb.seconds");

function dateOf(seconds: number): Date {
  const date = new Date(Math.round(seconds * 1000));
  return date.getTime() / 1000 === seconds ? date : Object.defineProperty(date, SECONDS, { value: seconds });
}

/** The seconds since 1970. They have microseconds if the date comes from the server, and has not been changed. */
export function secondsOf(date: Date): number {
  const exact = (date as { [SECONDS]?: number })[SECONDS] ?? NaN;
  return Math.round(exact * 1000) === date.getTime() ? exact : date.getTime() / 1000;
}

/** Converts times to `Date`, binary data to `Uint8Array`, and groups to `{group, reduction}`. */
export function decode(value: Json): unknown {
  // Stored values can be nested more deeply than calls, so the copies wait in a list for their own conversion.
  const root: Document = { value };
  const waiting = [root];
  for (const copy of waiting) {
    for (const name of Array.isArray(copy) ? copy.keys() : Object.keys(copy)) {
      const part = copy[name] as Document | null;
      if (typeof part !== "object" || part === null) continue;

      const type = part["$reql_type$"];
      if (type === "TIME") copy[name] = dateOf(part["epoch_time"] as number);
      else if (type === "BINARY") copy[name] = fromBase64(part["data"] as string);
      else waiting.push((copy[name] = copyOf(part) as Document));
    }
  }
  return root["value"];
}

function copyOf(value: Document): object {
  if (value["$reql_type$"] === "GROUPED_DATA") return (value["data"] as [Json, Json][]).map(([group, reduction]) => ({ group, reduction }));
  return Array.isArray(value) ? [...value] : { ...value };
}

/** ReQL orders values of different types by the names of the types. A missing value comes first. */
function typeName(value: unknown): string {
  if (value === undefined) return "";
  if (value === null) return "null";
  if (Array.isArray(value)) return "array";
  if (value instanceof Uint8Array) return "ptype binary";
  if (value instanceof Date) return "ptype time";
  return fieldOf(value, "$reql_type$") ? "ptype geometry" : typeof value;
}

/** Compares two values in the order of ReQL. */
export function compare(left: unknown, right: unknown): number {
  if (left === right) return 0;
  const type = typeName(left);
  if (type !== typeName(right)) return type < typeName(right) ? -1 : 1;
  if (type === "string") return compareTexts(left as string, right as string);
  if (type === "array" || type === "ptype binary") return compareLists(left as unknown[], right as unknown[]);
  if (left instanceof Date) return secondsOf(left) - secondsOf(right as Date);
  if (!isDocument(left)) return Number(left) - Number(right);
  const fields = (value: unknown): unknown[] => Object.entries(value as Document).sort(([a], [b]) => compareTexts(a, b));
  return compareLists(fields(left), fields(right));
}

/** Compares by code points. JavaScript's own order differs for emoji and other characters above U+FFFF. */
export function compareTexts(left: string, right: string): number {
  let at = 0;
  while (at < left.length && left[at] === right[at]) at++;
  return (left.codePointAt(at) ?? -1) - (right.codePointAt(at) ?? -1);
}

function compareLists(left: unknown[], right: unknown[]): number {
  for (let at = 0; at < left.length && at < right.length; at++) {
    const order = compare(left[at], right[at]);
    if (order !== 0) return order;
  }
  return left.length - right.length;
}
