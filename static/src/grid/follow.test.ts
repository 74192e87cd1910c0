import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { follow, PAUSE_MIN_MS, type Following } from "./follow";
import { commonShift } from "./shift";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A table whose only content is the number of its writes. */
class Table implements Following {
  writes = 0;
  shown = -1;
  refreshes = 0;
  watchers = new Set<{ resolve: () => void; reject: (error: Error) => void }>();
  isReachable = true;
  isLive = false;
  readonly leaving = new AbortController();

  constructor(readonly refresh_ms: number) {
    void follow(this, this.leaving.signal);
  }

  async watch(signal: AbortSignal): Promise<{ written: Promise<void> }> {
    if (!this.isReachable) throw new Error("unreachable");
    const written = new Promise<void>((resolve, reject) => {
      const watcher = { resolve, reject };
      this.watchers.add(watcher);
      signal.addEventListener("abort", () => (this.watchers.delete(watcher), reject(new Error("aborted"))));
    });
    return { written };
  }

  async refresh(): Promise<void> {
    const seen = this.writes;
    this.refreshes += 1;
    await new Promise((resolve) => setTimeout(resolve, this.refresh_ms));
    this.shown = seen;
  }

  onlive = (): void => void (this.isLive = true);
  onlost = (): void => void (this.isLive = false);

  write(): void {
    this.writes += 1;
    for (const { resolve } of this.watchers) resolve();
  }
}

it.each([[10, 10_000 / PAUSE_MIN_MS], [1000, 3]])("a flood of writes causes few refreshes of %i ms, and the last write is shown", async (refresh_ms, refreshes_max) => {
  const table = new Table(refresh_ms);
  for (let step = 0; step < 2000; step++) {
    table.write();
    await vi.advanceTimersByTimeAsync(5);
  }
  expect(table.refreshes).toBeGreaterThan(1);
  expect(table.refreshes).toBeLessThanOrEqual(refreshes_max);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(table.shown).toBe(2000);
});

it("does nothing while nobody writes, or after the page is left", async () => {
  const table = new Table(10);
  await vi.advanceTimersByTimeAsync(60_000);
  expect([table.refreshes, table.watchers.size]).toEqual([1, 1]);
  table.leaving.abort();
  await vi.advanceTimersByTimeAsync(60_000);
  expect([table.refreshes, table.watchers.size, table.isLive]).toEqual([1, 0, true]);
});

it("catches up after a lost connection", async () => {
  const table = new Table(10);
  await vi.advanceTimersByTimeAsync(100);
  table.isReachable = false;
  for (const { reject } of table.watchers) reject(new Error("lost"));
  await vi.advanceTimersByTimeAsync(100_000);
  table.write();
  expect([table.isLive, table.shown]).toEqual([false, 0]);
  table.isReachable = true;
  await vi.advanceTimersByTimeAsync(10_100);
  expect([table.isLive, table.shown]).toEqual([true, 1]);
});

it("lets the view follow most of its rows", () => {
  expect(commonShift(10, 20, (index) => (index === 12 ? 900 : index + 3))).toBe(3);
  expect(commonShift(10, 20, (index) => (index === 12 ? 900 : undefined))).toBe(0);
});
