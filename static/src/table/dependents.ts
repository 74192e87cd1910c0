/** What goes with a column when SQL drops it. */
import { run } from "../api/client";
import { reql, tableQuery } from "../api/reql";
import { primaryColumns, type Declarations } from "./declarations";
import type { TableName } from "./edits";
import type { IndexStatus } from "./indexes";

export type IndexDefinition = Pick<IndexStatus, "index" | "query">;

/** Without the permission to read, the functions of indexes are unknown. The keys are still named then. */
export function fetchIndexes({ database, table }: TableName): Promise<IndexDefinition[]> {
  return run<IndexDefinition[]>(reql`${tableQuery(database, table)}.indexStatus().pluck("index", "query")`).catch(() => []);
}

/** Whether the text of a ReQL function takes a field of a row, and not of an object within it. */
function reads(code: string, column: string): boolean {
  const fields = code.matchAll(/\b(?:row|_?var\d+)(?:\.getField)?\(("(?:[^"\\]|\\.)*")\)/g);
  return [...fields].some(([, name]) => name === JSON.stringify(column));
}

export const describeIndexLoss = (name: string): string => `The index “${name}” is dropped, so queries in ReQL that name it will fail.`;

/** The indexes that depend on a column. Those of keys have the names of these. */
export function indexesOn(table: Declarations, indexes: readonly IndexDefinition[], column: string): string[] {
  const keys = (table.unique_keys ?? []).filter(({ columns }) => columns.includes(column)).map(({ name }) => name);
  return [...new Set([...indexes.filter(({ query }) => reads(query, column)).map(({ index }) => index), ...keys])];
}

export function describeCheckLosses({ checks = [] }: Declarations, column: string): string[] {
  // The check of an enum is part of the column's type.
  const lost = checks.filter((check) => reads(check.function, column) && check.name !== `enum ${column}`);
  return lost.map(({ name }) => `The check “${name}” is dropped.`);
}

export const describeKeyLoss = (kind: "unique" | "foreign", { name, columns }: { name: string; columns: string[] }): string => `The ${kind} key “${name}” on ${columns.join(", ")} is dropped.`;

/** Names all that is lost with a column. */
export function describeColumnLoss(table: Declarations, indexes: readonly IndexDefinition[], column: string): string[] {
  const hasColumn = ({ columns }: { columns: string[] }): boolean => columns.includes(column);
  return [
    `All values of “${column}” are deleted.`,
    ...(primaryColumns(table).includes(column) ? ["The primary key is replaced by a hidden one."] : []),
    ...(table.unique_keys ?? []).filter(hasColumn).map((key) => describeKeyLoss("unique", key)),
    ...(table.foreign_keys ?? []).filter(hasColumn).map((key) => describeKeyLoss("foreign", key)),
    ...describeCheckLosses(table, column),
    ...indexesOn(table, indexes, column).map(describeIndexLoss),
  ];
}
