import { operationsIn, type Explanation } from "../api/plan";
import { Query, reql } from "../api/reql";
import { rankOf } from "../column/order";
import { longNumbersOf, type Declarations } from "../table/declarations";
import type { Filter, SortKey } from "./address";
import { predicateOf } from "./conditions";

/** Applies a filter. Its text must have passed `checkFilter` before the query runs. */
export function filtered(rows: Query, { conditions, text }: Filter, table: Declarations): Query {
  const matches = conditions.reduce((query, condition) => reql`${query}\n  .filter(${predicateOf(condition, table)})`, rows);
  // The line break ends a comment.
  return text ? reql`${matches}\n  .filter(${new Query(text.includes("//") ? `${text}\n` : text)})` : matches;
}

/** Returns why the plan of `table.filter(text)` is more than a filter, or null. */
export function refusalOf({ plan, writes }: Explanation): string | null {
  if (writes || operationsIn(plan).some(({ term }) => term === "HTTP")) return "A filter cannot write, or call r.http. Use the explorer for that.";
  const [table] = plan.arguments ?? [];
  const isOneFilter = plan.term === "FILTER" && table?.term === "TABLE" && !operationsIn(table).some(({ term }) => term === "FILTER");
  return isOneFilter ? null : "A filter is one object or function. Use the explorer for other queries.";
}

const directed = (key: Query | string, descending: boolean): Query => (descending ? reql`r.desc(${key})` : reql`${key}`);

export function inIndexOrder(table: Query, index: string, descending: boolean): Query {
  return reql`${table}.orderBy({index: ${directed(index, descending)}})`;
}

/** Sorts without an index. Null and missing values come last in both directions, and the primary key breaks ties. */
export function sorted(rows: Query, sort: readonly SortKey[], table: Declarations): Query {
  const primaryKey = table.primary_key;
  const isUnique = sort.some(({ column }) => column === primaryKey);
  const keys = sort.flatMap(({ column, descending }) => {
    const nullsLast = reql`row => row.hasFields(${column}).not()`;
    const rank = rankOf(table, column);
    if (rank) return [nullsLast, directed(reql`row => ${rank(reql`row(${column})`)}.default(null)`, descending)];
    if (longNumbersOf(table, column)) return [nullsLast, directed(column, descending)];
    return column === primaryKey ? directed(column, descending) : [nullsLast, directed(reql`row => row(${column}).default(null)`, descending)];
  });
  if (!isUnique) keys.push(directed(primaryKey, sort[0]?.descending ?? false));
  return reql`${rows}\n  .orderBy(${new Query(keys.join(", "))})`;
}
