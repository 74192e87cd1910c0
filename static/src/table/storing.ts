/** Stores edits all together or not at all, and finds out what has become of those whose answer was lost. */
import { ask, messageOf, request, run, runWrite, type WriteSummary } from "../api/client";
import { isUnknown, UNKNOWN } from "../api/outcome";
import { Query, reql, systemTable } from "../api/reql";
import { PhotonError } from "../api/sdk";
import type { Document } from "../api/types";
import { catalog } from "../lib/catalog.svelte";
import { CHANGED_MEANWHILE, editQuery, insertQuery, storedQuery, type Edit, type TableName } from "./edits";
import { showsEdit } from "./history";

/** What a write has done. The documents are the stored ones, after defaults and write hooks. */
export interface Stored {
  edits: Edit[];
  /** Number of documents that a trigger has left out. */
  skipped: number;
}

/** A write that may or may not have been stored. */
export class Doubt extends PhotonError {
  constructor(
    cause: unknown,
    readonly place: TableName,
    readonly expected: Edit[],
    readonly transaction: string | null,
  ) {
    super({ kind: UNKNOWN, message: `${messageOf(cause)} Trying again stores nothing twice.` });
  }

  /** Returns the edits if they were stored, and otherwise null. */
  async resolve(): Promise<Edit[] | null> {
    // A commit that is still on its way must not arrive after the look.
    if (this.transaction) await rollBack(this.transaction);
    const table = catalog.declarations(this.place);
    const current = await currentVersions(this.place, this.expected);

    // Others may have changed some of the documents again.
    const isStored = this.expected.some((edit, at) => showsEdit(table, edit, current[at] ?? null));
    return isStored ? this.expected : null;
  }
}

/** A new document has the key of a stored one. */
export class KeyTaken extends Error {
  constructor() {
    super("A document with this key already exists.");
  }
}

/** Runs a write within a transaction. One that fails is undone, and the transaction stays open. */
type Writer = (writes: Query[]) => Promise<WriteSummary[]>;

export function editsOf({ changes = [] }: WriteSummary): Edit[] {
  return changes.map(({ old_val, new_val }) => ({ before: old_val, after: new_val }));
}

/** Stores edits in their order. Throws a `Doubt` if the answer is lost. */
export function storeEdits(place: TableName, edits: Edit[]): Promise<Stored> {
  const table = catalog.declarations(place);
  const [first] = edits;
  if (edits.length === 1 && first?.before) return storeChange(place, first);
  return transact(place, (write) => write(edits.map((edit) => editQuery(place, table, edit))));
}

/** Like `storeEdits`, for edits whose order may not suit the foreign and unique keys. */
export function storeInAnyOrder(place: TableName, edits: Edit[]): Promise<Stored> {
  if (edits.length === 1) return storeEdits(place, edits);
  const table = catalog.declarations(place);

  // Documents that refer to each other in a cycle can only be inserted together.
  const inserted = edits.flatMap(({ before, after }) => (!before && after ? [after] : []));
  const changes = edits.filter(({ before }) => before).map((edit) => editQuery(place, table, edit));
  const writes = inserted.length > 0 ? [insertQuery(place, table, inserted), ...changes] : changes;

  return transact(place, async (write) => {
    try {
      return await write(writes);
    } catch (error) {
      if (!isRefusal(error) || writes.length === 1) throw error;
      return writeInRounds(write, writes);
    }
  });
}

/** Tries refused writes again as long as others succeed. */
async function writeInRounds(write: Writer, writes: Query[]): Promise<WriteSummary[]> {
  const summaries: WriteSummary[] = [];
  for (let waiting = writes; waiting.length > 0; ) {
    const refused = new Map<Query, unknown>();
    for (const query of waiting) {
      try {
        summaries.push(...(await write([query])));
      } catch (error) {
        if (!isRefusal(error)) throw error;
        // A foreign key may have changed or deleted the document within this step.
        if (messageOf(error) !== CHANGED_MEANWHILE) refused.set(query, error);
      }
    }
    if (refused.size === waiting.length) throw [...refused.values()][0];

    // Reversed, a chain that was in the wrong order needs only one more round.
    waiting = [...refused.keys()].reverse();
  }
  return summaries;
}

const isRefusal = (error: unknown): boolean => error instanceof PhotonError && error.status === 400;

/** The query names the version that it replaces, so a repetition can do no harm. */
async function storeChange(place: TableName, edit: Edit): Promise<Stored> {
  const summary = await runWrite(editQuery(place, catalog.declarations(place), edit)).catch((error: unknown) => {
    throw isUnknown(error) ? new Doubt(error, place, [edit], null) : error;
  });
  if (summary.first_error !== undefined) throw new Error(summary.first_error);
  return storedBy([summary]);
}

/** The page learns the generated keys before it commits, so it can look for the documents if that answer is lost. */
async function transact(place: TableName, work: (write: Writer) => Promise<WriteSummary[]>): Promise<Stored> {
  const { id } = await ask<{ id: string }>("transactions", {});
  // Until the commit, these queries change as little as a read does.
  const write: Writer = (writes) => run(new Query(`r.expr([${writes.join(",\n")}])`), { read_mode: { transaction: id } });

  let stored: Stored;
  try {
    stored = storedBy(await work(write));
  } catch (error) {
    // A transaction that this does not reach expires.
    rollBack(id).catch(() => null);
    throw messageOf(error).startsWith("Duplicate primary key") ? new KeyTaken() : error;
  }

  await request("POST", `transactions/${id}/commit`, {}).catch((error: unknown) => {
    throw isUnknown(error) ? new Doubt(error, place, stored.edits, id) : error;
  });
  return stored;
}

async function rollBack(id: string): Promise<void> {
  await run(reql`${systemTable("transactions")}.get(${id}).delete()`);
}

function storedBy(summaries: WriteSummary[]): Stored {
  return { edits: summaries.flatMap(editsOf), skipped: summaries.reduce((sum, summary) => sum + (summary.skipped_by_triggers ?? 0), 0) };
}

/** Reads a document again. Null if it has been deleted. */
export function reread(place: TableName, document: Document): Promise<Document | null> {
  return run<Document | null>(reql`${storedQuery(place, catalog.declarations(place), document)}.default(null)`);
}

/** Like `reread`, for several documents. */
export function rereadAll(place: TableName, documents: readonly Document[]): Promise<(Document | null)[]> {
  const reads = documents.map((document) => reql`${storedQuery(place, catalog.declarations(place), document)}.default(null)`);
  return run<(Document | null)[]>(new Query(`r.expr([${reads.join(",")}])`));
}

/** Like `rereadAll`, for the documents of some edits. */
export function currentVersions(place: TableName, edits: readonly Edit[]): Promise<(Document | null)[]> {
  return rereadAll(place, edits.map(({ before, after }) => after ?? before ?? {}));
}
