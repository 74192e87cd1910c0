import type { Document, Json } from "../api/types";
import { columnOf, type Column } from "../column/column";
import type { Declarations } from "../table/declarations";
import { csvCellOf, jsonOf } from "../text";
import { fieldOf, FieldSurvey, isDocument } from "./values";

/** `spreadsheet` is CSV for spreadsheet programs. */
export type ExportFormat = "json" | "ndjson" | "csv" | "spreadsheet";

export const FORMATS: Record<ExportFormat, { label: string; type: string; ending: string; title: string }> = {
  json: { label: "JSON", type: "application/json", ending: "json", title: "One array of all rows" },
  ndjson: { label: "NDJSON", type: "application/x-ndjson", ending: "ndjson", title: "One row in each line" },
  csv: { label: "CSV", type: "text/csv", ending: "csv", title: "For programs: each value as it is" },
  spreadsheet: {
    label: "Spreadsheet",
    type: "text/csv",
    ending: "csv",
    title: "For Excel and others: text that begins with =, +, - or @ stays text",
  },
};

/** How the grid shows the exported rows. Fields that `columns` lacks follow these. */
export interface TableLayout {
  table: Declarations;
  columns: readonly string[];
}

/** Without a byte-order mark, spreadsheet programs do not recognise UTF-8. */
export const BYTE_ORDER_MARK = "\uFEFF";

/**
 * Writes rows into a file while they arrive. The browser keeps large files on disk, so the rows
 * need not fit into the page's memory together.
 */
export async function writeFile(
  batches: AsyncIterable<readonly Json[]>,
  format: ExportFormat,
  onrows: (count: number) => void = () => {},
  layout?: TableLayout,
): Promise<Blob> {
  const leading = layout?.columns ?? [];
  const declared = new Map(leading.map((name) => [name, layout && columnOf(layout.table, name)]));
  const isCsv = format === "csv" || format === "spreadsheet";
  const lineOf = (row: Json): string => (isCsv || !layout || !isDocument(row) ? JSON.stringify(row) : jsonLine(row, declared));

  const survey = new FieldSurvey();
  const lines: Blob[] = [];
  let count = 0;
  let documentsOnly = true;
  for await (const rows of batches) {
    if (rows.length === 0) continue;
    survey.add(rows);
    documentsOnly &&= rows.every(isDocument);
    const separator = format === "json" && count > 0 ? ",\n" : "";
    const end = format === "json" ? "" : "\n";
    lines.push(new Blob([separator, rows.map(lineOf).join(format === "json" ? ",\n" : "\n"), end]));
    count += rows.length;
    onrows(count);
  }
  const type = FORMATS[format].type;
  if (format === "json") return new Blob(["[\n", ...lines, "\n]\n"], { type });
  if (format === "ndjson") return new Blob(lines, { type });

  // Now that all columns are known, read the rows again.
  const columns = documentsOnly ? [...new Set([...leading, ...survey.columns()])] : ["value"];
  const safe = format === "spreadsheet";
  const cellsOf = (row: Json): string[] => columns.map((name) => csvCellOf(declared.get(name), documentsOnly ? fieldOf(row as Document, name) : row, safe));
  const parts: BlobPart[] = [safe ? BYTE_ORDER_MARK : "", csvLine(columns.map((name) => csvCell(name, safe)))];
  for (const part of lines) {
    const rows = (await part.text()).trimEnd().split("\n").map((line) => JSON.parse(line) as Json);
    parts.push(new Blob(rows.map((row) => csvLine(cellsOf(row)))));
  }
  return new Blob(parts, { type });
}

/** Lets the browser save a file. */
export function save(file: Blob, format: ExportFormat, name: string): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(file);
  link.download = `${name}.${FORMATS[format].ending}`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** Writes the fields of a document, those of `leading` first. */
function jsonLine(document: Document, leading: ReadonlyMap<string, Column | undefined>): string {
  const fields = [...new Set([...leading.keys(), ...Object.keys(document)])].flatMap((name) => {
    const value = fieldOf(document, name);
    return value === undefined ? [] : [`${JSON.stringify(name)}:${jsonOf(leading.get(name), value)}`];
  });
  return `{${fields.join(",")}}`;
}

/** RFC 4180 ends a line with CRLF. */
const csvLine = (cells: readonly string[]): string => `${cells.join(",")}\r\n`;

/** Formats a cell of CSV. With `safe`, spreadsheets do not read it as a formula. */
export const csvCell = (value: Json | undefined, safe: boolean): string => csvCellOf(undefined, value, safe);
