/** A rectangle of cells, between the selected one and that at which the selection has begun. */

export interface Cell {
  row: number;
  column: number;
}

/** The ends are not included. */
export interface Range {
  top: number;
  bottom: number;
  left: number;
  right: number;
}

/** Rows that are not loaded are fetched for a copy, and the browser only waits a moment for the text. */
export const COPIED_ROWS_MAX = 10_000;

export function rangeOf(cursor: Cell, anchor: Cell | null): Range {
  const other = anchor ?? cursor;
  return {
    top: Math.min(cursor.row, other.row),
    bottom: Math.max(cursor.row, other.row) + 1,
    left: Math.min(cursor.column, other.column),
    right: Math.max(cursor.column, other.column) + 1,
  };
}

export const sizeOfRange = ({ top, bottom, left, right }: Range): number => (bottom - top) * (right - left);

export const isInRange = ({ top, bottom, left, right }: Range, row: number, column: number): boolean => row >= top && row < bottom && column >= left && column < right;
