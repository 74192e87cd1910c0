import type { Document, Json } from "../api/types";
import { plural } from "./format";
import { isDocument, printShort, typeOf, type ValueType } from "./values";

/** A line of the tree. */
export interface TreeLine {
  /** The unique path to the value: names and positions. */
  path: string;
  depth: number;
  /** The field name or position; null at the top level. */
  label: string | null;
  type: ValueType;
  /** The value, or a summary of a branch. */
  text: string;
  /** The number of entries in a branch, as text. */
  size: string;
  branch: boolean;
  open: boolean;
}

/** The branches that are expanded or collapsed. */
export interface TreeState {
  /** Branches above this depth are expanded by default. */
  openDepth: number;
  turned: ReadonlySet<string>;
}

/** Maximum number of entries of a branch that are shown. */
export const ENTRIES_MAX = 10_000;
/** Maximum number of fields in the summary of a branch, and of an object inside it. */
const SUMMARY_FIELDS_MAX = 6;
const INNER_FIELDS_MAX = 5;
const SUMMARY_LENGTH_MAX = 240;
const BRIEF_LENGTH_MAX = 40;

/** Returns the lines for some values. */
export function flatten(values: readonly Json[], state: TreeState): TreeLine[] {
  const lines: TreeLine[] = [];
  const many = values.length > 1;
  values.forEach((value, index) => addLine(lines, value, many ? String(index) : null, String(index), 0, state));
  return lines;
}

export function turn(turned: ReadonlySet<string>, path: string): Set<string> {
  const next = new Set(turned);
  if (!next.delete(path)) next.add(path);
  return next;
}

function addLine(
  lines: TreeLine[],
  value: Json,
  label: string | null,
  path: string,
  depth: number,
  state: TreeState,
): void {
  const type = typeOf(value);
  const branch = (type === "array" && (value as Json[]).length > 0) || (type === "object" && hasFields(value));
  const open = branch && (depth < state.openDepth) !== state.turned.has(path);
  lines.push({ path, depth, label, type, text: branch ? summary(value) : printShort(value, 2000), size: branch ? sizeOf(value) : "", branch, open });
  if (!open) return;
  const entries = Array.isArray(value) ? value.map((item, index) => [String(index), item] as const) : Object.entries(value as Document);
  for (const [name, entry] of entries.slice(0, ENTRIES_MAX)) {
    addLine(lines, entry, name, path + JSON.stringify(name), depth + 1, state);
  }
  if (entries.length <= ENTRIES_MAX) return;
  const text = `${plural(entries.length - ENTRIES_MAX, "more entry", "more entries")} not shown`;
  lines.push({ path: `${path}…`, depth: depth + 1, label: null, type: "null", text, size: "", branch: false, open: false });
}

function hasFields(value: Json): boolean {
  return isDocument(value) && Object.keys(value).length > 0;
}

/** Summarises the first fields, including those of nested objects, so that a change shows which document it concerns. */
function summary(value: Json): string {
  if (Array.isArray(value)) return sizeOf(value);
  const text = fieldsOf(value as Document, SUMMARY_FIELDS_MAX, (field) =>
    hasFields(field) && typeOf(field) === "object" ? `{ ${fieldsOf(field as Document, INNER_FIELDS_MAX, briefly)} }` : briefly(field),
  );
  return text.length > SUMMARY_LENGTH_MAX ? `${text.slice(0, SUMMARY_LENGTH_MAX)}…` : text;
}

function fieldsOf(document: Document, fields_max: number, print: (field: Json) => string): string {
  const fields = Object.entries(document);
  const shown = fields.slice(0, fields_max).map(([name, field]) => `${name}: ${print(field)}`);
  return [...shown, ...(fields.length > fields_max ? ["…"] : [])].join(", ");
}

function sizeOf(value: Json): string {
  return Array.isArray(value) ? plural(value.length, "item") : plural(Object.keys(value as Document).length, "field");
}

function briefly(value: Json): string {
  if (Array.isArray(value)) return value.length === 0 ? "[]" : `[${plural(value.length, "item")}]`;
  if (typeOf(value) === "object") return hasFields(value) ? "{…}" : "{}";
  if (typeof value !== "string") return printShort(value, BRIEF_LENGTH_MAX);
  return JSON.stringify(value.slice(0, BRIEF_LENGTH_MAX)) + (value.length > BRIEF_LENGTH_MAX ? "…" : "");
}
