/** Merges a write into a newer version of its row, as the server will. */

import type { Json } from "../connection.js";
import { compare, decode, fieldOf, isDocument } from "../values.js";
import type { MergeRules, Row, RowWrite } from "./records.js";

/** Undefined stands for a missing value. */
export type Field = Json | undefined;

const CONFLICT = Symbol();

export const isPlain = (value: unknown): value is Row => isDocument(value) && !("$reql_type$" in value);
export const fieldIn = (value: Field, name: string): Field => (isPlain(value) ? (fieldOf(value, name) as Field) : undefined);
export const order = (left: Field, right: Field): number => (left === right ? 0 : compare(left && decode(left), right && decode(right)));

/** The same text for equal values. */
export function identityOf(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(identityOf).join()}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const names = Object.keys(value).filter((name) => name !== "timezone" || value["$reql_type$"] !== "TIME");
  return `{${names.sort().map((name) => JSON.stringify(name) + identityOf(value[name]!)).join()}}`;
}

/** The distinct values, except for some. */
export function without(values: Json[], removed: Json[]): Json[] {
  const seen = new Set(removed.map(identityOf));
  return values.filter((value) => seen.size < seen.add(identityOf(value)).size);
}

/** Returns the row after a write. One that the server will reject has no effect. */
export function merge(current: Row | undefined, write: RowWrite, rules: MergeRules): Row | undefined {
  if (!current || !write.old) return current ?? (write.old ? undefined : write.new!);
  const paths = Object.entries(rules).map(([path, kind]) => ({ path: path.split("."), kind }));
  const merged = mergeAt(paths, current, write.old, write.new ?? undefined);
  return merged === CONFLICT ? current : (merged as Row | undefined);
}

/** `rules` are those at and below this value, with the rest of their paths. */
function mergeAt(rules: { path: string[]; kind: MergeRules[string] }[], current: Field, old: Field, next: Field): Field | typeof CONFLICT {
  if (order(old, next) === 0) return current;
  if (rules[0]?.path.length === 0) return mergeBy(rules[0].kind, current, old, next);
  if (!isPlain(next)) {
    const hasChanged = (path: string[]): boolean => order(path.reduce(fieldIn, current), path.reduce(fieldIn, old)) !== 0;
    return rules.some(({ path, kind }) => kind === "strict" && hasChanged(path)) ? CONFLICT : next;
  }
  const merged = new Map(Object.entries(isPlain(current) ? current : {}));
  for (const name of Object.keys({ ...next, ...(isPlain(old) ? old : {}) })) {
    const below = rules.filter(({ path }) => path[0] === name).map(({ path, kind }) => ({ path: path.slice(1), kind }));
    const field = mergeAt(below, merged.get(name), fieldIn(old, name), fieldIn(next, name));
    if (field === CONFLICT) return field;
    if (field === undefined) merged.delete(name);
    else merged.set(name, field);
  }
  return Object.fromEntries(merged);
}

function mergeBy(kind: MergeRules[string], current: Field, old: Field, next: Field): Field | typeof CONFLICT {
  if (kind === "max" || kind === "min") {
    const hasBoth = (current ?? null) !== null && (next ?? null) !== null;
    return hasBoth && order(current, next) * (kind === "max" ? 1 : -1) > 0 ? current : next;
  }
  if (order(current, old) === 0) return next;
  const [now, before, after] = [current, old, next].map((value) => value ?? (kind === "set" ? [] : 0));
  if (kind === "counter" && typeof now === "number" && typeof before === "number" && typeof after === "number") return now + (after - before);
  if (kind === "set" && Array.isArray(now) && Array.isArray(before) && Array.isArray(after)) {
    return without([...now, ...without(after, before)], without(before, after));
  }
  return CONFLICT;
}
