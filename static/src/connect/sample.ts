/** Makes up a row of a table for examples. It has none of the stored values, because examples get shared. */
import type { Document, Json } from "../api/types";
import { columnOf, elementOf, isJsonType, isMomentType, isNumberType, isRequired, RANDOM_UUID, type Column } from "../column/column";
import { exampleOf } from "../column/entry";
import type { TableInfo } from "../lib/catalog.svelte";
import { columnsOf, fieldOf, isDocument } from "../lib/values";
import { computedFields, primaryColumns } from "../table/declarations";
import { parseEntry, valueOfType } from "../text";

export interface ExampleField {
  name: string;
  /** As a write takes it. */
  value: Json;
  /** As a search needs it. */
  stored: Json;
  /** As literals of these languages. */
  sql: string;
  graphql: string;
}

export interface ExampleTable {
  database: string;
  name: string;
  /** The primary key of the row. */
  key: Json;
  /** The fields that find the row in SQL and GraphQL. */
  identity: ExampleField[];
  /** A new row, without what the server fills in. */
  row: ExampleField[];
  change: ExampleField[];
  /** The name that is set for GraphQL, or else the table's own. Null if GraphQL does not serve the table. */
  servedAs: string | null;
}

/** Number of fields up to which optional ones are added. */
const FIELDS_MAX = 6;
/** The types by which fields without a declaration get their examples. */
const SAMPLED_TYPES: Record<string, string> = { string: "text", number: "integer", boolean: "boolean" };

export function exampleTableOf(table: TableInfo, sample: readonly Document[]): ExampleTable {
  const keyNames = primaryColumns(table);
  const names = new Set([...keyNames, ...(table.columns ?? []).map(({ name }) => name), ...columnsOf(sample)]);
  const known = [...names].flatMap((name) => columnOf(table, name) ?? sampledColumn(name, sample, keyNames) ?? []);
  const written = known.filter(({ name }) => !computedFields(table).includes(name));

  // A key is given unless it is counted, so that the other examples find the row that this one inserts.
  const isNeeded = (column: Column): boolean => isRequired(column) || (keyNames.includes(column.name) && (column.initial === null || column.initial === RANDOM_UUID));
  // A made-up value would refer to no row, or to no file.
  const isFree = ({ name, files }: Column): boolean => !files && !keyNames.includes(name) && !table.foreign_keys?.some((key) => key.columns.includes(name));
  const needed = written.filter(isNeeded);
  const optional = written.filter((column) => !isNeeded(column) && isFree(column) && column.initial === null && column.scalar !== "bytea");
  const shown = [...needed, ...optional.slice(0, Math.max(FIELDS_MAX - needed.length, 0))];

  const keyFields = keyNames.flatMap((name) => known.filter((column) => column.name === name)).map(exampleField);
  const row = written.filter((column) => shown.includes(column)).map(exampleField);
  return {
    database: table.db,
    name: table.name,
    key: table.key_columns ? keyFields.map(({ stored }) => stored) : (keyFields[0]?.stored ?? "example"),
    identity: keyFields.length > 0 ? keyFields : written.slice(0, 1).map(exampleField),
    row,
    change: written.filter(isFree).slice(0, 1).map(exampleField),
    servedAs: table.graphql ? (table.graphql.name ?? table.name) : null,
  };
}

/** Returns undefined for a field with other than plain values. An unknown key is a text. */
function sampledColumn(name: string, sample: readonly Document[], keyNames: string[]): Column | undefined {
  const value = sample.map((document) => fieldOf(document, name) ?? null).find((each) => each !== null);
  const scalar = SAMPLED_TYPES[typeof value] ?? (keyNames.includes(name) ? "text" : undefined);
  if (scalar === undefined) return undefined;
  return { name, scalar, isArray: false, label: scalar, choices: null, isNullable: true, initial: null, generated: null };
}

function exampleField(column: Column): ExampleField {
  const { name, scalar, isArray } = column;
  const element = elementOf(column);
  const text = exampleText(element);
  const value = valueOfType(scalar, text);
  const stored = parseEntry(element, text);

  const isBare = isNumberType(scalar) || scalar === "boolean";
  const sqlText = isArray ? `{${isBare ? text : `"${text.replaceAll(/["\\]/g, "\\$&")}"`}}` : text;
  const sql = isBare && !isArray ? text : `'${sqlText.replaceAll("'", "''")}'`;
  const graphql = graphqlLiteral(scalar, value);
  return isArray ? { name, value: [value], stored: [stored], sql, graphql: `[${graphql}]` } : { name, value, stored, sql, graphql };
}

function exampleText(element: Column): string {
  const { scalar, choices } = element;
  if (scalar === "boolean") return "true";
  if (isNumberType(scalar)) return /^numeric\((\d+), \1\)$/.test(scalar) ? "0" : "1";
  if (scalar.startsWith("timestamp")) return "2026-01-31T12:00:00Z";

  const length = Number(/char\((\d+)\)/.exec(scalar)?.[1] ?? Infinity);
  return choices?.[0] ?? exampleOf(element) ?? "example".slice(0, length);
}

function graphqlLiteral(scalar: string, value: Json): string {
  if (isJsonType(scalar)) return "{a: 1}";
  if (isDocument(value)) return JSON.stringify(value["data"]);
  if (isMomentType(scalar)) return JSON.stringify(scalar === "date" ? `${String(value)}T00:00:00Z` : value);
  return JSON.stringify(scalar === "bigint" || scalar.startsWith("numeric") ? String(value) : value);
}
