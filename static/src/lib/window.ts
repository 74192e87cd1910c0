/** The visible rows of a long list. */
export interface RowWindow {
  first: number;
  /** One past the last. */
  end: number;
  /** The position of the first row, in pixels from the top of the content. */
  top_px: number;
  /** Height of the content, in pixels. */
  height_px: number;
}

/** Maximum height of an element that browsers can display. */
export const CONTENT_HEIGHT_MAX_PX = 8_000_000;
/** Number of additional rows above and below the visible ones. */
const MARGIN_ROWS = 8;

/**
 * The rows in view. If all rows together are higher than a browser can draw, the scroll position is converted
 * in proportion.
 */
export function rowWindow(count: number, row_px: number, scroll_px: number, view_px: number): RowWindow {
  const full_px = count * row_px;
  const height_px = Math.min(full_px, CONTENT_HEIGHT_MAX_PX);
  const room_px = Math.max(height_px - view_px, 1);
  const scale = full_px > height_px ? (full_px - view_px) / room_px : 1;
  const virtual_px = Math.min(Math.max(scroll_px, 0), room_px) * scale;
  const visible = Math.floor(virtual_px / row_px);
  const first = Math.max(visible - MARGIN_ROWS, 0);
  const end = Math.min(visible + Math.ceil(view_px / row_px) + 1 + MARGIN_ROWS, count);
  return { first, end, top_px: first * row_px - virtual_px + scroll_px, height_px };
}

/** Returns by how many pixels the rows move for each pixel of scrolling. */
export function scrollScale(count: number, row_px: number, view_px: number): number {
  const full_px = count * row_px;
  const height_px = Math.min(full_px, CONTENT_HEIGHT_MAX_PX);
  return full_px > height_px ? (full_px - view_px) / Math.max(height_px - view_px, 1) : 1;
}

/** Returns the scroll position at which a row is visible, or null if it already is. */
export function scrollToRow(row: number, count: number, row_px: number, scroll_px: number, view_px: number): number | null {
  const scale = scrollScale(count, row_px, view_px);
  const virtual_px = scroll_px * scale;
  if (row * row_px < virtual_px) return (row * row_px) / scale;
  if ((row + 1) * row_px > virtual_px + view_px) return ((row + 1) * row_px - view_px) / scale;
  return null;
}
