/** Runs queries once. */

import type { Connection, Json, QueryRequest } from "./connection.js";
import { type Edit, editsOf, valuesOf } from "./edits.js";
import { type ErrorBody, misuse, PhotonError, UNREACHABLE, unsent } from "./error.js";
import { once, USER_CHANGED } from "./once.js";
import type { Tables } from "./plan.js";
import type { Subscriptions } from "./subscriptions.js";
import { TERMS as T } from "./terms.js";
import type { WriteResult } from "./types.js";
import { decode, isDocument, mapValues } from "./values.js";
import { functionOf, isTerm, isWrite, toJson, type Wire } from "./wire.js";

/** The reasons with which a transaction fails if one of its documents is refused. */
const REFUSALS = ["primary_key", "unique", "foreign_key", "rule", "violation"];
const DOCUMENT_WRITES: number[] = [T.insert.id, T.update.id, T.replace.id, T.delete.id];

export interface Run {
  options: Record<string, Json>;
  signal?: AbortSignal | undefined;
  optimistic?: boolean;
}

export class Runner {
  /** Changes with the user, so that nothing that one user began is sent for the next. */
  epoch = 0;
  readonly #connection: Connection;
  readonly #subscriptions: Subscriptions;
  readonly #tables: Tables;
  readonly #closing: AbortSignal;
  /** The last optimistic write of each document that is still running. */
  readonly #writing = new Map<string, Promise<unknown>>();

  constructor(connection: Connection, subscriptions: Subscriptions, tables: Tables, closing: AbortSignal) {
    this.#closing = closing;
    this.#connection = connection;
    this.#subscriptions = subscriptions;
    this.#tables = tables;
  }

  run(wire: Wire, run: Run): Promise<unknown> {
    const request = { query: toJson(wire), options: run.options };
    return isWrite(wire) ? this.#write(wire, request, run) : this.#read(request, run.signal);
  }

  /** Returns the rows of a sequence or a feed as they arrive. A read is not repeated. */
  async *rows(wire: Wire, run: Run): AsyncGenerator<unknown, void> {
    if (isWrite(wire)) return yield* [await this.run(wire, run)].flat();
    for await (const { kind, rows } of this.#connection.messages({ query: toJson(wire), options: run.options }, run.signal)) {
      yield* kind === "atom" ? [decode(rows[0]!)].flat() : rows.map(decode);
    }
  }

  async #collect(request: QueryRequest, signal: AbortSignal | undefined): Promise<unknown> {
    const all: unknown[] = [];
    for await (const { kind, rows } of this.#connection.messages(request, signal)) {
      if (kind === "feed") throw misuse("A changefeed has no end. Use `live()`, or `for await (const change of query.rows())`.");
      if (kind !== "sequence") return decode(rows[0]!);
      for (const row of rows) all.push(decode(row));
    }
    return all;
  }

  /** Runs a read again if its connection was lost, at most once for each server. */
  async #read(request: QueryRequest, signal: AbortSignal | undefined): Promise<unknown> {
    const { servers } = this.#connection;
    const epoch = this.epoch;
    for (let left = servers.urls.length; ; left--) {
      const url = servers.current;
      try {
        return await this.#collect(request, signal);
      } catch (error) {
        const isLost = error instanceof PhotonError && error.sent && (error.kind === UNREACHABLE || (error.kind === "ReqlOpFailedError" && url !== servers.current));
        if (!isLost || left === 0 || epoch !== this.epoch) throw error;
      }
    }
  }

  async #write(wire: Wire, request: QueryRequest, run: Run): Promise<unknown> {
    const epoch = this.epoch;
    const edits = run.optimistic ? editsOf(wire, this.#tables, (table) => this.#subscriptions.defaultsOf(table)) : [];
    const settle = this.#subscriptions.show(edits);
    const isSummary = isTerm(wire, ...DOCUMENT_WRITES, T.forEach.id);
    const attempt = (key: string | undefined): Promise<unknown> => {
      if (epoch !== this.epoch) throw unsent(USER_CHANGED, "The user has changed.");
      if (key) return this.#collect({ ...request, options: { ...request.options, idempotency_key: key } }, run.signal);
      return this.#collect(isSummary ? request : { ...request, query: toJson(failingIfRefused(wire)) }, run.signal);
    };

    try {
      const signal = run.signal ? AbortSignal.any([run.signal, this.#closing]) : this.#closing;
      const result = await this.#inTurn(edits, () => once(attempt, this.#connection.timeoutMs, signal));
      const summary = isSummary ? (result as WriteResult<unknown>) : null;
      if (summary?.errors) throw writeFailed({ kind: "", message: summary.first_error ?? "The write failed." }, summary);
      settle(summary !== null && summary.inserted + summary.replaced + summary.deleted > 0);
      return result;
    } catch (thrown) {
      settle(false);
      const error = thrown as PhotonError;
      const { message } = error;
      const nothing = { inserted: 0, replaced: 0, unchanged: 0, deleted: 0, skipped: 0, errors: 1, first_error: message };
      throw Object.assign(REFUSALS.includes(error.body.reason!) ? writeFailed(error.body, nothing) : error, { values: valuesOf(wire) });
    }
  }

  /** The server runs the queries of a connection concurrently, but edits must arrive in the order in which they were shown. */
  #inTurn(edits: Edit[], send: () => Promise<unknown>): Promise<unknown> {
    const keys = edits.map((edit) => edit.table + edit.key);
    const earlier = keys.flatMap((key) => this.#writing.get(key) ?? []);
    const own = earlier.length > 0 ? Promise.allSettled(earlier).then(send) : send();
    for (const key of keys) this.#writing.set(key, own);
    return own.finally(() => keys.forEach((key) => this.#writing.get(key) === own && this.#writing.delete(key)));
  }
}

function writeFailed(body: ErrorBody, result: WriteResult<unknown>): PhotonError {
  return Object.assign(new PhotonError({ ...body, kind: "WriteFailed" }), { result });
}

/** Outside of a transaction, a refused document is only counted, and the rest of the query could hide that. */
function failingIfRefused(wire: Wire): Wire {
  if (!Array.isArray(wire)) return isDocument(wire) ? mapValues(wire, failingIfRefused) : wire;
  const [id, args, options] = wire;
  const term: Wire = [id, args.map(failingIfRefused), options ?? {}];
  if (!DOCUMENT_WRITES.includes(id)) return term;

  const check = functionOf((summary) => [T.branch.id, [[T.hasFields.id, [summary, "first_error"]], [T.error.id, [[T.bracket.id, [summary, "first_error"]]]], summary]]);
  return [T.do.id, [check, term]];
}
