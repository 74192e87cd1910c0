/** Sends a rejected write again, perhaps with rows that the application has mended. */

import type { Json } from "../connection.js";
import { misuse } from "../error.js";
import { mapValues } from "../values.js";
import { fieldIn, isPlain, order } from "./json.js";
import { CONFLICT, tryMerge } from "./merge.js";
import { enqueue, keyText, newMutation, REJECTED, type Row, rowOf, type RowWrite, type TableFacts } from "./records.js";
import type { Draft } from "./store.js";
import { keepMicroseconds } from "./times.js";
import type { TableView } from "./view.js";
import { failed, validated } from "./writes.js";

/** Makes its changes again on today's rows, and dismisses it. Unless `rows` is null, it has a new row for each write. */
export function resend(draft: Draft, id: string, rows: Json, viewOf: (table: string) => TableView): void {
  const found = [...draft.all(REJECTED)].find(([, rejected]) => rejected.id === id);
  if (!found) throw misuse("No rejected write has this id.");
  const [number, { kind, writes, call }] = found;
  if (call) {
    if (rows !== null) throw misuse("A call has no rows. To change its arguments, dismiss it and call again.");
    enqueue(draft, { ...newMutation([]), call });
    return draft.set(REJECTED, number, undefined);
  }
  if (rows !== null && (!Array.isArray(rows) || rows.length !== writes.length)) throw misuse(`Expected a list with a row or null for each of the ${writes.length} writes.`);

  const written = new Map<string, Row | undefined>();
  const repeated: RowWrite[] = [];
  for (const [at, original] of writes.entries()) {
    const view = viewOf(`${original.db}.${original.table}`);
    const write = withoutReads(rows ? mended(original, rows[at]!, view.facts) : original);
    if (!write.old && !write.new) continue;

    // A missing row may only have left the shapes. Its deletion would then be dropped, and its update become an insert.
    const old = written.has(rowOf(write)) ? written.get(rowOf(write)) : view.get(keyText(write.key));
    const restoresRow = kind === "Conflict" && write.new;
    if (!old && write.old && !restoresRow) throw failed("The replica no longer has a row that this write changes. Follow it first, or dismiss the write if the row was deleted.");

    // The application has seen the conflict, so its value wins, and a deleted row comes back.
    const merge = Object.fromEntries(Object.entries(view.facts.merge).filter(([, kind]) => kind !== "strict"));
    const row = old ? tryMerge(old, write, { ...view.facts, merge }) : (write.new ?? undefined);
    if (row === CONFLICT) throw failed(write.old ? "A field cannot be merged with its current value." : "A row with this key exists already.");

    written.set(rowOf(write), row && { ...write.estimates, ...row });
    if (order(old, row) !== 0) repeated.push({ ...write, old: old ?? null, new: row ?? null });
  }

  if (repeated.length > 0) enqueue(draft, newMutation(repeated));
  draft.set(REJECTED, number, undefined);
}

function withoutReads({ uses: all = [], ...write }: RowWrite): RowWrite {
  const uses = all.filter(({ kind }) => kind !== "read");
  return uses.length > 0 ? { ...write, uses } : write;
}

function mended(write: RowWrite, given: Json, facts: TableFacts): RowWrite {
  if (given === null) return { ...write, new: null };

  const row = isPlain(given) ? validated(mapValues(given, (value, name) => keepMicroseconds(value, fieldIn(write.new, name))), facts.columns) : {};
  const key = fieldIn(row, facts.primary_key);
  if (key === undefined || (write.old && order(key, write.key) !== 0)) throw misuse(`A mended row needs its primary key \`${facts.primary_key}\`, which only an insert can change.`);
  return { ...write, key, new: row };
}
