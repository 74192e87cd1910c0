import { serverAddress } from "./client";
import type { Explanation } from "./plan";
import type { Query } from "./reql";
import { Connection } from "./sdk";
import type { Json, QueryOptions } from "./types";

/** How long a busy server may take to accept the connection, or to answer a ping. */
const TIMEOUT_MS = 30_000;

/** The WebSocket that all streams of the page share. It is opened when needed, and again after a lost connection. */
export const socket = new Connection({ urls: serverAddress().href, timeoutMs: TIMEOUT_MS });

/** Returns the result of a query that is a single value. `signal` stops the query. */
export async function socketValue<T>(query: Query, signal: AbortSignal, options: QueryOptions = {}): Promise<T> {
  signal.throwIfAborted();
  const values: Json[] = [];
  for await (const { rows } of socket.messages({ query: query.text, options }, signal)) values.push(...rows);
  signal.throwIfAborted();
  return values[0] as T;
}

/** Checks a query and returns its plan. The query does not run. */
export function explain(query: Query, signal: AbortSignal, options: QueryOptions = {}): Promise<Explanation> {
  return socketValue<Explanation>(query, signal, { ...options, explain: true });
}

/** Returns the rows of a sequence. Each batch is requested when it is needed, and `signal` stops the query. */
export async function* socketBatches(query: Query, signal: AbortSignal): AsyncGenerator<Json[]> {
  for await (const { kind, rows } of socket.messages({ query: query.text }, signal)) {
    yield kind === "atom" ? rows.flat() : rows;
  }
}
