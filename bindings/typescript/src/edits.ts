/** Optimistic writes: what a write will probably do to documents, and how a live result looks with that. */

import { type Plan, tableOf, type Tables } from "./plan.js";
import { TERMS as T } from "./terms.js";
import { compare, type Document, fieldOf, isDocument, mapValues } from "./values.js";
import { constantOf, isTerm, MAKE_ARRAY, type Wire } from "./wire.js";

/** The expected effect of a write on one document. */
export interface Edit {
  /** `db.table` */
  table: string;
  /** The primary key as JSON. */
  key: string;
  /** Returns the new document. Undefined stands for a missing one. */
  apply(row: unknown): unknown;
  /** Whether the document from the server already shows the write. */
  isShownBy(row: unknown): boolean;
}

/** Merges as `update` does. */
function merge(row: unknown, change: unknown): unknown {
  if (!isDocument(row) || !isDocument(change)) return change;
  return { ...row, ...mapValues(change, (value, name) => merge(fieldOf(row, name), value)) };
}

/** Whether a value has all fields of `part`. The server's time differs from the estimate `now`. */
function contains(value: unknown, part: unknown, now: Date): boolean {
  if (!isDocument(part)) return part === now || compare(value, part) === 0;
  return Object.entries(part).every(([name, field]) => contains(fieldOf(value, name), field, now));
}

/** Returns the documents or changes of a write. Fields that the server computes are left out. */
export function valuesOf(write: Wire): unknown {
  if (!isTerm(write, T.insert.id, T.update.id, T.replace.id)) return undefined;
  const known = (wire: Wire | undefined): unknown => {
    if (!isDocument(wire)) return constantOf(wire);
    return Object.fromEntries(Object.entries(mapValues(wire, (field) => constantOf(field))).filter(([, value]) => value !== undefined));
  };
  const argument = write[1][1];
  return isTerm(argument, MAKE_ARRAY) ? argument[1].map(known) : known(argument);
}

/** Returns the edits of an `insert` with primary keys, or of an `update`, `replace` or `delete` after `get`. */
export function editsOf(write: Wire, tables: Tables, defaultsOf: (table: string) => Document): Edit[] {
  if (!isTerm(write, T.insert.id, T.update.id, T.replace.id, T.delete.id)) return [];
  const [id, [target, argument], options] = write;
  const { table, primaryKey } = tableOf(target, tables);
  const now = new Date();
  const value = constantOf(argument, now);
  const edit = (key: unknown, apply: Edit["apply"], isShownBy: Edit["isShownBy"]): Edit[] =>
    table && key !== undefined ? [{ table, key: JSON.stringify(key), apply, isShownBy }] : [];
  if (id === T.insert.id) {
    const conflict = options?.["conflict"];
    const defaults = table ? defaultsOf(table) : {};
    const insert = (added: Document) => (row: unknown) =>
      row === undefined || conflict === "replace" ? { ...defaults, ...added } : conflict === "update" ? merge(row, added) : row;
    const documents = [value].flat().filter(isDocument);
    return documents.flatMap((added) => edit(fieldOf(added, primaryKey), insert(added), (row) => contains(row, added, now)));
  }
  const key = isTerm(target, T.get.id) ? constantOf(target[1][1]) : undefined;
  if (id === T.delete.id) return edit(key, () => undefined, (row) => row === undefined);
  if (!isDocument(value)) return [];
  const isShownBy = (row: unknown): boolean => row === undefined || contains(row, value, now);
  return edit(key, (row) => (id === T.replace.id ? value : row && merge(row, value)), isShownBy);
}

/** Returns rows by their primary keys as JSON. */
export function byKey(rows: unknown[], plan: Plan): Map<string, unknown> {
  return new Map(rows.map((row, at) => [JSON.stringify(fieldOf(row, plan.primaryKey)) ?? `#${at}`, row]));
}

/** Applies edits to the rows of a live query. A new row appears only if it certainly belongs there. */
export function withEdits(rows: unknown[], edits: Iterable<Edit>, plan: Plan): unknown[] {
  const result = byKey(rows, plan);
  for (const { key, apply } of edits) {
    const row = apply(result.get(key));
    const hasPlace = !plan.hasOffsets || fieldOf(row, plan.order[0]![0]) !== undefined;
    if (row !== undefined && (result.has(key) ? plan.selects(row) !== false : plan.selects(row) && hasPlace)) result.set(key, row);
    else result.delete(key);
  }
  return [...result.values()];
}
