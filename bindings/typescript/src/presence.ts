/** Rows that end with the connection of their client. */

import type { Connection, Stream } from "./connection.js";
import { placeOf } from "./descriptions.js";
import { misuse, type PhotonError } from "./error.js";
import { isFinal } from "./live.js";
import { USER_CHANGED } from "./once.js";
import { tableOf, type Tables } from "./plan.js";
import { TERMS as T } from "./terms.js";
import { backoffMs, notify, type Timer } from "./timers.js";
import type { WriteResult } from "./types.js";
import { type Document, mapValues } from "./values.js";
import { isTerm, type Wire } from "./wire.js";

/** While it is `joining`, `error` says why the last attempt failed. */
export interface PresenceState {
  status: "joining" | "present" | "failed" | "ended";
  error: PhotonError | undefined;
}

/** A row that exists while this client is connected. After a lost connection, it is inserted again. */
export interface Presence<Row> {
  readonly state: PresenceState;
  /** Calls the listener now and after every change. Returns a function that unsubscribes. */
  subscribe(listener: (state: PresenceState) => void): () => void;
  /** Replaces some fields. Of several changes in quick succession, only the last values may be stored. */
  update(fields: Partial<Row>): void;
  /** Removes the row. */
  end(): void;
}

/** What presence needs of its client. */
export interface PresenceContext {
  connection: Connection;
  tables: Tables;
  run(query: Wire): Promise<unknown>;
  encode(value: unknown): Wire;
}

export function createPresence(context: PresenceContext, source: Wire, given: Document): Presence<Document> {
  const { table, primaryKey } = tableOf(source, context.tables);
  if (!table || !isTerm(source, T.table.id)) throw misuse("`present` needs a table with a constant name.");
  const fieldsOf = (fields: Document): Record<string, Wire> => mapValues(fields, context.encode);
  const listeners = new Set<(state: PresenceState) => void>();
  let state: PresenceState = { status: "joining", error: undefined };
  let row = fieldsOf(given);
  /** The changes that are not on their way yet. */
  let unsent: Record<string, Wire> = {};
  /** Ends with the row. Its key is known once that is stored. */
  let current: { stream: Stream; key?: Wire; isWriting: boolean } | undefined;
  let timer: Timer | undefined;
  let failures = 0;

  const set = (status: PresenceState["status"], error?: PhotonError): void => notify(listeners, (state = { status, error }));
  const leave = (): void => {
    clearTimeout(timer);
    current?.stream.cancel();
    current = undefined;
  };
  const fail = (error: PhotonError): void => {
    leave();
    if (error.kind === USER_CHANGED || error.kind === "Closed") return set("ended");
    if (error.kind === "WriteFailed" || isFinal(error)) return set("failed", error);
    timer = setTimeout(join, backoffMs(failures++));
    set("joining", error);
  };

  /** Runs one write at a time, and then sends what has changed meanwhile. */
  const write = async (query: Wire): Promise<void> => {
    const own = current!;
    [own.isWriting, unsent] = [true, {}];
    try {
      const generated = ((await context.run(query)) as WriteResult<unknown>).generated_keys?.[0];
      if (own !== current) return;
      own.key ??= generated === undefined ? row[primaryKey]! : context.encode(generated);
      [own.isWriting, failures] = [false, 0];
      flush();
      if (state.status !== "present") set("present");
    } catch (error) {
      if (own === current) fail(error as PhotonError);
    }
  };
  const flush = (): void => {
    if (current?.key === undefined || current.isWriting || Object.keys(unsent).length === 0) return;
    void write([T.update.id, [[T.get.id, [source, current.key]], mapValues(unsent, (value): Wire => [T.literal.id, [value]])]]);
  };

  function join(): void {
    const stream = context.connection.open(
      { type: "presence", ...placeOf(table!) },
      // A row with the same key may still belong to a connection that is lost.
      { rows: ({ rows }) => void write([T.insert.id, [source, { ...row, _connection: rows[0] as string }], { conflict: "replace" }]), error: fail, done() {} },
    );
    current = { stream, isWriting: false };
  }

  join();
  return {
    get state() {
      return state;
    },
    subscribe(listener) {
      const own = (changed: PresenceState): void => listener(changed);
      listeners.add(own);
      own(state);
      return () => void listeners.delete(own);
    },
    update(fields) {
      const changes = fieldsOf(fields);
      [row, unsent] = [{ ...row, ...changes }, { ...unsent, ...changes }];
      flush();
    },
    end: () => (leave(), set("ended")),
  };
}
