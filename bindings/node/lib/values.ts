// Values as JSON, with ReQL's forms of times, binary data and groups.

import { types } from "node:util";

const TYPE = "$reql_type$";
/** Deeper values are left to `JSON.stringify`, which detects cycles. */
const PLAIN_DEPTH_MAX = 32;

/** Whether a value needs no replacer, which makes `JSON.stringify` several times slower. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value !== "object") return typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
  if (value === null) return true;
  if (depth === PLAIN_DEPTH_MAX) return false;
  if (Array.isArray(value)) return value.every((item) => isPlain(item, depth + 1));
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const name in value) if (!isPlain(value[name as keyof object], depth + 1)) return false;
  return true;
}

/** Refuses what `JSON.stringify` would silently turn into something else. */
function strict(this: unknown, _name: string, value: unknown): unknown {
  if (typeof value === "function") throw new TypeError("A function or a driver's term is not a value.");
  const isLost = typeof value === "number" ? !Number.isFinite(value) : value === undefined && Array.isArray(this);
  if (isLost || typeof value === "symbol" || types.isMap(value) || types.isSet(value) || types.isPromise(value)) {
    throw new TypeError(`${String(value)} cannot be converted to JSON.`);
  }
  return value;
}

function withPseudotypes(this: Record<string, unknown>, name: string, value: unknown): unknown {
  // `value` is the result of `toJSON`.
  const original = this[name];
  if (types.isDate(original)) return { [TYPE]: "TIME", epoch_time: original.getTime() / 1000, timezone: "+00:00" };
  if (types.isUint8Array(original)) return { [TYPE]: "BINARY", data: Buffer.from(original).toString("base64") };
  return strict.call(this, name, value);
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
