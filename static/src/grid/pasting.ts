/** Turns a block of pasted cells into edits. */
import type { Document, Json } from "../api/types";
import { columnOf, holdsText } from "../column/column";
import { kindOf, type FieldKind } from "../document/fields";
import { formatCount, plural } from "../lib/format";
import { equalJson, fieldOf, printShort } from "../lib/values";
import { computedFields, isFixed, type Declarations } from "../table/declarations";
import type { Edit } from "../table/edits";
import { copiedText, parseEntry, valueOfKind, type CellText } from "../text";
import type { Range } from "./range";

/** A block is written in one transaction, and undone in another. */
export const PASTED_ROWS_MAX = 1000;

export interface Block {
  cells: CellText[][];
  table: Declarations;
  /** The visible columns, from the selected one on. */
  columns: string[];
  /** The usual kinds of their values, which count for fields without a declaration. */
  kinds: ReadonlyMap<string, FieldKind>;
}

/** A pasted value would change the primary key of a document. Its row may be meant as a new one. */
export class KeyChange extends Error {}

/** Throws if a block is too large for the grid. */
export function checkSize({ cells, columns }: Block): void {
  if (cells.length > PASTED_ROWS_MAX) throw new Error(`The block has ${plural(cells.length, "row")}. Paste up to ${formatCount(PASTED_ROWS_MAX)}, or import a file.`);
  const width = Math.max(...cells.map((row) => row.findLastIndex((text) => text !== null) + 1));
  if (width > columns.length) throw new Error(`The block has ${plural(width, "column")}, but the grid has ${columns.length} from the selected cell on.`);
}

/** Repeats a single value over a range of cells, as spreadsheets do. A larger block stays as it is. */
export function fillRange(cells: CellText[][], { top, bottom, left, right }: Range): CellText[][] {
  const [text = null, ...others] = cells.flat();
  if (others.length > 0) return cells;
  if (bottom - top > PASTED_ROWS_MAX) throw new Error(`The range has ${plural(bottom - top, "row")}. Paste into up to ${formatCount(PASTED_ROWS_MAX)}, or use Edit all.`);
  return Array.from({ length: bottom - top }, () => Array.from({ length: right - left }, () => text));
}

/** Returns the edits that write a block over some documents. Rows beyond them become new documents. */
export function editsOfBlock(block: Block, documents: readonly Document[]): Edit[] {
  return block.cells.flatMap((row, at): Edit[] => {
    const before = documents[at] ?? null;
    const fields = block.columns.slice(0, row.length).flatMap((column, position) => {
      const text = row[position] ?? null;
      try {
        const value = newValue(block, column, text, before);
        return value === undefined ? [] : [[column, value] as const];
      } catch (error) {
        const where = block.cells.length > 1 ? `Row ${at + 1} of the block has` : "The clipboard has";
        const message = `${where} “${printShort(text ?? "", 40)}” for ${column}. ${(error as Error).message}`;
        throw error instanceof KeyChange ? new KeyChange(message) : new Error(message);
      }
    });
    return fields.length > 0 ? [{ before, after: { ...before, ...Object.fromEntries(fields) } }] : [];
  });
}

/** Returns undefined if the field stays as it is, or is left to the server. */
function newValue({ table, kinds }: Block, column: string, text: CellText, before: Document | null): Json | undefined {
  const old = before ? fieldOf(before, column) : undefined;
  if (!before && computedFields(table).includes(column)) return undefined;
  const declared = columnOf(table, column);
  const kind = old === undefined || old === null ? (kinds.get(column) ?? "text") : kindOf(old);
  const isBlank = text === null || (text === "" && !(declared ? holdsText(declared) : kind === "text"));
  // A blank cell leaves a new document its defaults.
  if (isBlank && (old === undefined || old === null)) return undefined;
  if (old !== undefined && text === copiedText(declared, old)) return undefined;

  let value: Json;
  if (isBlank) value = declared && !declared.isNullable && holdsText(declared) ? "" : null;
  else value = declared ? parseEntry(declared, text) : valueOfKind(kind, text);
  if (equalJson(value, old)) return undefined;
  if (before && isFixed(table, column)) throw new KeyChange("This column cannot be changed in a stored document.");
  return value;
}

/** Returns the current versions of some documents. Throws if others have changed what a block would overwrite. */
export function checkUnchanged({ cells, columns }: Block, seen: readonly Document[], stored: readonly (Document | null)[]): Document[] {
  return seen.map((document, at) => {
    const current = stored[at];
    if (!current) throw new Error("Another user has deleted one of these documents.");
    const changed = columns.slice(0, cells[at]?.length).find((column) => !equalJson(fieldOf(current, column), fieldOf(document, column)));
    if (changed !== undefined) throw new Error(`Another user has changed ${changed} in one of these documents.`);
    return current;
  });
}
