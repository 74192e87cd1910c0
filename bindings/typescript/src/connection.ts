/** The WebSocket that carries all queries of a client. */

import { type ErrorBody, PhotonError, UNREACHABLE, unsent } from "./error.js";
import { isOutage } from "./once.js";
import { Servers } from "./servers.js";
import { openSocket, type Socket } from "./socket.js";
import type { Timer } from "./timers.js";

export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };

/** A query as the server takes it. */
export interface QueryRequest {
  /** ReQL text, or a term in the drivers' JSON form. */
  query: Json;
  /** Run options, with the names of the wire protocol. */
  options?: Record<string, Json>;
  explain?: boolean;
  batch_rows?: number;
  /** The token of a feed's last message. */
  resume?: string | undefined;
  /** Whether a feed that cannot be resumed starts again. */
  restart?: boolean;
}

/** Asks for the description of a table, or for a name with which its rows end. */
export interface TableRequest {
  type: "describe" | "presence";
  db: string;
  table: string;
}

/** A batch of rows as the server sends it. An atom is one row. */
export interface RowsMessage {
  id: number;
  type: "rows";
  kind: "atom" | "sequence" | "feed" | "explain";
  rows: Json[];
  more: boolean;
  resume?: string;
  /** Whether a resumed feed started again, so that changes may be missing. */
  restarted?: boolean;
  time_ms?: number;
  profile?: Json[];
}

/** A message of the client, in the form of `/api/ws`. */
export type ClientMessage =
  | (QueryRequest & { type: "query"; id: number })
  | (TableRequest & { id: number })
  | { type: "more" | "cancel"; id: number }
  | { type: "auth"; token: string | null | undefined }
  | { type: "ping" };

/** Translates to the messages of another WebSocket, which always begins with a login. */
export interface Dialect {
  /** Relative to `/api/`. */
  path: string;
  encode(message: ClientMessage): object;
  decode(text: string): ServerMessage;
}

export type ServerMessage =
  | RowsMessage
  | { type: "error"; id?: number; error: ErrorBody }
  | { type: "done"; id: number }
  | { type: "pong" | "authenticated"; id?: undefined; message_bytes_max?: number };

/** Receives the answers to a query. The last call is `error` or `done`. */
export interface StreamHandlers {
  rows(message: RowsMessage): void;
  error(error: PhotonError): void;
  done(): void;
}

/** A running query. */
export interface Stream {
  /** Requests the next batch of a sequence. Feeds need no requests. */
  more(): void;
  /** Stops the query. No handler is called afterwards. */
  cancel(): void;
}

export interface ConnectionOptions {
  /** The HTTP URLs of one server, or of several servers of a cluster. */
  urls: string | readonly string[];
  /**
   * Returns the key or token to log in with. `refused` is one that the server has just refused.
   * Without any, a browser sends its cookie.
   */
  credential?(refused?: string): Promise<string | null>;
  /** Called when a server closes the open connection because its credential has ended or its account has changed. */
  revoked?(): void;
  /** How long a server may take to accept a connection or to answer a ping. The default is 10,000. */
  timeoutMs?: number | undefined;
  dialect?: Dialect;
}

/** The close code for a refused credential. */
const REFUSED = 4401;
/** The reason for that code if the credential has not arrived in time, which says nothing about it. */
const TOO_LATE = "Expected a message";
const NORMAL = 1000;
const BYTES_PER_HEARTBEAT_MIN = 65_536;
/** The close code after which the server keeps feeds, so that they can be resumed. */
const RESUMABLE = 4000;
/** The size of a message that every server takes from a client without a login. */
const MESSAGE_BYTES_DEFAULT = 64 << 20;
/** Finds a time with more than milliseconds, which the server rounds unless the query has an option. */
const EXACT_TIME = /"epoch_time":-?\d+\.\d{4}/;

const unreachable = (reason: string): PhotonError => unsent(UNREACHABLE, `No server can be reached. ${reason}`.trim());

interface Entry {
  handlers: StreamHandlers;
  /** The message, until it is sent. */
  text: string | null;
  isAnswered: boolean;
}

/** Opens when a query needs it. It repeats nothing: when it is lost, its queries end with an error. */
export class Connection {
  readonly servers: Servers;
  readonly timeoutMs: number;
  readonly #credential: ConnectionOptions["credential"];
  readonly #revoked: ConnectionOptions["revoked"];
  readonly #dialect: Dialect | undefined;
  readonly #entries = new Map<number, Entry>();
  #socket: Socket | null = null;
  #claim: { path: string; receive(message: object): void } | undefined;
  #url = "";
  #state: "closed" | "opening" | "open" = "closed";
  /** Changes whenever the connection ends, so that late events are ignored. */
  #epoch = 0;
  #nextId = 1;
  #bytesMax = MESSAGE_BYTES_DEFAULT;
  #timer: Timer | undefined;
  /** The number of heartbeats since the last message. */
  #silence = 0;

