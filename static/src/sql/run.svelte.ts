import { messageOf } from "../api/client";
import { PhotonError } from "../api/sdk";
import { FIRST_ROWS, runSql, type SqlAnswer, type SqlError, type SqlResult } from "../api/sql";
import type { ErrorBody } from "../api/types";
import { toasts } from "../lib/toasts.svelte";
import { onlyReads } from "./statements";
import { errorBodyOf } from "./text";

/** The limits for the rows of a result. They grow fast, because each step runs the statements again. */
const ROW_LIMITS = [FIRST_ROWS, 100_000, 1_000_000];

/** Running statements of SQL, and their results. */
export class SqlRun {
  status = $state<"idle" | "running" | "done" | "failed" | "aborted">("idle");
  answer = $state.raw<SqlAnswer | null>(null);
  error = $state.raw<ErrorBody | null>(null);
  text = $state("");
  /** The position of the result that is shown. */
  shown = $state(0);
  #database = "";
  #request: AbortController | undefined;

  readonly active = $derived(this.status === "running");

  /** Calls `onEnd` unless the run is aborted. */
  async start(text: string, database: string, onEnd: (answer: SqlAnswer | null) => void): Promise<void> {
    this.abort();
    const { signal } = (this.#request = new AbortController());
    this.status = "running";
    this.text = text;
    this.#database = database;
    this.answer = null;
    this.error = null;
    try {
      this.answer = await runSql(text, database, [], signal);
      // The last result with rows, so that a final COMMIT does not hide them.
      const withRows = this.answer.results.findLastIndex(({ message }) => !message);
      this.shown = withRows < 0 ? this.answer.results.length - 1 : withRows;
      this.status = "done";
    } catch (error) {
      if (signal.aborted) return;
      const body = error instanceof PhotonError ? error.body : { kind: "Error", message: messageOf(error) };
      this.error = "sqlstate" in body ? errorBodyOf(body as SqlError, text) : body;
      this.status = "failed";
    }
    onEnd(this.answer);
  }

  /** The limit with which more rows of a result can be loaded. There is none after a write, or if the answer was full. */
  nextLimit({ row_count }: SqlResult): number | undefined {
    const at = ROW_LIMITS.indexOf(row_count);
    return at >= 0 && onlyReads(this.text) ? ROW_LIMITS[at + 1] : undefined;
  }

  /** Replaces the results with longer ones. The server refuses to repeat writes. */
  async loadUpTo(limit: number): Promise<void> {
    if (this.active) return;
    const { signal } = (this.#request = new AbortController());
    this.status = "running";
    try {
      const answer = await runSql(`BEGIN READ ONLY; ${this.text}\n; ROLLBACK`, this.#database, [], signal, limit);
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
