/**
 * Decides which tab holds the connection of a replica: the one with a Web Lock. A tab gives that up when the browser
 * freezes it. It can also be suspended without notice, so the others ask it for signs of life, and take the lock away when none comes.
 */

const PING_INTERVAL_MS = 1500;
/** Pings are counted instead of time, so a tab that has slept itself does not blame the leader. */
const UNANSWERED_PINGS_MAX = 3;

/** Holds the connection until `deposed` is aborted. */
export type Lead = (deposed: AbortSignal) => Promise<void>;

export function untilAborted(signal: AbortSignal): Promise<unknown> {
  return signal.aborted ? Promise.resolve() : new Promise((resolve) => signal.addEventListener("abort", resolve));
}

export class Leadership {
  /** Whether no other tab had the lock. */
  readonly isFirst: Promise<boolean>;
  readonly #name: string;
  readonly #lead: Lead;
  readonly #channel: BroadcastChannel;
  /** Ends the current request for the lock, be it waiting or granted. */
  #request = new AbortController();
  #isLeading = false;
  #unanswered = 0;

  constructor(name: string, closing: AbortSignal, lead: Lead) {
    this.#name = name;
    this.#lead = lead;

    this.#channel = new BroadcastChannel(`${name} pings`);
    this.#channel.onmessage = ({ data }) => {
      if (data === "pong") this.#unanswered = 0;
      else if (this.#isLeading) this.#channel.postMessage("pong");
    };

    // Locks fail where the browser blocks the storage, which the store reports.
    const timer = setInterval(() => void this.#checkLeader().catch(() => {}), PING_INTERVAL_MS);
    navigator.locks.request(this.#channel.name, { mode: "shared" }, () => untilAborted(closing)).catch(() => {});
    this.isFirst = new Promise((resolve) => void this.#acquire({ ifAvailable: true }, resolve));

    // A frozen tab may still answer pings, although its socket stands still.
    globalThis.document?.addEventListener("freeze", () => this.#release(), { signal: closing });
    globalThis.document?.addEventListener("resume", () => void this.#acquire(), { signal: closing });
    closing.addEventListener("abort", () => {
      clearInterval(timer);
      this.#channel.close();
      this.#release();
    });
  }

  #release(): void {
    this.#request.abort();
    this.#isLeading = false;
    this.#unanswered = 0;
  }

  /** Without options, it waits for its turn. */
  async #acquire(options?: LockOptions, decided?: (isGranted: boolean) => void): Promise<void> {
    this.#release();
    this.#request = new AbortController();

    const { signal } = this.#request;
    try {
      await navigator.locks.request(this.#name, options ?? { signal }, async (lock) => {
        decided?.(lock !== null);
        if (!lock || signal.aborted) return;
        this.#isLeading = true;
        this.#channel.postMessage("pong");
        await this.#lead(signal);
      });
    } catch {
      // The request of a leader fails when another tab takes its lock away.
      if (!this.#isLeading) return decided?.(false);
    }
    if (!signal.aborted) void this.#acquire();
  }

  async #checkLeader(): Promise<void> {
    if (this.#isLeading || this.#request.signal.aborted) return;
    this.#channel.postMessage("ping");
    if (++this.#unanswered <= UNANSWERED_PINGS_MAX) return;

    // A tab with an earlier version lacks the shared lock. It neither answers, nor would it give up its connection.
    const { held = [] } = await navigator.locks.query();
    const leader = held.find(({ name }) => name === this.#name);
    const shouldAnswer = held.some(({ name, clientId }) => name === this.#channel.name && clientId === leader?.clientId);
    if (shouldAnswer && this.#unanswered > UNANSWERED_PINGS_MAX && !this.#isLeading) void this.#acquire({ steal: true });
  }
}
