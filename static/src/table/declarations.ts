import type { Document, Json } from "../api/types";
import type { FieldKind } from "../document/fields";
import { fieldOf, hasMicroseconds, printShort, printTime, typeOf } from "../lib/values";
import { NUMBER_DIGITS_MAX } from "../text/digits";

/** The settings of a column of files. */
export interface FileLimits {
  bytes_max?: number;
  /** The allowed media types, such as `image/*`. */
  types?: string[];
  /** Their longer sides, in pixels. */
  thumbnails?: number[];
}

export interface DeclaredColumn extends FileLimits {
  name: string;
  /** As in PostgreSQL, such as `numeric(8, 2)` or `text[]`. */
  type: string;
  nullable?: boolean;
  default?: Json;
  default_function?: string;
  generator?: string;
  identity?: boolean;
  /** The first number of the identity. */
  start?: number;
}

export interface ForeignKey {
  name: string;
  columns: string[];
  db?: string;
  table: string;
  references: string[];
  on_delete: string;
  on_update: string;
  deferred?: { initially: boolean };
}

export interface UniqueKey {
  name: string;
  columns: string[];
}

export interface Trigger {
  name: string;
  timing: "before" | "after";
  events: string[];
  /** Those of `UPDATE OF`. */
  columns: string[];
  is_for_rows: boolean;
  condition: string | null;
  /** Its `database` is empty if that is the table's own. */
  function: { database: string; name: string };
  state: string;
}

/** One overload of a stored function. */
export interface StoredFunction {
  language: string;
  stability: string;
  is_definer: boolean;
  owner: string;
  parameters: { name: string }[];
  body: string;
}

/** What only SQL knows about a table. */
export interface SqlNotes {
  view?: { query: string; is_materialized: boolean };
  columns?: Record<string, { default?: { sql: string; reql: string }; enumeration?: { name: string; labels?: string[] }; generated?: string }>;
  /** The name of the constraint. */
  primary_key?: string;
  /** The keys and indexes that SQL has named. A unique key has `false` if it is only an index. */
  unique_keys?: Record<string, boolean>;
  foreign_keys?: Record<string, Json>;
  indexes?: Record<string, Json>;
  triggers?: Trigger[];
  /** Present if the table only stands for such an object. */
  functions?: StoredFunction[];
  enumeration?: Json;
  sequence?: Json;
}

/** What the configuration of a table says about its documents. */
export interface Declarations {
  primary_key: string;
  columns?: DeclaredColumn[];
  /** The columns from which the server forms the primary key. */
  key_columns?: string[];
  checks?: { name: string; function: string }[];
  unique_keys?: UniqueKey[];
  foreign_keys?: ForeignKey[];
  sql?: SqlNotes;
  table_type?: { kind: "user" | "shared" | "stream" | "deleted_rows" };
  /** Free for applications. The import of a file notes the order of its columns here. */
  data?: { column_order?: Json };
}

/** The field for a primary key that is not a column. */
export const HIDDEN_KEY = "_key";
const UPDATED = "_updated";
const KINDS: [RegExp, FieldKind][] = [
  [/\[\]$|^json|^bytea|^file$/, "code"],
  [/^(?:smallint|integer|bigint|real|double|numeric)/, "number"],
  [/^(?:date|timestamp)/, "time"],
  [/^boolean/, "switch"],
];

export const typeOfColumn = ({ columns }: Declarations, name: string): string => columns?.find((column) => column.name === name)?.type ?? "";

/** The columns of the primary key. There are none if the server generates a hidden key, as for a table of SQL without one. */
export function primaryColumns(table: Declarations): string[] {
  const isHidden = table.primary_key === HIDDEN_KEY && !typeOfColumn(table, HIDDEN_KEY);
  return table.key_columns ?? (isHidden ? [] : [table.primary_key]);
}

export const printPrimaryKey = (table: Declarations): string => primaryColumns(table).join(", ") || `${HIDDEN_KEY} (generated)`;

/** Whether a table only stands for a view, whose rows SQL computes. ReQL can neither read nor count them. */
export const isPlainView = ({ sql }: Declarations): boolean => sql?.view?.is_materialized === false;

/** Whether a table only stands for a type, a sequence or stored functions. */
export const isPlaceholder = ({ sql }: Declarations): boolean => Boolean(sql?.enumeration ?? sql?.sequence ?? sql?.functions);

