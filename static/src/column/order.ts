/** Orders the columns whose stored texts do not sort as SQL sorts their values. */
import { reql, type Query } from "../api/reql";
import type { Declarations } from "../table/declarations";
import { intervalLength } from "../text";
import { columnOf } from "./column";

/** Returns what turns a value of an enum or an interval into a number, and fails for null as for a missing field. Null for other columns. */
export function rankOf(table: Declarations, name: string): ((value: Query) => Query) | null {
  const column = columnOf(table, name);
  if (!column || column.isArray) return null;

  const { choices, scalar } = column;
  if (choices) return (value) => reql`r.expr(${choices}).offsetsOf(word => word.eq(${value})).nth(0)`;
  return scalar === "interval" ? intervalLength : null;
}
