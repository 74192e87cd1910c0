// Values as JSON, with ReQL's forms of times, binary data and groups.

import { Blob } from "node:buffer";
import { types } from "node:util";

const TYPE = "$reql_type$";
/** Deeper values are left to `JSON.stringify`, which detects cycles. */
const PLAIN_DEPTH_MAX = 32;
/** Objects whose content is not in their fields. The first test finds maps, sets and iterators. */
const OPAQUE_TYPES: ((value: object) => boolean)[] = [
  (value) => Symbol.iterator in value && !types.isTypedArray(value),
  (value) => value instanceof Blob,
  types.isNativeError,
  types.isPromise,
  types.isRegExp,
];

/** Whether a value needs no replacer, which makes `JSON.stringify` several times slower. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value !== "object") return typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
  if (value === null) return true;
  if (depth === PLAIN_DEPTH_MAX) return false;
  if (Array.isArray(value)) {
    // Unlike `every`, a loop visits holes.
    for (const item of value) if (!isPlain(item, depth + 1)) return false;
    return true;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const name in value) if (!isPlain(value[name as keyof object], depth + 1)) return false;
  return true;
}

/** Whether `JSON.stringify` would silently turn a value into null or `{}`, which removes a node of a tree. */
function isLost(value: unknown): boolean {
  if (typeof value === "number") return !Number.isFinite(value);
  if (typeof value !== "object" || value === null) return typeof value === "symbol";
  return !Array.isArray(value) && OPAQUE_TYPES.some((hasType) => hasType(value));
}

function bytesOf(value: unknown): Buffer | undefined {
  if (types.isAnyArrayBuffer(value)) return Buffer.from(value);
  const isView = types.isUint8Array(value) || types.isDataView(value);
  return isView ? Buffer.from(value.buffer, value.byteOffset, value.byteLength) : undefined;
}

/** A replacer that refuses what would be lost. `value` is the result of `toJSON`. */
function strict(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const original = this[name];
  if (typeof value === "function") throw new TypeError("A function or a driver's term is not a value.");
  if (typeof value === "bigint") throw new TypeError("A BigInt cannot be stored. Convert it to a number or a string.");
  if (bytesOf(original)) throw new TypeError("JSON has no binary data. Convert it to a string.");
  if (isLost(value) || (value === undefined && Array.isArray(this)) || (value === null && types.isDate(original))) {
    throw new TypeError(`${String(original)} cannot be converted to JSON.`);
  }
  return types.isTypedArray(value) ? [...value] : value;
}

function withPseudotypes(this: Record<string, unknown>, name: string, value: unknown): unknown {
  // Without the field, a filter would match more rows.
  if (value === undefined) throw new TypeError(`The field \`${name}\` is undefined. Leave it out, or use null.`);
  const original = this[name];
  if (types.isDate(original)) return { [TYPE]: "TIME", epoch_time: original.getTime() / 1000, timezone: "+00:00" };
  const bytes = bytesOf(original);
  return bytes ? { [TYPE]: "BINARY", data: bytes.toString("base64") } : strict.call(this, name, value);
}

function stringify(value: unknown, replacer: typeof withPseudotypes): string {
  if (value === undefined) throw new TypeError("undefined cannot be converted to JSON.");
  return isPlain(value, 0) ? JSON.stringify(value) : JSON.stringify(value, replacer);
}

/** A value of a tree, which has only the types of JSON. */
export function encodeJson(value: unknown): string {
  return stringify(value, strict);
}

/** The arguments of a query, each on a line. */
export function encodeArguments(values: unknown[]): string {
  if (values.length === 1) return stringify(values[0], withPseudotypes);
  return values.map((value) => stringify(value, withPseudotypes)).join("\n");
}

type Pseudotype =
  | { [TYPE]: "TIME"; epoch_time: number }
  | { [TYPE]: "BINARY"; data: string }
  | { [TYPE]: "GROUPED_DATA"; data: [unknown, unknown][] };

function revive(_name: string, value: Pseudotype | null): unknown {
  switch (value?.[TYPE]) {
    case "TIME":
      return new Date(Math.round(value.epoch_time * 1000));
    case "BINARY":
      return Buffer.from(value.data, "base64");
    case "GROUPED_DATA":
      return value.data.map(([group, reduction]) => ({ group, reduction }));
    default:
      return value;
  }
}

/** Reads a result. */
export function decode<T>(json: string): T {
  return json.includes(TYPE) ? JSON.parse(json, revive) : JSON.parse(json);
}
