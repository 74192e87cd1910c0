/** Queries in the JSON form of the drivers. */

import type { Json } from "./connection.js";
import { misuse } from "./error.js";
import { TERMS } from "./terms.js";
import { decode, isDocument, mapValues, secondsOf, toBase64 } from "./values.js";

export const MAKE_ARRAY = 2;
export const VAR = 10;
export const FUNC = 69;
/** Deeper values are most likely cyclic. */
const DEPTH_MAX = 500;

/** The property of a query that contains its term. */
export const WIRE = Symbol.for("photondb.wire");

/** A parameter of a function. It gets its number when the query is sent, so that equal queries have equal JSON. */
type Variable = symbol;
export type Term = [id: number, args: Wire[], options?: Record<string, Wire>];
export type Wire = null | boolean | number | string | Variable | Term | { [name: string]: Wire };

export function isTerm(wire: Wire | undefined, ...ids: number[]): wire is Term {
  return Array.isArray(wire) && ids.includes(wire[0]);
}

/** A function of one parameter. */
export function functionOf(body: (parameter: Term) => Wire): Term {
  const variable = Symbol();
  return [FUNC, [[MAKE_ARRAY, [variable]], body([VAR, [variable]])]];
}

/** Converts an argument to a term. `wrap` makes the queries that are passed to functions. */
export function encode(value: unknown, wrap: (wire: Wire) => unknown, place: string, depth = 0): Wire {
  if (depth > DEPTH_MAX) throw misuse(`A value in ${place} contains itself, or is nested too deeply.`);
  if (value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value)) return value as Wire;
  if (typeof value === "function") {
    if (WIRE in value) return value[WIRE] as Wire;
    const variables = Array.from({ length: value.length }, () => Symbol());
    const body: unknown = value(...variables.map((variable) => wrap([VAR, [variable]])));
    return [FUNC, [[MAKE_ARRAY, variables], encode(body, wrap, `the result of a function in ${place}`, depth + 1)]];
  }
  if (Array.isArray(value)) return [MAKE_ARRAY, Array.from(value, (element) => encode(element, wrap, place, depth + 1))];
  if (value instanceof Uint8Array) return { $reql_type$: "BINARY", data: toBase64(value) };
  if (value instanceof Date && !Number.isNaN(value.getTime())) {
    return { $reql_type$: "TIME", epoch_time: secondsOf(value), timezone: "+00:00" };
  }
  if (!isDocument(value)) throw misuse(`Cannot send ${String(value)} (${typeof value}) in ${place}.`);
  return mapValues(value, (field, name) => {
    // Leaving it out would make a filter match more than was meant.
    if (field === undefined) throw misuse(`The field \`${name}\` is undefined in ${place}. Use null, or leave it out.`);
    return encode(field, wrap, place, depth + 1);
  });
}

/** Converts options to the names of the wire protocol, and leaves out those that are undefined. */
export function encodeOptions(options: object, wrap: (wire: Wire) => unknown): Record<string, Wire> {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const snakeCase = (name: string): string => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  return Object.fromEntries(given.map(([name, value]) => [snakeCase(name), encode(value, wrap, `the option \`${name}\``)]));
}

/** Returns a term as the server takes it. */
export function toJson(root: Wire): Json {
  const numbers = new Map<Variable, number>();
  const convert = (wire: Wire | Wire[]): Json => {
    if (typeof wire === "symbol") return numbers.get(wire) ?? numbers.set(wire, numbers.size + 1).size;
    if (typeof wire !== "object" || wire === null) return wire;
    return Array.isArray(wire) ? (wire as Wire[]).map(convert) : mapValues(wire, convert);
  };
  // The server would read a bare string as ReQL text.
  return convert(typeof root === "string" ? [TERMS.default.id, [root, null]] : root);
}

const WRITES = new Set<number>(Object.values(TERMS).flatMap((term) => ("isWrite" in term ? [term.id] : [])));

/** Whether a query may change something, so that it must not be repeated. */
export function isWrite(wire: Wire | undefined): boolean {
  if (Array.isArray(wire)) return WRITES.has(wire[0]) || wire[1].some(isWrite) || isWrite(wire[2]);
  return isDocument(wire) && Object.values(wire).some(isWrite);
}

/** Returns the value of a term, or undefined if only the server can compute it. `now` stands for `r.now()`. */
export function constantOf(wire: Wire | undefined, now?: Date): unknown {
  if (Array.isArray(wire)) {
    if (wire[0] === TERMS.now.id) return now;
    const elements = wire[0] === MAKE_ARRAY ? wire[1].map((element) => constantOf(element, now)) : [undefined];
    return elements.includes(undefined) ? undefined : elements;
  }
  if (!isDocument(wire)) return wire;
  if (wire["$reql_type$"] === "TIME" || wire["$reql_type$"] === "BINARY") return decode(wire as Json);
  const fields = mapValues(wire, (field) => constantOf(field, now));
  return Object.values(fields).includes(undefined) ? undefined : fields;
}