  constructor(options: ConnectionOptions) {
    this.servers = new Servers(options.urls);
    this.timeoutMs = options.timeoutMs ?? 10_000;
    this.#credential = options.credential;
    this.#revoked = options.revoked;
    this.#dialect = options.dialect;
  }

  /** Runs a query. No handler is called before this returns. */
  open(request: QueryRequest | TableRequest, handlers: StreamHandlers): Stream {
    const id = this.#nextId++;
    let text = this.#encode({ type: "query", ...request, id } as ClientMessage);
    if ("query" in request && EXACT_TIME.test(text)) text = this.#encode({ ...request, options: { ...request.options, time_format: "exact" }, id, type: "query" });
    const entry = { handlers, text, isAnswered: false };
    this.#entries.set(id, entry);
    if (this.#state === "open") this.#start(id, entry);
    else if (this.#state === "closed") void this.#connect();
    return {
      more: () => {
        if (this.#entries.has(id)) this.#send({ id, type: "more" });
      },
      cancel: () => {
        if (this.#entries.delete(id)) this.#send({ id, type: "cancel" });
      },
    };
  }

  /** Opens the socket for a protocol without queries, which has the same login and pings. Returns a function that sends. */
  claim(path: string, receive: (message: object) => void, lost: (error: PhotonError) => void): (message: object) => void {
    const epoch = this.#epoch;
    this.#claim = { path, receive };
    this.#entries.set(0, { handlers: { rows() {}, done() {}, error: lost }, text: this.#encode({ type: "ping" }), isAnswered: false });
    void this.#connect();
    return (message) => {
      if (epoch !== this.#epoch) return;
      const text = JSON.stringify(message);
      // A ping waits behind a long message.
      this.#silence -= Math.floor(text.length / BYTES_PER_HEARTBEAT_MIN);
      this.#socket?.send(text);
    };
  }

  /** Returns the messages of a query. The next batch of a sequence is requested when it is needed. */
  async *messages(request: QueryRequest | TableRequest, signal?: AbortSignal): AsyncGenerator<RowsMessage, void> {
    signal?.throwIfAborted();
    let queue: RowsMessage[] = [];
    let end: { error?: PhotonError } | undefined;
    let wake = (): void => {};
    const stream = this.open(request, {
      rows: (message) => (queue.push(message), wake()),
      error: (error) => ((end = { error }), wake()),
      done: () => ((end = {}), wake()),
    });
    const abort = (): void => (stream.cancel(), wake());
    signal?.addEventListener("abort", abort);
    try {
      for (;;) {
        signal?.throwIfAborted();
        const messages = queue;
        queue = [];
        for (const message of messages) {
          yield message;
          if (!message.more) return;
          if (message.kind !== "feed") stream.more();
        }
        if (messages.length > 0) continue;
        if (end?.error) throw end.error;
        if (end) return;
        await new Promise<void>((resolve) => (wake = resolve));
      }
    } finally {
      signal?.removeEventListener("abort", abort);
      stream.cancel();
    }
  }

  /** Replaces the token of an open connection by a newer one of the same user. */
  renew(token: string): void {
    this.#send({ type: "auth", token });
  }

  /** Closes the socket, and ends its queries with an error. The next query opens a new one. */
  close(error: ErrorBody = { kind: UNREACHABLE, message: "The connection to the server was closed." }): void {
    this.#end(NORMAL, error);
  }

  /** Treats the connection as lost, without waiting for a ping to time out. */
  drop(reason = ""): void {
    this.#end(RESUMABLE, { kind: UNREACHABLE, message: `The connection to the server was lost. ${reason}`.trim() });
  }

  #encode(message: ClientMessage): string {
    return JSON.stringify(this.#dialect?.encode(message) ?? message);
  }

  #send(message: ClientMessage): void {
    if (this.#state === "open") this.#socket?.send(this.#encode(message));
  }

  /** The server would close the connection for a message that is much too large. */
  #start(id: number, entry: Entry): void {
    const text = entry.text!;
    if (text.length * 3 > this.#bytesMax && new TextEncoder().encode(text).length > this.#bytesMax) {
      const error = unsent("TooLarge", `The request is larger than the limit of ${this.#bytesMax} bytes.`);
      return queueMicrotask(() => this.#entries.delete(id) && entry.handlers.error(error));
    }
    this.#socket?.send(text);
    entry.text = null;
  }

  async #connect(): Promise<void> {
    const epoch = this.#epoch;
    this.#state = "opening";
    const logIn = async (token: string | null | undefined): Promise<void> =>
      this.servers.each(async (url) => (epoch === this.#epoch ? this.#dial(url, token) : undefined));
    try {
      const token = await this.#credential?.();
      await logIn(token).catch(async (error: unknown) => {
        const isRefused = token && epoch === this.#epoch && error instanceof PhotonError && error.status === 401;
        const other = isRefused ? await this.#credential?.(token) : null;
        if (!other || other === token) throw error;
        await logIn(other);
      });
    } catch (error) {
      const body = error instanceof PhotonError ? error.body : { kind: "ReqlDriverError", message: String(error) };
      if (epoch === this.#epoch) this.#end(NORMAL, body);
    }
  }

  /** Connects to one server, and sends the waiting queries. */
  #dial(url: string, token: string | null | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const fail = (error: PhotonError): void => {
        this.#release(NORMAL);
        reject(error);
      };
      const begin = (bytesMax = MESSAGE_BYTES_DEFAULT): void => {
        this.#bytesMax = bytesMax;
        this.#begin(url);
        resolve();
      };
      const isCurrent = (): boolean => this.#socket === socket;
      const path = this.#dialect?.path ?? (this.#claim?.path ?? "ws") + (token ? "?auth=message" : "");
      const socket = openSocket(new URL(path, url).href.replace("http", "ws"), {
        open: () => {
          if (!isCurrent()) return;
          if (token || this.#dialect) socket.send(this.#encode({ type: "auth", token }));
          else begin();
        },
        message: (text) => {
          if (!isCurrent()) return;
          const message = this.#dialect?.decode(text) ?? (JSON.parse(text) as ServerMessage);
          if (this.#state === "open") this.#receive(message);
          else if (message.type === "authenticated") begin(message.message_bytes_max);
        },
        close: (code, reason) => {
          if (!isCurrent()) return;
          if (this.#state === "open") {
            this.drop(reason);
            if (code === REFUSED) this.#revoked?.();
          } else if (code !== REFUSED || reason.startsWith(TOO_LATE)) fail(unreachable(reason));
          else fail(new PhotonError({ kind: "Unauthorized", message: reason || "The credential was refused." }, 401));
        },
      });
      this.#socket = socket;
      this.#timer = setTimeout(() => fail(unreachable("")), this.timeoutMs);
    });
  }

  #begin(url: string): void {
    clearTimeout(this.#timer);
    this.#url = url;
    this.#state = "open";
    this.#silence = 0;
    this.#beat();
    for (const [id, entry] of this.#entries) this.#start(id, entry);
  }

  /** Counts heartbeats instead of time, because the timers of a background tab may be late. */
  #beat(): void {
    if (this.#silence === 3) {
      this.servers.leave(this.#url);
      return this.drop("The server does not answer.");
    }
    if (this.#silence++ === 1) this.#send({ type: "ping" });
    this.#timer = setTimeout(() => this.#beat(), this.timeoutMs / 2);
  }

  #receive(message: ServerMessage): void {
    this.#silence = 0;
    if (this.#claim) return this.#claim.receive(message);
    // The server could not read a message, and its query would wait forever.
    if (message.type === "error" && message.id === undefined) return this.drop(message.error.message);
    const entry = this.#entries.get(message.id ?? 0);
    if (!entry) return;
    entry.isAnswered = true;
    if (message.type === "rows") return entry.handlers.rows(message);
    this.#entries.delete(message.id!);
    if (message.type !== "error") return entry.handlers.done();
    // Queries that wait for their answers keep the connection, because their outcome would be unknown.
    if (isOutage(message.error) && this.servers.urls.length > 1 && [...this.#entries.values()].every((other) => other.isAnswered)) {
      this.servers.leave(this.#url);
      this.drop();
    }
    entry.handlers.error(new PhotonError(message.error));
  }

  #release(code: number): void {
    const socket = this.#socket;
    this.#socket = null;
    clearTimeout(this.#timer);
    socket?.close(code);
  }

  #end(code: number, body: ErrorBody): void {
    this.#epoch++;
    this.#state = "closed";
    this.#release(code);
    // A handler may cancel other queries, and open new ones.
    for (const [id, { handlers, text }] of Array.from(this.#entries)) {
      if (this.#entries.delete(id)) handlers.error(Object.assign(new PhotonError(body), { sent: text === null }));
    }
  }
}
