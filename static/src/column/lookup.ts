/** Finds the row that a foreign key is to refer to. */
import { Query, reql, tableQuery } from "../api/reql";
import type { Document, Json } from "../api/types";
import { predicateOf } from "../grid/conditions";
import type { Reference } from "../grid/references";
import { fieldOf } from "../lib/values";
import { computedFields, inDeclaredOrder, type Declarations } from "../table/declarations";
import { parseEntry, printedField } from "../text";
import { columnOf, holdsText } from "./column";

export const FOUND_MAX = 20;
/** Number of fields beside the key that describe a row. */
const DESCRIBING_MAX = 3;

/** Selects the rows that have a text within any string, or as a value of their key. */
export function lookupQuery({ key, to }: Reference, text: string): Query {
  const rows = reql`${tableQuery(to.db, to.name)}.hasFields(${key.references})`;
  if (text === "") return reql`${rows}.limit(${FOUND_MAX})`;

  const pattern = `(?i)${text.replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&")}`;
  const tests = [reql`row => row.values().contains(field => field.typeOf().eq("STRING").and(field.match(${pattern}).ne(null)))`];
  for (const name of key.references) {
    const value = keyValue(to, name, text);
    if (value !== null) tests.push(predicateOf({ path: [name], operator: "eq", value }, to));
  }

  const calls = tests.map((test) => reql`row.do(${test}).default(false)`);
  return reql`${rows}.filter(row => r.or(${new Query(calls.join(", "))})).limit(${FOUND_MAX})`;
}

/** Returns null if the text is no value of the column, or is already found as a part of a string. */
function keyValue(to: Declarations, name: string, text: string): Json {
  const column = columnOf(to, name);
  if (!column) return Number.isFinite(Number(text)) ? Number(text) : null;
  try {
    return holdsText(column) ? null : parseEntry(column, text);
  } catch {
    return null;
  }
}

/** The values that the columns of a foreign key need to refer to a row. */
export function referringValues({ key }: Reference, row: Document): Document {
  return Object.fromEntries(key.columns.map((name, at) => [name, fieldOf(row, key.references[at] ?? "") ?? null]));
}

/** Returns the key of a row, and some other fields by which a reader knows it. */
export function describeRow({ key, to }: Reference, row: Document): { key: string; about: string } {
  const print = (name: string): string => printedField(to, name, fieldOf(row, name) ?? null).text;
  const hidden = [...key.references, ...computedFields(to)];
  const others = inDeclaredOrder(to, Object.keys(row)).filter((name) => !hidden.includes(name) && (fieldOf(row, name) ?? null) !== null);

  // Names and titles say more than numbers.
  const isText = (name: string): number => Number(typeof fieldOf(row, name) === "string");
  const telling = others.toSorted((left, right) => isText(right) - isText(left)).slice(0, DESCRIBING_MAX);
  return { key: key.references.map(print).join(", "), about: telling.map(print).join(" · ") };
}
