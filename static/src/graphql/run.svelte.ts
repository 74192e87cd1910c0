import { messageOf } from "../api/client";
import { runGraphql, subscribe, type GraphqlAnswer } from "../api/graphql";
import type { ErrorBody, Json } from "../api/types";
import { errorBodyOf, isSubscription } from "./text";

/** A running operation of GraphQL, and its latest answer. */
export class GraphqlRun {
  status = $state<"idle" | "running" | "live" | "done" | "failed" | "aborted">("idle");
  answer = $state.raw<GraphqlAnswer | null>(null);
  error = $state.raw<ErrorBody | null>(null);
  text = $state("");
  /** The variables as JSON. */
  variables = $state("");
  /** Number of answers so far. */
  count = $state(0);
  time_ms = $state<number | null>(null);
  #request: AbortController | undefined;

  readonly active = $derived(this.status === "running" || this.status === "live");

  /** Returns when the answer has arrived, or the subscription has begun. */
  async start(query: string, database: string): Promise<void> {
    this.abort();
    const { signal } = (this.#request = new AbortController());
    this.status = isSubscription(query) ? "live" : "running";
    this.text = query;
    this.answer = this.error = this.time_ms = null;
    this.count = 0;
    try {
      const request = { query, variables: this.#parseVariables() };
      if (this.status === "live") return subscribe(request, database, signal, (answer) => this.#show(answer));
      const began_ms = performance.now();
      const answer = await runGraphql(request, database, signal);
      this.time_ms = performance.now() - began_ms;
      this.status = "done";
      this.#show(answer);
    } catch (error) {
      if (!signal.aborted) this.#show({ errors: [{ message: messageOf(error) }] });
    }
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
      this.error = errorBodyOf(answer.errors ?? [], this.text);
      this.status = "failed";
    }
  }
}
