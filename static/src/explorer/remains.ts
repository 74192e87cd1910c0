/** What a query leaves behind if it ends without a result. */
import { TIME_LIMIT_MS, UNKNOWN } from "../api/outcome";
import { Query } from "../api/reql";
import { PhotonError } from "../api/sdk";
import { explain } from "../api/socket";
import { toasts } from "../lib/toasts.svelte";

/** A run in any language. */
export interface Stoppable {
  /** Whether the server is working on it, and has not answered yet. */
  readonly isPending: boolean;
  mayWrite(): Promise<boolean>;
  abort(): void;
}

/** Asks the server whether a query of ReQL writes, without running it. Returns null if it cannot say. */
export function fetchWrites(text: string, database: string): Promise<boolean | null> {
  return explain(new Query(text), AbortSignal.timeout(TIME_LIMIT_MS), { db: database }).then(({ writes }) => writes, () => null);
}

/** Stops a run whose place on the page goes to something else, and warns if it may have written. */
export async function stopUnseen(run: Stoppable): Promise<void> {
  const mayHaveWritten = run.isPending && run.mayWrite();
  run.abort();
  if (await mayHaveWritten) toasts.fail(new PhotonError({ kind: UNKNOWN, message: "A running query was stopped. What it has written stays." }));
}
