import type { Edit } from "./edits.js";
import type { PhotonError } from "./error.js";
import { type Live, type LiveContext, type LiveState, LOADING, Subscription } from "./live.js";
import type { Plan } from "./plan.js";
import { backoffMs, type Timer } from "./timers.js";
import type { Document } from "./values.js";

/** The live queries of a client. They wait for a lost connection together. */
export class Subscriptions {
  readonly #context: LiveContext;
  readonly #all = new Map<string, Subscription>();
  #timer: Timer | undefined;
  #dueAt = Infinity;

  constructor(context: Omit<LiveContext, "retryLater">) {
    this.#context = { ...context, retryLater: (failures) => this.#retryLater(failures) };
  }

  /** Returns a live query. Nothing runs, and nothing is kept, until it has a subscriber. */
  live(key: string, plan: Plan): Live<unknown> {
    const all = this.#all;
    return {
      get state() {
        return all.get(key)?.state ?? LOADING;
      },
      subscribe: (listener) => this.#subscribe(key, plan, listener),
      retry() {
        const subscription = all.get(key);
        if (subscription?.state.status === "failed") subscription.start();
        else subscription?.resume();
      },
    };
  }

  /** Loads all results again, because the user has changed. */
  restart(): void {
    this.#context.descriptions.clear();
    for (const subscription of this.#list()) subscription.start();
  }

  /** Opens the feeds that are waiting for another attempt. */
  resume(): void {
    this.#cancelRetry();
    for (const subscription of this.#list()) subscription.resume();
  }

  /** Closes all feeds. With an error, the live queries fail. */
  stop(error?: PhotonError): void {
    this.#cancelRetry();
    for (const subscription of this.#list()) subscription.stop(error);
  }

  /** Shows edits. Returns the function to call with whether the write has changed something. */
  show(edits: Edit[]): (isConfirmed: boolean) => void {
    const subscriptions = edits.length > 0 ? this.#list() : [];
    for (const subscription of subscriptions) subscription.show(edits);
    return (isConfirmed) => subscriptions.forEach((subscription) => subscription.settle(edits, isConfirmed));
  }

  /** See {@link Descriptions.defaultsOf}. */
  defaultsOf(table: string): Document {
    return this.#context.descriptions.defaultsOf(table);
  }

  #list(): Subscription[] {
    return [...this.#all.values()];
  }

  #subscribe(key: string, plan: Plan, listener: (state: LiveState<unknown>) => void): () => void {
    const known = this.#all.get(key);
    const subscription = known ?? new Subscription(this.#context, key, plan);
    this.#all.set(key, subscription);
    if (!known) subscription.start();
    // A function of its own, because the same listener may subscribe twice.
    const own = (state: LiveState<unknown>): void => listener(state);
    subscription.listeners.add(own);
    own(subscription.state);
    return () => {
      subscription.listeners.delete(own);
      // React unsubscribes and subscribes again in one go, which must not open another feed.
      queueMicrotask(() => {
        if (subscription.listeners.size > 0 || this.#all.get(key) !== subscription) return;
        this.#all.delete(key);
        subscription.stop();
        if (this.#all.size === 0) this.#cancelRetry();
      });
    };
  }

  #retryLater(failures: number): void {
    const delayMs = backoffMs(failures);
    if (Date.now() + delayMs >= this.#dueAt) return;
    this.#cancelRetry();
    this.#dueAt = Date.now() + delayMs;
    this.#timer = setTimeout(() => this.resume(), delayMs);
  }

  #cancelRetry(): void {
    clearTimeout(this.#timer);
    this.#dueAt = Infinity;
  }
}
