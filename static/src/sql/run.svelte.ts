import { messageOf } from "../api/client";
import { isUnknown } from "../api/outcome";
import { PhotonError } from "../api/sdk";
import { FIRST_ROWS, readSql, runSql, type SqlAnswer, type SqlError, type SqlResult } from "../api/sql";
import type { ErrorBody } from "../api/types";
import type { Stoppable } from "../explorer/remains";
import { locate, type Statement } from "../explorer/statements";
import { toasts } from "../lib/toasts.svelte";
import { onlyReads } from "./statements";
import { errorBodyOf } from "./text";

/** The limits for the rows of a result. They grow fast, because each step runs the statements again. */
const ROW_LIMITS = [FIRST_ROWS, 100_000, 1_000_000];

/** Running statements of SQL, and their results. */
export class SqlRun implements Stoppable {
  status = $state<"idle" | "running" | "done" | "failed" | "lost" | "aborted">("idle");
  answer = $state.raw<SqlAnswer | null>(null);
  error = $state.raw<ErrorBody | null>(null);
  /** The text of the editor, to which the position of the error refers. */
  text = $state("");
  /** The tags of the statements that stay in spite of the error. */
  committed = $state.raw<string[]>([]);
  /** The position of the result that is shown. */
  shown = $state(0);
  #sent = "";
  #database = "";
  #request: AbortController | undefined;

  readonly active = $derived(this.status === "running");
  readonly isPending = $derived(this.active && this.answer === null);

  /** Runs a part of a script. Returns when it has ended. */
  async start(script: string, part: Statement, database: string): Promise<void> {
    this.abort();
    const { signal } = (this.#request = new AbortController());
    this.status = "running";
    this.text = script;
    this.committed = [];
    this.#sent = part.text;
    this.#database = database;
    this.answer = null;
    this.error = null;
    try {
      this.answer = await runSql(part.text, database, [], signal);
      // The last result with rows, so that a final COMMIT does not hide them.
      const withRows = this.answer.results.findLastIndex(({ message }) => !message);
      this.shown = withRows < 0 ? this.answer.results.length - 1 : withRows;
      this.status = "done";
    } catch (error) {
      if (signal.aborted) return;
      const body = error instanceof PhotonError ? error.body : { kind: "Error", message: messageOf(error) };
      const sqlError = "sqlstate" in body ? (body as SqlError) : null;
      this.error = sqlError ? locate(errorBodyOf(sqlError, part.text), part, script) : body;
      this.committed = sqlError?.committed ?? [];
      this.status = isUnknown(error) ? "lost" : "failed";
    }
  }

  async mayWrite(): Promise<boolean> {
    return !onlyReads(this.#sent);
  }

  /** The limit with which more rows of a result can be loaded. There is none after a write, or if the answer was full. */
  nextLimit({ row_count }: SqlResult): number | undefined {
    const at = ROW_LIMITS.indexOf(row_count);
    return at >= 0 && onlyReads(this.#sent) ? ROW_LIMITS[at + 1] : undefined;
  }

  /** Replaces the results with longer ones. The server refuses to repeat writes. */
  async loadUpTo(limit: number): Promise<void> {
    if (this.active) return;
    const { signal } = (this.#request = new AbortController());
    this.status = "running";
    try {
      const answer = await readSql(`BEGIN READ ONLY; ${this.#sent}\n; ROLLBACK`, this.#database, [], signal, limit);
      this.answer = { ...answer, results: answer.results.slice(1, -1) };
    } catch (error) {
      if (signal.aborted) return;
      toasts.fail(error);
    }
    this.status = "done";
  }

  /** The server cancels a request whose client has gone. */
  abort(): void {
    this.#request?.abort();
    if (this.active) this.status = this.answer ? "done" : "aborted";
  }
}
