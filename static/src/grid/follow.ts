/** Keeps something current while others write, with work that does not grow with the number of their writes. */

/** The shortest pause between two refreshes. */
export const PAUSE_MIN_MS = 500;
/** The pause is at least so many times as long as the last refresh took. */
const REST = 3;
const RETRY_FIRST_MS = 1000;
const RETRY_MAX_MS = 10_000;

export interface Following {
  /** Resolves when writes are being watched. `written` then settles with the first one, or fails with the connection. */
  watch(signal: AbortSignal): Promise<{ written: Promise<void> }>;
  refresh(): Promise<void>;
  /** Called after each refresh. */
  onlive(): void;
  /** Called when watching or refreshing has failed, and will be tried again. */
  onlost(error: unknown): void;
}

/**
 * Refreshes after each write until `signal` aborts. Watching begins before each refresh, so no write is missed, and it ends
 * at the first write, so a flood of them is not even sent.
 */
export async function follow(following: Following, signal: AbortSignal): Promise<void> {
  let retry_ms = RETRY_FIRST_MS;
  while (!signal.aborted) {
    const round = new AbortController();
    const end = (): void => round.abort();
    signal.addEventListener("abort", end);
    let pause_ms = retry_ms;
    try {
      pause_ms = await followOneWrite(following, round.signal);
      retry_ms = RETRY_FIRST_MS;
    } catch (error) {
      if (!signal.aborted) following.onlost(error);
      retry_ms = Math.min(retry_ms * 2, RETRY_MAX_MS);
    }
    end();
    signal.removeEventListener("abort", end);
    await new Promise((resolve) => setTimeout(resolve, pause_ms));
  }
}

/** Returns how long the next refresh must wait. */
async function followOneWrite(following: Following, signal: AbortSignal): Promise<number> {
  const { written } = await following.watch(signal);
  // It may fail before it is awaited.
  written.catch(() => null);
  const began_ms = Date.now();
  await following.refresh();
  const ended_ms = Date.now();
  signal.throwIfAborted();
  following.onlive();
  await written;
  return Math.max(ended_ms + Math.max(REST * (ended_ms - began_ms), PAUSE_MIN_MS) - Date.now(), 0);
}
