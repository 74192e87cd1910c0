import type { SqlColumn, SqlResult } from "../api/sql";
import type { Document, Json } from "../api/types";
import { BYTE_ORDER_MARK, csvCell, FORMATS, type ExportFormat } from "../lib/export";

/** Whether a column contains numbers. */
export function isNumeric({ data_type }: SqlColumn): boolean {
  return /^(?:smallint|integer|bigint|real|double precision|numeric(?:\(.*\))?)$/.test(data_type);
}

/** Distinct keys for the columns. A repeated name gets a number. */
export function keysOf(schema: readonly SqlColumn[]): string[] {
  const taken = new Set(schema.map(({ name }) => name));
  const seen = new Set<string>();
  return schema.map(({ name }) => {
    let key = name;
    for (let number = 2; seen.has(name) && taken.has(key); number++) key = `${name}_${number}`;
    seen.add(name);
    taken.add(key);
    return key;
  });
}

/** The rows as objects. */
export function documentsOf({ schema, rows }: SqlResult, convert: (text: string, column: SqlColumn) => Json): Document[] {
  const keys = keysOf(schema);
  return rows.map((row) => Object.fromEntries(schema.map((column, at) => [keys[at], typeof row[at] === "string" ? convert(row[at], column) : null])));
}

/** A value for the grid, in which numbers stay texts. */
export function exactValue(text: string, column: SqlColumn): Json {
  return column.data_type === "boolean" ? text === "t" : text;
}

/** A value for a chart, which needs numbers and times, but not all their digits. */
export function drawnValue(text: string, column: SqlColumn): Json {
  if (isNumeric(column)) return Number.isFinite(Number(text)) ? Number(text) : null;
  const time = /^(?:date|timestamp)/.test(column.data_type) ? /^([\d-]+)(?: ([\d:.]+))?(?:([+-]\d\d)(:\d\d)?)?$/.exec(text) : null;
  if (!time) return exactValue(text, column);
  const timezone = `${time[3] ?? "+00"}${time[4] ?? ":00"}`;
  return { $reql_type$: "TIME", epoch_time: Date.parse(`${time[1]}T${time[2] ?? "00:00"}${timezone}`) / 1000, timezone };
}

/** The rows as JSON objects, with their columns in order and all digits. */
export function jsonLinesOf({ schema, rows }: SqlResult): string[] {
  const keys = keysOf(schema).map((key) => JSON.stringify(key));
  return rows.map((row) => `{${schema.map((column, at) => `${keys[at]}:${jsonOf(row[at] ?? null, column)}`).join(",")}}`);
}

function jsonOf(text: string | null, column: SqlColumn): string {
  if (text === null) return "null";
  const isJson = /^jsonb?$/.test(column.data_type) || (isNumeric(column) && /\d/.test(text));
  return isJson ? text.replaceAll(/[\r\n]/g, " ") : JSON.stringify(exactValue(text, column));
}

export function fileOf(result: SqlResult, format: ExportFormat): Blob {
  const { type } = FORMATS[format];
  if (format === "json") return new Blob(["[\n", jsonLinesOf(result).join(",\n"), "\n]\n"], { type });
  if (format === "ndjson") return new Blob([jsonLinesOf(result).join("\n"), "\n"], { type });
  const safe = format === "spreadsheet";
  const head = result.schema.map(({ name }) => csvCell(name, safe));
  const rows = result.rows.map((row) => result.schema.map((column, at) => (row[at] === "" ? '""' : csvCell(row[at], safe && !isNumeric(column)))));
  return new Blob([safe ? BYTE_ORDER_MARK : "", ...[head, ...rows].map((cells) => `${cells.join(",")}\r\n`)], { type });
}
