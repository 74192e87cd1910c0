// Arguments as JSON. Types are recognised by their tags, because values of frames and test environments fail `instanceof`.

import { isDocument, mapValues, toBase64 } from "../../typescript/src/values.js";

/** The module's limit for values. */
const DEPTH_MAX = 500;
/** What remains of an emoji when a text is cut within it. */
const LONE_SURROGATE = /\p{Surrogate}/u;

function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/** A view of binary data, or undefined for another value. */
export function bytesOf(value: unknown): Uint8Array | undefined {
  const tag = tagOf(value);
  if (tag === "ArrayBuffer") return new Uint8Array(value as ArrayBuffer);
  if (!ArrayBuffer.isView(value) || (tag !== "Uint8Array" && tag !== "DataView")) return undefined;
  return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
}

function convert(value: unknown, name: string, depth: number): unknown {
  if (typeof value === "string" && LONE_SURROGATE.test(value)) throw new TypeError("Half of a surrogate pair cannot be stored.");
  if (value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value)) return value;
  if (depth === DEPTH_MAX) throw new TypeError(`A value contains itself, or is nested deeper than ${DEPTH_MAX} levels.`);
  const inner = (part: unknown, field = name) => convert(part, field, depth + 1);
  if (tagOf(value) === "Date") return { $reql_type$: "TIME", epoch_time: inner(Number(value) / 1000), timezone: "+00:00" };
  const bytes = bytesOf(value);
  if (bytes) return { $reql_type$: "BINARY", data: toBase64(bytes) };
  if (Array.isArray(value) || ArrayBuffer.isView(value)) return Array.from(value as unknown[], (item) => inner(item));
  const { toJSON } = Object(value);
  if (typeof value === "object" && typeof toJSON === "function") return inner(toJSON.call(value));
  if (isDocument(value)) return mapValues(value, inner);
  throw new TypeError(`${typeof value === "number" ? value : tagOf(value)} cannot be stored${name && ` in \`${name}\``}.`);
}

/** Refuses what `JSON.stringify` would lose. */
export function encode(value: unknown): string {
  return JSON.stringify(convert(value, "", 0));
}
