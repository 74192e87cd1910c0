import { reql, tableQuery, type Query } from "../api/reql";
import { explain, socketValue } from "../api/socket";
import { rankOf } from "../column/order";
import { catalog } from "../lib/catalog.svelte";
import { longNumbersOf, type LongNumbers } from "../table/declarations";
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
async function checkFilter(query: Query, signal: AbortSignal): Promise<void> {
  const refusal = refusalOf(await explain(query, signal));
  if (refusal) throw new Error(refusal);
}

/** Selects and counts the documents that match a filter. */
export async function select(place: TableName, filter: Filter, signal: AbortSignal): Promise<Selection> {
  const table = tableQuery(place.database, place.table);
  const declarations = catalog.declarations(place);
  if (filter.text) await checkFilter(filtered(table, { ...filter, conditions: [] }, declarations), signal);
  const rows = filtered(table, filter, declarations);
  return { rows, count: await socketValue<number>(reql`${rows}.count()`, signal) };
}

/** Like `select`, in an order. The server sorts, through an index if one contains every document. */
export async function selectInOrder(place: TableName, filter: Filter, sort: readonly SortKey[], signal: AbortSignal): Promise<Selection> {
  const table = tableQuery(place.database, place.table);
  const { rows, count } = await select(place, filter, signal);
  const declarations = catalog.declarations(place);
  const { column, descending } = sort[0] ?? { column: declarations.primary_key, descending: false };
  let index: string | null = null;
  if (column === declarations.primary_key && (!isFiltering(filter) || count > SORTED_MATCHES_MAX)) index = column;
  else if (sort.length === 1 && !isFiltering(filter)) index = await completeIndex(table, column, signal);
  if (index !== null && !rankOf(declarations, column) && (await isInOrder(table, index, longNumbersOf(declarations, column), signal))) {
    return { rows: filtered(inIndexOrder(table, index, descending), filter, declarations), count };
  }
  return { rows: sorted(rows, [{ column, descending }, ...sort.slice(1)], declarations), count };
}

/** An index sorts long numbers as texts. That is only right for a `bigint`, and only if no text begins with a minus. */
async function isInOrder(table: Query, index: string, form: LongNumbers | null, signal: AbortSignal): Promise<boolean> {
  return form === null || (form === "bigint" && (await socketValue<boolean>(reql`${table}.between("-", "0", {index: ${index}}).isEmpty()`, signal)));
}

/** An index lacks the documents whose value is missing, null or an object. */
async function completeIndex(table: Query, column: string, signal: AbortSignal): Promise<string | null> {
  const indexes = await socketValue<IndexStatus[]>(reql`${table}.indexStatus().without("function")`, signal);
  const index = indexes.find((status) => ordersBy(status, column))?.index;
  if (index === undefined) return null;
  return (await socketValue<boolean>(reql`${inIndexOrder(table, index, false)}.count().eq(${table}.count())`, signal)) ? index : null;
}
