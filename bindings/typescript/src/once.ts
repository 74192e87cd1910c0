/** Makes a write happen once: it is repeated with one key, which the server stores in the write's own transaction. */

import { PhotonError, UNREACHABLE, unsent } from "./error.js";
import { backoffMs } from "./timers.js";

/** The kind of the error that ends queries when a user logs in or out. */
export const USER_CHANGED = "UserChanged";
/** The kinds of errors that say nothing about what the server has done. */
const LOST = [UNREACHABLE, "ReqlOpIndeterminateError", "LeaderLost"];
const ENDED = [USER_CHANGED, "Closed"];
/** The reasons of refusals that pass by themselves. */
const PASSING = ["conflict", "paused", "leader_lost", "stopping", "transaction_lost"];
/** The reasons for which a write can only run without a key, because it does not fit into a transaction. */
const UNKEYED = ["not_transactional", "transaction_too_large", "out_of_memory", "across_partitions"];
const TOO_SLOW = "The transaction was rolled back, because it ran";
/** A write is repeated for so many times `timeoutMs`. */
const PATIENCE = 3;

/** Whether the server has no contact with a leader. */
export const isOutage = ({ kind, message }: { kind: string; message: string }): boolean =>
  kind === "NoLeader" || (kind === "ReqlOpFailedError" && /^Cannot perform \w+: .*\bleader\b/.test(message));

const isLost = (error: PhotonError): boolean => error.sent && (LOST.includes(error.kind) || error.status > 501);
const isPassing = (error: PhotonError): boolean => isOutage(error) || PASSING.includes(error.body.reason!);

/** `attempt` gets no key if the write cannot have one. Such a write is not repeated after a lost answer. */
export async function once<T>(attempt: (key: string | undefined) => Promise<T>, timeoutMs: number, signal: AbortSignal): Promise<T> {
  // `randomUUID` needs a page with HTTPS.
  let key: string | undefined = crypto.getRandomValues(new BigUint64Array(2)).join("-");
  let deadline = Infinity;
  let mayBeStored = false;
  for (let failures = 0; ; failures++) {
    if (signal.aborted && !mayBeStored) throw notSent(signal.reason instanceof PhotonError ? signal.reason : unsent("Aborted", "The query was aborted."));
    try {
      return await attempt(key);
    } catch (error) {
      if (!(error instanceof PhotonError) || (error.sent && ENDED.includes(error.kind))) throw outcomeUnknown(error);
      if (error.body.reason === "already_stored") throw Object.assign(new PhotonError({ ...error.body, kind: "ResultLost" }), { cause: error });
      if (key && (UNKEYED.includes(error.body.reason!) || error.message.startsWith(TOO_SLOW))) {
        key = undefined;
        continue;
      }

      mayBeStored ||= isLost(error);
      deadline = Math.min(deadline, Date.now() + PATIENCE * timeoutMs);
      const mayPass = isLost(error) || isPassing(error) || (failures > 0 && (error.kind === UNREACHABLE || error.body.reason === "rate_limited"));
      if (!key || !mayPass || Date.now() >= deadline) {
        // A server that has run the write has also looked for its key.
        const isAnswer = error.sent && !mayPass && /^(Reql(?!Op)|SqlError)/.test(error.kind);
        throw mayBeStored && !isAnswer ? outcomeUnknown(error) : error.sent ? error : notSent(error);
      }
      await pause(failures === 0 ? 0 : Math.min(backoffMs(failures - 1), timeoutMs / 10), signal);
    }
  }
}

function pause(delayMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => (clearTimeout(timer), signal.removeEventListener("abort", end), resolve());
    const timer = setTimeout(end, delayMs);
    signal.addEventListener("abort", end);
  });
}

function notSent(error: PhotonError): PhotonError {
  return error.kind === "ReqlDriverError" ? error : unsent(error.kind, `${error.message} The write was not sent.`);
}

function outcomeUnknown(error: unknown): PhotonError {
  const reason = error instanceof PhotonError ? error.message : "The query was aborted.";
  const message = reason.includes("may or may not") ? reason : `${reason} The write may or may not have taken effect.`;
  return Object.assign(new PhotonError({ kind: "OutcomeUnknown", message }), { cause: error });
}
