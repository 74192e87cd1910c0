import type { Json } from "../api/types";
import { columnsOf, fieldOf, isDocument, typeOf } from "../lib/values";

/** The user's arrangement of columns. Those that `order` lacks follow in their own order. */
export interface Layout {
  order: string[];
  hidden: string[];
  pinned: string[];
}

export const DEFAULT_LAYOUT: Layout = { order: [], hidden: [], pinned: [] };

export const isArranged = ({ order, hidden, pinned }: Layout): boolean => order.length + hidden.length + pinned.length > 0;

/** Returns all columns in the user's order, the pinned ones first. */
export function arrange(columns: readonly string[], { order, pinned }: Layout): string[] {
  const known = new Set(columns);
  const all = [...new Set([...order, ...columns])].filter((name) => known.has(name));
  return all.sort((left, right) => Number(pinned.includes(right)) - Number(pinned.includes(left)));
}

/** Returns columns with their new names, and without those whose new name is null. */
export function renameAll(columns: readonly string[], names: ReadonlyMap<string, string | null>): string[] {
  return columns.flatMap((name) => (names.has(name) ? (names.get(name) ?? []) : name));
}

/** Hides or pins a column, or takes that back. */
export function mark(layout: Layout, list: "hidden" | "pinned", column: string, isMarked: boolean): Layout {
  const others = layout[list].filter((name) => name !== column);
  return { ...layout, [list]: isMarked ? [...others, column] : others };
}

/** Moves a column to the position of another one. It is pinned if that one is. */
export function move(layout: Layout, columns: readonly string[], column: string, target: string): Layout {
  const before = arrange(columns, layout);
  const order = before.filter((name) => name !== column).toSpliced(before.indexOf(target), 0, column);
  return mark({ ...layout, order }, "pinned", column, layout.pinned.includes(target));
}

/** UUIDs, MongoDB's ObjectIds, hashes and ULIDs. */
const GENERATED = /^(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{24,}|[0-7][\da-hjkmnp-tv-z]{25})$/i;
const TITLE = /^(?:title|label|subject|headline|(?:full|display|user|first|last)?[ _-]?name)$/i;
const SHORT_TEXT_LENGTH = 60;
/** Number of rows that decide the order. */
const SAMPLE_ROWS = 100;
const GROUPS = ["key", "title", "distinct", "category", "plain", "bulky", "sparse", "generated", "empty"] as const;

/** Returns the fields of some rows, with those first by which a reader recognises a row. */
export function rankColumns(rows: readonly Json[], primaryKey = "id"): string[] {
  const sample = rows.slice(0, SAMPLE_ROWS).filter(isDocument);
  const groupOf = (name: string): (typeof GROUPS)[number] => {
    const values = sample.map((row) => fieldOf(row, name) ?? null).filter((value) => value !== null && value !== "");
    const mostly = (test: (value: Json) => boolean): boolean => values.filter(test).length >= values.length * 0.8;
    if (values.length === 0) return "empty";
    if (mostly((value) => typeof value === "string" && GENERATED.test(value))) return "generated";
    if (name === primaryKey) return "key";
    if (values.length * 2 < sample.length) return "sparse";
    if (TITLE.test(name)) return "title";
    if (mostly((value) => typeof value === "number" || typeof value === "boolean")) return "plain";
    if (!mostly((value) => (typeof value === "string" ? value.length <= SHORT_TEXT_LENGTH : typeOf(value) === "time"))) return "bulky";
    const distinct = new Set(values.map((value) => JSON.stringify(value))).size;
    return distinct >= sample.length * 0.8 ? "distinct" : distinct > 1 ? "category" : "plain";
  };
  const ranked = columnsOf(rows, primaryKey).map((name) => ({ name, rank: GROUPS.indexOf(groupOf(name)) }));
  return ranked.sort((left, right) => left.rank - right.rank).map(({ name }) => name);
}
