import { messageOf } from "../api/client";
import { runGraphql, subscribe, type GraphqlAnswer } from "../api/graphql";
import type { ErrorBody, Json } from "../api/types";
import type { Stoppable } from "../explorer/remains";
import { locate, type Statement } from "../explorer/statements";
import { errorBodyOf, isMutation, isSubscription } from "./text";

/** A running operation of GraphQL, and its latest answer. */
export class GraphqlRun implements Stoppable {
  status = $state<"idle" | "running" | "live" | "done" | "failed" | "aborted">("idle");
  answer = $state.raw<GraphqlAnswer | null>(null);
  error = $state.raw<ErrorBody | null>(null);
  /** The text of the editor, to which the position of the error refers. */
  text = $state("");
  /** Whether a mutation has been sent, and no answer has come. */
  isInDoubt = $state(false);
  /** The variables as JSON. */
  variables = $state("");
  /** Number of answers so far. */
  count = $state(0);
  time_ms = $state<number | null>(null);
  #sent: Statement = { text: "", pieces: [] };
  #request: AbortController | undefined;

  readonly active = $derived(this.status === "running" || this.status === "live");
  readonly isPending = $derived(this.status === "running");

  /** Returns when the answer has arrived, or the subscription has begun. */
  async start(script: string, part: Statement, database: string): Promise<void> {
    const query = part.text;
    this.abort();
    const { signal } = (this.#request = new AbortController());
    this.status = isSubscription(query) ? "live" : "running";
    this.text = script;
    this.#sent = part;
    this.isInDoubt = false;
    this.answer = this.error = this.time_ms = null;
    this.count = 0;
    try {
      const request = { query, variables: this.#parseVariables() };
      if (this.status === "live") return subscribe(request, database, signal, (answer) => this.#show(answer));
      const began_ms = performance.now();
      this.isInDoubt = isMutation(query);
      const answer = await runGraphql(request, database, signal);
      this.isInDoubt = false;
      this.time_ms = performance.now() - began_ms;
      this.status = "done";
      this.#show(answer);
    } catch (error) {
      if (!signal.aborted) this.#show({ errors: [{ message: messageOf(error) }] });
    }
  }

  async mayWrite(): Promise<boolean> {
    return isMutation(this.#sent.text);
  }

  abort(): void {
    this.#request?.abort();
    if (this.active) this.status = "aborted";
  }

  #parseVariables(): Json {
    try {
      return JSON.parse(this.variables.trim() || "null") as Json;
    } catch (error) {
      throw new Error(`The variables are no JSON: ${messageOf(error)}`, { cause: error });
    }
  }

  #show(answer: GraphqlAnswer): void {
    if (answer.data) {
      this.answer = answer;
      this.count += 1;
    } else {
      this.abort();
      this.error = locate(errorBodyOf(answer.errors ?? [], this.#sent.text), this.#sent, this.text);
      this.status = "failed";
    }
  }
}
