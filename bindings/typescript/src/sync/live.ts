/** A live query on the rows of a replica. */

import type { Json } from "../connection.js";
import { type PhotonError, UNREACHABLE, unsent } from "../error.js";
import type { Live, LiveState } from "../live.js";
import { notify } from "../timers.js";
import type { Wire } from "../wire.js";
import { shared } from "./listing.js";
import type { Views } from "./reads.js";
import { resultOf } from "./results.js";
import type { UserReplica } from "./user-replica.js";

/** The replica of the current user, and the listeners for its changes. */
export interface LiveSource {
  readonly replica: UserReplica;
  readonly listeners: Set<() => void>;
  viewsOf(replica: UserReplica): Views;
}

function isSame(left: unknown, right: unknown): boolean {
  return left === right || (Array.isArray(left) && Array.isArray(right) && left.length === right.length && left.every((row, at) => row === right[at]));
}

export function liveOf(source: LiveSource, query: Wire): Live<unknown> {
  let state: LiveState<unknown> = { status: "loading", data: undefined, error: undefined };
  let reader: { replica: UserReplica; read: () => Json } | undefined;
  let last: { result: Json; data: unknown } | undefined;
  const dataOf = (replica: UserReplica): unknown => {
    if (reader?.replica !== replica) reader = { replica, read: resultOf(query, source.viewsOf(replica)) };
    const result = reader.read();
    if (last?.result === result) return last.data;

    const data = Array.isArray(result) ? result.map((row) => shared(row as object)) : result && typeof result === "object" ? shared(result) : result;
    return (last = { result, data: isSame(data, last?.data) ? last?.data : data }).data;
  };
  const evaluate = (): LiveState<unknown> => {
    const { replica } = source;
    if (replica.failure && (!replica.isOpen || replica.failure.kind === "Closed")) throw replica.failure;
    if (!replica.isOpen) return { status: "loading", data: undefined, error: undefined };
    const data = dataOf(replica);
    const status = replica.status();
    if (status.state === "live") return { status: "live", data, error: undefined };
    const error = replica.failure ?? (status.error === null ? undefined : unsent(status.state === "denied" ? "Denied" : UNREACHABLE, status.error));
    return status.syncedAt || status.pending > 0 ? { status: "stale", data, error } : { status: "loading", data: undefined, error };
  };
  const current = (): LiveState<unknown> => {
    let next: LiveState<unknown>;
    try {
      next = evaluate();
    } catch (error) {
      next = { status: "failed", data: undefined, error: error as PhotonError };
    }
    if (next.status !== state.status || next.data !== state.data || next.error?.message !== state.error?.message) state = next;
    return state;
  };
  return {
    get state() {
      return current();
    },
    subscribe(listener) {
      let shown: unknown;
      const changed = (): void => {
        if (current() !== shown) notify([listener], (shown = state));
      };
      source.listeners.add(changed);
      changed();
      return () => void source.listeners.delete(changed);
    },
    retry: () => void source.replica.refresh(),
  };
}
