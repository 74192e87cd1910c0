/** Says what an import has left in its table, if it ended without a summary. */
import { run } from "../api/client";
import { reql, tableQuery } from "../api/reql";
import { plural } from "../lib/format";
import type { TableName } from "../table/edits";

/** The server finishes the batch that it is writing. A count that stays for so long is taken as final. */
const STEADY_MS = 1000;
/** Others may write to the table all the time. */
const COUNTS_MAX = 30;

/** Null if the user may not read the table, or the server does not answer. */
function countDocuments({ database, table }: TableName): Promise<number | null> {
  return run<number>(reql`${tableQuery(database, table)}.count()`).catch(() => null);
}

/** Returns by how many documents a table has grown, once it has stopped growing. Null if that is unknown. */
export async function countAdded(place: TableName, before: number | null): Promise<number | null> {
  let count = await countDocuments(place);
  for (let round = 1; round < COUNTS_MAX && count !== null; round++) {
    await new Promise((resolve) => setTimeout(resolve, STEADY_MS));
    const previous = count;
    count = await countDocuments(place);
    if (count === previous) break;
  }
  return count === null || before === null ? null : Math.max(count - before, 0);
}

/** `overwrites` says whether the import also changes the documents whose keys it has. */
export function describeRemains(table: string, added: number | null, overwrites: boolean): string {
  if (added === null) return `The documents that had been written stay in ${table}. They could not be counted.`;
  const growth = added === 0 ? `No documents were added to ${table}.` : `${plural(added, "document was", "documents were")} added to ${table}, and ${added === 1 ? "stays" : "stay"} there.`;
  return overwrites ? `${growth} Stored documents may have been overwritten.` : growth;
}
