/** How a request ends if it gets no answer: a read has failed, but the outcome of a write is unknown. */

import { PhotonError, UNREACHABLE } from "./sdk";

/** Whether a request can change something on the server. */
export type Effect = "read" | "write";

/** The kind of errors after which a write may or may not have been carried out. */
export const UNKNOWN = "OutcomeUnknown";

/** How long the pages wait for an answer. */
export const TIME_LIMIT_MS = 30_000;

/** The signal for a request that takes as long as its data needs, such as a change of all rows. */
export const NO_TIME_LIMIT: AbortSignal = new AbortController().signal;

/** What a proxy answers if it has lost the server, possibly after passing the request on. */
const GATEWAY_STATUSES = [502, 504];
const SQL_COMPLETION_UNKNOWN = "40003";

/** Whether a write may have been carried out in spite of its error. */
export function isUnknown(error: unknown): boolean {
  if (!(error instanceof PhotonError)) return false;
  return error.kind === UNKNOWN || error.kind === "ReqlOpIndeterminateError" || error.body.sqlstate === SQL_COMPLETION_UNKNOWN;
}

/** Returns the error for a write without an answer. */
export function unknownOutcome(): PhotonError {
  return new PhotonError({ kind: UNKNOWN, message: "The server has not answered, so it is unknown whether this was carried out." });
}

function isUnanswered(error: unknown): boolean {
  if (!(error instanceof PhotonError)) return false;
  return error.kind === UNREACHABLE || (error.kind === "Http" && GATEWAY_STATUSES.includes(error.status));
}

let writesBegun = 0;

/** Returns how many writes the page has sent. */
export function countWrites(): number {
  return writesBegun;
}

/** Waits for the answer to `send`, up to the time limit. With a signal, the caller decides how long to wait instead. */
export async function awaitAnswer<T>(effect: Effect, send: (signal: AbortSignal) => Promise<T>, signal?: AbortSignal): Promise<T> {
  if (effect === "write") writesBegun += 1;
  try {
    return await (signal ? send(signal) : withinLimit(effect, send));
  } catch (error) {
    throw effect === "write" && isUnanswered(error) ? unknownOutcome() : error;
  }
}

function withinLimit<T>(effect: Effect, send: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const sending = new AbortController();
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      reject(new PhotonError({ kind: UNREACHABLE, message: `The server has not answered within ${TIME_LIMIT_MS / 1000} seconds.` }));
      // The server stops a query whose connection closes, which would leave a slow write half done.
      if (effect === "read") sending.abort();
    }, TIME_LIMIT_MS);
    void send(sending.signal).then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
