/** Merges a write into a newer version of its row, as the server will. */

import { declaredTypeOf, ranked, storedRow } from "./columns.js";
import { type Field, fieldIn, isPlain, order, without } from "./json.js";
import type { MergeRules, Row, RowWrite, TableFacts } from "./records.js";

export const CONFLICT = Symbol();

interface Rule {
  path: string[];
  kind: MergeRules[string];
  magnitude: (value: Field) => Field;
}

/** Returns the row after a write. One that the server will reject has no effect. */
export function merge(current: Row | undefined, write: RowWrite, facts: TableFacts): Row | undefined {
  const merged = tryMerge(current, write, facts);
  return merged === CONFLICT ? current : merged;
}

export function tryMerge(current: Row | undefined, write: RowWrite, facts: TableFacts): Row | undefined | typeof CONFLICT {
  if (!current !== !write.old) return CONFLICT;
  const rules = rulesFor(current, write, facts);
  if (rules === CONFLICT) return rules;
  const merged = current ? mergeAt(rules, current, write.old, write.new ?? undefined) : write.new;
  if (merged === CONFLICT || merged === undefined) return merged;

  // A sum may need rounding. The key stays as it is, because the row is stored under it.
  return storedRow({ ...write.estimates, ...(merged as Row) }, facts.columns?.filter(({ name }) => name !== facts.primary_key));
}

/** Where the table has no rule, one follows from how the write has used the row. A value that it has read must be unchanged. */
function rulesFor(current: Row | undefined, { old, uses = [] }: RowWrite, facts: TableFacts): Rule[] | typeof CONFLICT {
  const ruleOf = (path: string[], kind: Rule["kind"]): Rule => ({ path, kind, magnitude: (value) => ranked(value, declaredTypeOf(facts, path.join("."))) });
  const own = Object.entries(facts.merge).map(([path, kind]) => ruleOf(path.split("."), kind));
  const rules = [...own];
  for (const { path, kind } of uses) {
    if (own.some((rule) => rule.path.every((name, at) => name === path[at]))) continue;
    if (kind !== "read") rules.push(ruleOf(path, kind));
    else if (differAt(path, current, old ?? undefined)) return CONFLICT;
  }
  return rules;
}

const differAt = (path: string[], left: Field, right: Field): boolean => order(path.reduce(fieldIn, left), path.reduce(fieldIn, right)) !== 0;

/** The fields of two files do not make a third. */
const isFile = (value: object): boolean => "sha256" in value && Object.keys(value).sort().join() === "id,name,sha256,size,type";

/** `rules` are those at and below this value, with the rest of their paths. */
function mergeAt(rules: Rule[], current: Field, old: Field, next: Field): Field | typeof CONFLICT {
  if (order(old, next) === 0) return current;
  const own = rules.find(({ path }) => path.length === 0);
  if (own) return mergeBy(own, current, old, next);
  if (!isPlain(next) || isFile(next)) return rules.some(({ path, kind }) => kind === "strict" && differAt(path, current, old)) ? CONFLICT : next;
  const merged = new Map(Object.entries(isPlain(current) ? current : {}));
  for (const name of Object.keys({ ...next, ...(isPlain(old) ? old : {}) })) {
    const below = rules.filter(({ path }) => path[0] === name).map((rule) => ({ ...rule, path: rule.path.slice(1) }));
    const field = mergeAt(below, merged.get(name), fieldIn(old, name), fieldIn(next, name));
    if (field === CONFLICT) return field;
    if (field === undefined) merged.delete(name);
    else merged.set(name, field);
  }
  return Object.fromEntries(merged);
}

function mergeBy({ kind, magnitude }: Rule, current: Field, old: Field, next: Field): Field | typeof CONFLICT {
  if (kind === "max" || kind === "min") {
    const hasBoth = (current ?? null) !== null && (next ?? null) !== null;
    return hasBoth && order(magnitude(current), magnitude(next)) * (kind === "max" ? 1 : -1) > 0 ? current : next;
  }
  if (order(current, old) === 0 || (kind !== "strict" && current === undefined && next === undefined)) return next;
  const [now, before, after] = [current, old, next].map((value) => value ?? (kind === "set" ? [] : 0));
  if (kind === "counter" && typeof now === "number" && typeof before === "number" && typeof after === "number") return now + (after - before);
  if (kind === "set" && Array.isArray(now) && Array.isArray(before) && Array.isArray(after)) {
    return without([...now, ...without(after, before)], without(before, after));
  }
  return CONFLICT;
}
