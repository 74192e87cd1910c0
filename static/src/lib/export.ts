import type { Document, Json } from "../api/types";
import { fieldOf, FieldSurvey, isDocument, printShort, typeOf } from "./values";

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
): Promise<Blob> {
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
    lines.push(new Blob([separator, rows.map((row) => JSON.stringify(row)).join(format === "json" ? ",\n" : "\n"), end]));
    count += rows.length;
    onrows(count);
  }
  const type = FORMATS[format].type;
  if (format === "json") return new Blob(["[\n", ...lines, "\n]\n"], { type });
  if (format === "ndjson") return new Blob(lines, { type });
  // Now that all columns are known, read the rows again.
  const columns = documentsOnly ? survey.columns() : null;
  const safe = format === "spreadsheet";
  const parts: BlobPart[] = [safe ? BYTE_ORDER_MARK : "", csvLine(columns ?? ["value"], safe)];
  for (const part of lines) {
    const rows = (await part.text()).trimEnd().split("\n").map((line) => JSON.parse(line) as Json);
    parts.push(new Blob(rows.map((row) => csvLine(cellsOf(row, columns), safe))));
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

function cellsOf(row: Json, columns: readonly string[] | null): (Json | undefined)[] {
  return columns ? columns.map((name) => fieldOf(row as Document, name)) : [row];
}

/** Formats a line as in RFC 4180, with quotes where necessary and CRLF at the end. */
function csvLine(cells: readonly (Json | undefined)[], safe: boolean): string {
  return `${cells.map((value) => csvCell(value, safe)).join(",")}\r\n`;
}

/** Formats a cell of CSV. With `safe`, spreadsheets do not read it as a formula. */
export function csvCell(value: Json | undefined, safe: boolean): string {
  if (value === undefined || value === null) return "";
  const type = typeOf(value);
  const text = type === "string" ? (value as string) : type === "time" ? printShort(value) : JSON.stringify(value);
  // A spreadsheet would interpret such a text as a formula. Numbers can start with a minus sign.
  const guarded = safe && type !== "number" && /^[=+\-@\t\r]/.test(text) ? `'${text}` : text;
  return /[",\r\n]/.test(guarded) ? `"${guarded.replaceAll('"', '""')}"` : guarded;
}
