import { messageOf } from "../api/client";
import { PhotonError } from "../api/sdk";
import { runSql, type SqlAnswer, type SqlError } from "../api/sql";
import type { ErrorBody } from "../api/types";
import { errorBodyOf } from "./text";

/** Running statements of SQL, and their results. */
export class SqlRun {
  status = $state<"idle" | "running" | "done" | "failed" | "aborted">("idle");
  answer = $state.raw<SqlAnswer | null>(null);
  error = $state.raw<ErrorBody | null>(null);
  text = $state("");
  #request: AbortController | undefined;

  readonly active = $derived(this.status === "running");

  /** Calls `onEnd` unless the run is aborted. */
  async start(text: string, database: string, onEnd: (answer: SqlAnswer | null) => void): Promise<void> {
    this.abort();
    const { signal } = (this.#request = new AbortController());
    this.status = "running";
    this.text = text;
    this.answer = null;
    this.error = null;
    try {
      this.answer = await runSql(text, database, [], signal);
      this.status = "done";
    } catch (error) {
      if (signal.aborted) return;
      const body = error instanceof PhotonError ? error.body : { kind: "Error", message: messageOf(error) };
      this.error = "sqlstate" in body ? errorBodyOf(body as SqlError, text) : body;
      this.status = "failed";
    }
    onEnd(this.answer);
  }

  /** The server cancels a request whose client has gone. */
  abort(): void {
    this.#request?.abort();
    if (this.active) this.status = "aborted";
  }
}
