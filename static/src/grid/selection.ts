import { reql, tableQuery, type Query } from "../api/reql";
import { explain, socketValue } from "../api/socket";
import type { TableName } from "../table/edits";
import { ordersBy, type IndexStatus } from "../table/indexes";
import { isFiltering, type Filter, type SortKey } from "./address";
import { filtered, inIndexOrder, refusalOf, sorted } from "./queries";

/** Up to this many matches are sorted, so that the filter can use an index. More are read in the order of the key. */
const SORTED_MATCHES_MAX = 10_000;

/** The query for some documents, and their number. */
export interface Selection {
  rows: Query;
  count: number;
}

/** The text of a filter can come from a link, so the server's parser must confirm that it has no effects. */
async function checkFilter(table: Query, text: string, signal: AbortSignal): Promise<void> {
  const refusal = text && refusalOf(await explain(filtered(table, { conditions: [], text }), signal));
  if (refusal) throw new Error(refusal);
}

/** Selects and counts the documents that match a filter. */
export async function select(place: TableName, filter: Filter, signal: AbortSignal): Promise<Selection> {
  const table = tableQuery(place.database, place.table);
  await checkFilter(table, filter.text, signal);
  const rows = filtered(table, filter);
  return { rows, count: await socketValue<number>(reql`${rows}.count()`, signal) };
}

/** Like `select`, in an order. The server sorts, through an index if one contains every document. */
export async function selectInOrder(place: TableName, primaryKey: string, filter: Filter, sort: readonly SortKey[], signal: AbortSignal): Promise<Selection> {
  const table = tableQuery(place.database, place.table);
  const { rows, count } = await select(place, filter, signal);
  const { column, descending } = sort[0] ?? { column: primaryKey, descending: false };
  if (column === primaryKey && (!isFiltering(filter) || count > SORTED_MATCHES_MAX)) {
    return { rows: filtered(inIndexOrder(table, primaryKey, descending), filter), count };
  }
  const index = sort.length === 1 && !isFiltering(filter) ? await completeIndex(table, column, signal) : null;
  return { rows: index === null ? sorted(rows, sort, primaryKey) : inIndexOrder(table, index, descending), count };
}

/** An index lacks the documents whose value is missing, null or an object. */
async function completeIndex(table: Query, column: string, signal: AbortSignal): Promise<string | null> {
  const indexes = await socketValue<IndexStatus[]>(reql`${table}.indexStatus().without("function")`, signal);
  const index = indexes.find((status) => ordersBy(status, column))?.index;
  if (index === undefined) return null;
  return (await socketValue<boolean>(reql`${inIndexOrder(table, index, false)}.count().eq(${table}.count())`, signal)) ? index : null;
}
