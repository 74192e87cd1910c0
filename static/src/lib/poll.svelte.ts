import { isDenied, messageOf } from "../api/client";

/** A request is overdue after this time, if it has also taken `OVERDUE_FACTOR` times as long as the last answer. */
const OVERDUE_MS = 5_000;
const OVERDUE_FACTOR = 3;

/**
 * A value that is fetched repeatedly while a component exists. There is at most one pending request, and none
 * while the page is hidden.
 */
export class Poll<T> {
  value = $state.raw<T | undefined>(undefined);
  failure = $state<string | null>(null);
  /** Whether the user lacks the permission. Polling then stops until `refresh` is called. */
  denied = $state(false);
  /** The time of the last response. */
  answered = $state.raw<Date | null>(null);
  /** Whether there has been neither a response nor a failure yet. */
  readonly loading = $derived(this.answered === null && this.failure === null);
  /** Whether the value is from an earlier request, because the latest has failed or is overdue. */
  readonly stale = $derived(this.answered !== null && this.failure !== null);
  #fetch: () => Promise<T>;
  #pending: Promise<void> | null = null;
  /** When the last request began and ended. */
  #last = { began_ms: 0, ended_ms: 0 };
  /** How long the last successful request took. */
  #took_ms: number | null = null;

  /**
   * Must be created during the initialisation of a component. Polling ends with the component. For a request that can be
   * expensive, `rest` makes the pause after it at least so many times as long as it took.
   */
  constructor(fetch: () => Promise<T>, period_ms: number, { rest = 0 } = {}) {
    this.#fetch = fetch;
    $effect(() => {
      void this.refresh();
      const timer = setInterval(() => {
        const { began_ms, ended_ms } = this.#last;
        const hasRested = performance.now() >= ended_ms + rest * (ended_ms - began_ms);
        if (!document.hidden && !this.denied && hasRested) void this.refresh();
      }, period_ms);
      return () => clearInterval(timer);
    });
  }

  refresh(): Promise<void> {
    this.#pending ??= this.#once().finally(() => {
      this.#pending = null;
    });
    return this.#pending;
  }

  /** Like `refresh` after a change, which the answer to a pending request may not contain. */
  async reload(): Promise<void> {
    await this.#pending;
    await this.refresh();
  }

  async #once(): Promise<void> {
    const began_ms = performance.now();
    const watch = this.#watchDelay();
    try {
      this.value = await this.#fetch();
      this.#took_ms = performance.now() - began_ms;
      this.answered = new Date();
      this.failure = null;
      this.denied = false;
    } catch (error) {
      this.failure = messageOf(error);
      this.denied = isDenied(error);
    }
    clearTimeout(watch);
    this.#last = { began_ms, ended_ms: performance.now() };
  }

  /** Marks the value as stale long before the time limit ends the request. A late answer is still taken. */
  #watchDelay(): ReturnType<typeof setTimeout> | undefined {
    if (this.#took_ms === null) return undefined;
    return setTimeout(() => (this.failure ??= "The server is not answering."), Math.max(OVERDUE_MS, OVERDUE_FACTOR * this.#took_ms));
  }
}
