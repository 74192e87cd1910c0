import type { Document, Json } from "../api/types";
import type { FieldPath } from "../grid/conditions";
import { printShort, typeOf, type ValueType } from "../lib/values";
import { binsOf, type Bin } from "./bins";

/** A field in a sample of documents. */
export interface FieldSummary {
  path: FieldPath;
  /** The fraction of documents, or of enclosing objects, that contain the field. */
  share: number;
  /** The types of its values with their fractions, most frequent first. */
  types: { type: ValueType; share: number }[];
  /** The minimum and maximum of numbers and times. */
  range: [string, string] | null;
  /** Frequent values with their fractions, if values repeat. */
  values: { value: Json; text: string; share: number }[];
  hasMoreValues: boolean;
  /** The histogram of numbers or times, if they have many values. */
  bins: Bin[];
  /** Whether all values in the sample differ. */
  unique: boolean;
}

interface Collected {
  path: FieldPath;
  /** Number of enclosing objects or arrays. */
  parent: () => number;
  count: number;
  types: Map<ValueType, number>;
  /** How often each value occurs, by its JSON. */
  texts: Map<string, number>;
  /** The numbers, and the times as seconds. */
  amounts: number[];
  ends: [Json, Json] | null;
}

export const ITEMS = null;
/** Maximum number of fields, because documents that are used as dictionaries can have any number. */
export const FIELDS_MAX = 500;
const TEXTS_MAX = 1000;
const VALUES_SHOWN = 8;
/** Maximum number of elements of an array that are analysed. */
const ITEMS_MAX = 50;

/** Returns the fields of some documents, including nested ones. */
export function summarize(documents: readonly Document[]): FieldSummary[] {
  const fields = new Map<string, Collected>();
  const collect = (value: Json, path: FieldPath, parent: () => number): void => {
    const name = JSON.stringify(path);
    const known = fields.get(name);
    if (!known && fields.size >= FIELDS_MAX) return;
    const field = known ?? { path, parent, count: 0, types: new Map(), texts: new Map(), amounts: [], ends: null };
    fields.set(name, field);
    note(field, value);
    if (Array.isArray(value)) {
      for (const item of value.slice(0, ITEMS_MAX)) collect(item, [...path, ITEMS], () => fields.get(JSON.stringify([...path, ITEMS]))?.count ?? 0);
    } else if (typeOf(value) === "object") {
      const around = (): number => field.types.get("object") ?? 0;
      for (const [inner, part] of Object.entries(value as Document)) collect(part, [...path, inner], around);
    }
  };
  for (const document of documents) {
    for (const [name, value] of Object.entries(document)) collect(value, [name], () => documents.length);
  }
  return ordered([...fields.values()]).map(summaryOf);
}

function note(field: Collected, value: Json): void {
  const type = typeOf(value);
  field.count += 1;
  field.types.set(type, (field.types.get(type) ?? 0) + 1);
  if (type === "object" || type === "array" || type === "null") return;
  const text = JSON.stringify(value);
  if (field.texts.has(text) || field.texts.size < TEXTS_MAX) field.texts.set(text, (field.texts.get(text) ?? 0) + 1);
  if (type !== "number" && type !== "time") return;
  field.amounts.push(amount(value));
  const [least, most] = field.ends ?? [value, value];
  field.ends = [amount(value) < amount(least) ? value : least, amount(value) > amount(most) ? value : most];
}

const amount = (value: Json): number => (typeof value === "number" ? value : Number((value as Document)["epoch_time"]));

/** Order fields by frequency, each followed by its nested fields. */
function ordered(fields: Collected[]): Collected[] {
  const inside = (path: FieldPath): Collected[] =>
    fields
      .filter((field) => field.path.length === path.length + 1 && path.every((part, at) => field.path[at] === part))
      .sort((left, right) => right.count - left.count)
      .flatMap((field) => [field, ...inside(field.path)]);
  return inside([]);
}

function summaryOf({ path, parent, count, types, texts, amounts, ends }: Collected): FieldSummary {
  const byCount = ([, left]: [unknown, number], [, right]: [unknown, number]): number => right - left;
  const numeric = [...types.keys()].every((type) => type === "number" || type === "time" || type === "null");
  const frequent = [...texts].filter(([, times]) => times > 1 || texts.size * 2 <= count).sort(byCount).slice(0, VALUES_SHOWN);
  // Different items of one array could meet the two bounds of a range.
  const hasBins = numeric && texts.size > VALUES_SHOWN && types.has("time") !== types.has("number") && !path.includes(ITEMS);
  return {
    path,
    share: count / (parent() || count),
    types: [...types].sort(byCount).map(([type, times]) => ({ type, share: times / count })),
    range: ends && numeric ? [printShort(ends[0]), printShort(ends[1])] : null,
    values: frequent.map(([json, times]) => {
      const value = JSON.parse(json) as Json;
      return { value, text: printShort(value, 60), share: times / count };
    }),
    hasMoreValues: texts.size > frequent.length,
    bins: hasBins ? binsOf(amounts, count, types.has("time")) : [],
    unique: count > 1 && texts.size === Math.min(count, TEXTS_MAX),
  };
}
