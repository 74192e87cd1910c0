/** Writes to all matches of a filter. `filter(…).delete()` would also delete documents that have just stopped matching. */
import { messageOf, runWrite, type WriteSummary } from "../api/client";
import { NO_TIME_LIMIT } from "../api/outcome";
import { Query, reql, tableQuery } from "../api/reql";
import { PhotonError } from "../api/sdk";
import { explain } from "../api/socket";
import { tokenize } from "../explorer/tokens";
import { catalog } from "../lib/catalog.svelte";
import { CHANGED_MEANWHILE, type TableName } from "../table/edits";
import { isFiltering, type Filter } from "./address";
import { filtered } from "./queries";

const NO_WRITES: WriteSummary = { inserted: 0, replaced: 0, deleted: 0, unchanged: 0, errors: 0, skipped: 0 };

/** Applies `change` as `update` does, or deletes if it is null. The filter must have passed `select`. */
export async function writeMatches(place: TableName, filter: Filter, change: Query | null, returnChanges: boolean, signal: AbortSignal): Promise<WriteSummary> {
  const table = tableQuery(place.database, place.table);
  const options = { returnChanges };
  if (!isFiltering(filter)) return writeAll(change ? reql`${table}.update(${change}, ${options})` : reql`${table}.delete(${options})`);

  const declarations = catalog.declarations(place);
  const matches = filtered(table, filter, declarations);
  const retested = filtered(reql`r.expr([doc])`, { ...filter, text: await nestable(filter.text, signal) }, declarations);
  // For `update`, null means no change. `replace` would delete the document.
  const next = change && reql`doc.merge(${new Query(await nestable(change.text, signal))}).do(next => r.branch(next.eq(null), doc, next))`;
  // Returning `doc` instead of an error would run the write hook, and need the right to update.
  const replaceUnless = (isStale: Query): Query => reql`replace(doc => r.branch(doc.eq(null), null, ${isStale}, r.error(${CHANGED_MEANWHILE}), ${next}), ${options})`;
  signal.throwIfAborted();
  try {
    return await writeAll(reql`${matches}.${replaceUnless(reql`${retested}.isEmpty()`)}`);
  } catch (error) {
    if (!isCompileError(error) && !messageOf(error).startsWith("Could not prove argument deterministic")) throw error;
  }
  // Nothing was written, because the filter cannot run inside a write. Each document must then be as the filter saw it.
  const oneByOne = reql`${matches}.forEach(seen => ${table}.get(seen(${declarations.primary_key})).${replaceUnless(reql`doc.ne(seen)`)})`;
  return { ...NO_WRITES, ...(await writeAll<Partial<WriteSummary>>(oneByOne)) };
}

const writeAll = <T = WriteSummary>(query: Query): Promise<T> => runWrite<T>(query, {}, NO_TIME_LIMIT);

const isCompileError = (error: unknown): boolean => error instanceof PhotonError && ["ReqlTextError", "ReqlServerCompileError"].includes(error.kind);

/** Turns an expression in which `r.row` is the document into a function, because ReQL refuses `r.row` in nested ones. */
async function nestable(text: string, signal: AbortSignal): Promise<string> {
  const named = withNamedRow(text);
  if (named === text) return text;
  try {
    // This only compiles if `r.row` belongs to a term inside the text.
    await explain(new Query(`r.expr([${text}\n])`), signal);
    return text;
  } catch (error) {
    if (!isCompileError(error)) throw error;
    return `_row => (${named}\n)`;
  }
}

function withNamedRow(text: string): string {
  return tokenize(text).reduceRight((named, { start }, at, tokens) => {
    const three = tokens.slice(at, at + 3);
    const isRow = three.map((token) => text.slice(token.start, token.end)).join(" ") === "r . row";
    return isRow ? `${named.slice(0, start)}_row${named.slice(three[2]?.end)}` : named;
  }, text);
}
