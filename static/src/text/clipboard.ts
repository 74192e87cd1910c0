/** Reads and writes the text that spreadsheets exchange over the clipboard. */
import type { Json } from "../api/types";
import type { Column } from "../column/column";
import { draftOf } from "./draft";
import { textOf } from "./printing";

/** Null is a blank cell, as opposed to one with an empty text. */
export type CellText = string | null;

const SEPARATOR = /[\t\n]/g;

export function copiedText(column: Column | undefined, value: Json | undefined): CellText {
  if (value === undefined || value === null) return null;
  if (column) return textOf(column, value);
  return typeof value === "string" ? value : draftOf(value).text;
}

/**
 * Returns the rows of tab-separated text. Spreadsheets quote a cell that has a tab or a line break, and some also one that has
 * a quote. Other quotes are part of the value, as in `"Heroes"` or `5" disk`. Two quotes alone are an empty text.
 */
export function parseCells(clipboard: string): CellText[][] {
  const text = withLineFeeds(clipboard);
  const rows: CellText[][] = [];
  let row: CellText[] = [];
  for (let start = 0; ; ) {
    const { value, end } = quotedCell(text, start) ?? plainCell(text, start);
    row.push(value);
    start = end + 1;
    if (text[end] === "\t") continue;
    rows.push(row);
    row = [];
    // A line break at the end begins no further row.
    if (start >= text.length) return rows;
  }
}

/** The opposite of `parseCells`. */
export function printCells(rows: readonly (readonly CellText[])[]): string {
  const printCell = (text: CellText): string => (text !== null && /["\t\n\r]|^$/.test(text) ? `"${text.replaceAll('"', '""')}"` : (text ?? ""));
  const lines = rows.map((row) => row.map(printCell).join("\t"));
  // A last line that is empty would be taken for the end of the one before.
  return lines.join("\n") + (lines.at(-1) === "" ? "\n" : "");
}

export const withLineFeeds = (text: string): string => text.replaceAll(/\r\n?/g, "\n");

interface Cell {
  value: CellText;
  /** The position of the separator after it. */
  end: number;
}

function plainCell(text: string, start: number): Cell {
  SEPARATOR.lastIndex = start;
  const end = SEPARATOR.exec(text)?.index ?? text.length;
  return { value: text.slice(start, end) || null, end };
}

function quotedCell(text: string, start: number): Cell | null {
  if (text[start] !== '"') return null;
  let closing = text.indexOf('"', start + 1);
  while (closing >= 0 && text[closing + 1] === '"') closing = text.indexOf('"', closing + 2);
  const content = text.slice(start + 1, closing);
  const isWhole = closing >= 0 && ["\t", "\n", undefined].includes(text[closing + 1]);
  return isWhole && /["\t\n]|^$/.test(content) ? { value: content.replaceAll('""', '"'), end: closing + 1 } : null;
}