/** The columns that SQL computes from the others. */
const generatedFields = ({ sql }: Declarations): string[] => Object.entries(sql?.columns ?? {}).flatMap(([name, { generated }]) => (generated ? [name] : []));

/** The default of a column as it was written, or null. */
export function defaultOf({ sql }: Declarations, column: DeclaredColumn): string | null {
  if (column.identity) return "identity";
  const compiled = column.default_function ?? column.generator ?? ("default" in column ? JSON.stringify(column.default) : null);
  const note = fieldOf(sql?.columns ?? {}, column.name)?.default;
  // ReQL can change a default without changing the note.
  if (note && (note.reql === compiled || ("default" in column && isJsonOf(note.reql, column.default)))) return note.sql;
  return column.default === undefined ? compiled : printShort(shownValue({ primary_key: "", columns: [column] }, column.name, column.default));
}

function isJsonOf(text: string, value: Json | undefined): boolean {
  try {
    return JSON.stringify(JSON.parse(text)) === JSON.stringify(value);
  } catch {
    return false;
  }
}

/** The fields that the server sets at each write. */
export const stampedFields = (table: Declarations): string[] => [...generatedFields(table), ...(table.table_type ? [UPDATED] : [])];

/** The fields that the server computes for a new document. */
export const computedFields = (table: Declarations): string[] => [...stampedFields(table), ...(table.key_columns ? [table.primary_key] : [])];

/** Whether users cannot change a field of a stored document. */
export const isFixed = (table: Declarations, name: string): boolean => [table.primary_key, ...(table.key_columns ?? []), ...stampedFields(table)].includes(name);

/** The order of the columns in the file from which a table was created. */
export function notedOrder({ data }: Declarations): string[] {
  return Array.isArray(data?.column_order) ? data.column_order.filter((name) => typeof name === "string") : [];
}

/** Returns the columns of an imported file in their order, then the declared ones, then other fields, then the computed ones. */
export function inDeclaredOrder(table: Declarations, fields: readonly string[]): string[] {
  const computed = computedFields(table);
  const present = new Set([...(table.columns ?? []).map(({ name }) => name), ...fields]);
  const all = new Set([...notedOrder(table).filter((name) => present.has(name)), ...present]);
  return [...all].sort((left, right) => computed.indexOf(left) - computed.indexOf(right));
}

/** The input for a declared column. */
export function declaredKind(table: Declarations, name: string): FieldKind | undefined {
  const type = typeOfColumn(table, name);
  // An input for numbers would round the decimals.
  if (type !== "bigint" && longNumbersOf(table, name)) return "text";
  return type ? (KINDS.find(([pattern]) => pattern.test(type))?.[1] ?? "text") : undefined;
}

/** A new document, with the declared columns that are null unless they get a value. */
export function templateOf(table: Declarations): Document {
  const leftOut = [...primaryColumns(table), ...computedFields(table)];
  const open = (table.columns ?? []).filter((column) => column.nullable !== false && defaultOf(table, column) === null && !leftOut.includes(column.name));
  return Object.fromEntries(open.map(({ name }) => [name, null]));
}

/** Which numbers a column stores as texts: those of a `bigint` beyond ±2^53, or all. */
export type LongNumbers = "bigint" | "decimal";

export function longNumbersOf(table: Declarations, name: string): LongNumbers | null {
  const type = typeOfColumn(table, name);
  if (type === "numeric" || Number(/^numeric\((\d+), -?\d+\)$/.exec(type)?.[1]) > NUMBER_DIGITS_MAX) return "decimal";
  return type === "bigint" ? type : null;
}

/** Returns a value as a reader expects it: a date without midnight, and a long number without padding. */
export function shownValue(table: Declarations, name: string, value: Json): Json {
  if (typeOf(value) === "time" && typeOfColumn(table, name) === "date") return printTime(value as Document).replace(/ .*/, "");
  if (typeof value !== "string" || !longNumbersOf(table, name)) return value;
  return value.includes(".") ? value.replace(/\.?0*$/, "") : value.replace(/^(-?)0+(?=\d)/, "$1");
}

/** Returns a value for a write. ReQL rounds times to milliseconds, but a declared timestamp keeps all digits of a text. */
export function writtenValue(table: Declarations, name: string, value: Json): Json {
  if (!hasMicroseconds(value) || !typeOfColumn(table, name).startsWith("timestamp")) return value;
  return Array.isArray(value) ? value.map((item) => writtenValue(table, name, item)) : printTime(value as Document);
}
