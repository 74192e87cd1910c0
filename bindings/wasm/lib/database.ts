/// <reference lib="esnext.disposable" preserve="true" />

import { type Batches, Cursor } from "../../node/lib/cursor.js";
import { PhotonError } from "../../node/lib/error.js";
import { addOptions, type RunOptions } from "../../node/lib/run-options.js";
import type { Json } from "../../typescript/src/connection.js";
import { decode } from "../../typescript/src/values.js";
import type { Channel } from "./channel.js";
import { ATOM, type Bytes, CONTINUE, PARTIAL, type Reply, type Response, STOP } from "./messages.js";
import { encode } from "./values.js";

/** The most JSON that `run` collects from a sequence. A page dies without an error when its heap is full. */
const RESULT_MB_MAX = 64;
const TRANSACTIONS = "r.db('rethinkdb').table('transactions')";

/** The responses to one query. */
class Result implements Batches<unknown> {
  readonly first: Response<unknown>;
  /** The length of their JSON so far. */
  size = 0;
  readonly #channel: Channel;
  readonly #id: number;
  #isFirstTaken = false;
  #hasMore = false;

  constructor(channel: Channel, reply: Reply) {
    this.#channel = channel;
    this.#id = reply.id;
    this.first = this.#parse(reply);
  }

  async next(): Promise<unknown[] | null> {
    if (!this.#isFirstTaken) {
      this.#isFirstTaken = true;
      return this.first.t === ATOM ? this.first.r.flat() : this.first.r;
    }
    if (!this.#hasMore) return null;
    // An error ends the query.
    this.#hasMore = false;
    return this.#parse(await this.#channel.request({ id: this.#id, operation: "send", input: CONTINUE })).r;
  }

  close(): void {
    this.#channel.post({ id: this.#id, operation: "send", input: STOP });
  }

  #parse({ json }: Reply): Response<unknown> {
    const response: Response<Json> = JSON.parse(json);
    this.size += json.length;
    this.#hasMore = response.t === PARTIAL;
    return json.includes("$reql_type$") ? { ...response, r: response.r.map(decode) } : response;
  }
}

/** Runs queries with the same options. */
export class Session {
  readonly #channel: Channel;
  readonly #options: RunOptions;

  constructor(channel: Channel, options: RunOptions = {}) {
    this.#channel = channel;
    this.#options = options;
  }

  /**
   * Runs ReQL text. If that is a function, it receives the values. Returns a value, the array of a sequence, or the
   * {@link Cursor} of a changefeed.
   */
  async run<T = unknown>(query: string, ...values: unknown[]): Promise<T> {
    const result = await this.#start(query, values);
    if (result.first.t === ATOM) return result.first.r[0] as T;
    if (result.first.n?.length) return new Cursor(result) as T;
    const batches = [];
    for (let rows = await result.next(); rows; rows = await result.next()) {
      if (result.size > RESULT_MB_MAX << 20) {
        result.close();
        throw new PhotonError("ReqlResourceLimitError", `The result has more than ${RESULT_MB_MAX} MiB. Read it with \`cursor\`.`);
      }
      batches.push(rows);
    }
    return batches.flat() as T;
  }

  /** Like {@link run}, but reads the rows in batches. */
  async cursor<T = unknown>(query: string, ...values: unknown[]): Promise<Cursor<T>> {
    return new Cursor(await this.#start(query, values)) as Cursor<T>;
  }

  /** A session with further options. */
  withOptions(options: RunOptions): Session {
    return new Session(this.#channel, addOptions(this.#options, options));
  }

  async #start(query: string, values: unknown[]): Promise<Result> {
    if (typeof query !== "string") throw new TypeError(`Expected a query as text, but found ${typeof query}.`);
    const input = [encode(this.#options), values.map(encode).join("\n"), query].join("\0");
    return new Result(this.#channel, await this.#channel.request({ id: this.#channel.newId(), operation: "run", input }));
  }
}

/** A database in the memory of a worker. */
export class Database extends Session {
  readonly #channel: Channel;

  constructor(channel: Channel) {
    super(channel);
    this.#channel = channel;
  }

  /** Commits the queries that `work` runs on its session, unless it throws. A conflict rejects, and writes nothing. */
  async transaction<T>(work: (session: Session) => Promise<T>): Promise<T> {
    const id = await this.run<string>(`${TRANSACTIONS}.insert({})('generated_keys')(0)`);
    try {
      const result = await work(this.withOptions({ readMode: { transaction: id } }));
      await this.run(`id => ${TRANSACTIONS}.get(id).update({state: 'committed'})`, id);
      return result;
    } catch (error) {
      // This fails only if the transaction has ended anyway.
      await this.run(`id => ${TRANSACTIONS}.get(id).delete()`, id).catch(() => {});
      throw error;
    }
  }

  /** The committed data as bytes for `open`. Cursors and transactions go on. */
  async export(): Promise<Bytes> {
    return (await this.#channel.request({ id: this.#channel.newId(), operation: "save" })).bytes as Bytes;
  }

  /** Ends the worker at once, and frees its memory. Pending calls reject with `Closed`. */
  close(): void {
    this.#channel.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
