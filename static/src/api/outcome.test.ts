import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { awaitAnswer, type Effect, isUnknown, NO_TIME_LIMIT, TIME_LIMIT_MS } from "./outcome";
import { errorOfAnswer, PhotonError, UNREACHABLE } from "./sdk";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const errorAfter = (effect: Effect, error: Error): Promise<unknown> => awaitAnswer(effect, () => Promise.reject(error)).catch((thrown: unknown) => thrown);

test("only a write without an answer has an unknown outcome", async () => {
  const lost = new PhotonError({ kind: UNREACHABLE, message: "Lost." });
  expect(isUnknown(await errorAfter("write", lost))).toBe(true);
  expect(isUnknown(await errorAfter("write", errorOfAnswer(null, 504, "Gateway Timeout")))).toBe(true);
  expect(isUnknown(await errorAfter("read", lost))).toBe(false);
  expect(isUnknown(await errorAfter("write", new PhotonError({ kind: "ReqlOpFailedError", message: "No." }, 400)))).toBe(false);
});

test.for(["read", "write"] as const)("the time limit ends the wait for a %s, and cancels only a read", async (effect) => {
  const send = vi.fn<(signal: AbortSignal) => Promise<unknown>>(() => new Promise(() => {}));
  const ended = awaitAnswer(effect, send).catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(TIME_LIMIT_MS);
  expect(isUnknown(await ended)).toBe(effect === "write");
  expect(send.mock.calls[0]?.[0].aborted).toBe(effect === "read");
});

test("a request with a signal has no time limit", async () => {
  const answer = awaitAnswer("write", () => new Promise((resolve) => void setTimeout(resolve, 10 * TIME_LIMIT_MS, "late")), NO_TIME_LIMIT);
  await vi.runAllTimersAsync();
  expect(await answer).toBe("late");
});
