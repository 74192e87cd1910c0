import { ApiError, socketAddress } from "./client";
import type { Query } from "./reql";
import type { ErrorBody, Json, QueryOptions, SocketMessage } from "./types";

export type RowsMessage = Extract<SocketMessage, { type: "rows" }>;

export interface StreamHandlers {
  rows(message: RowsMessage): void;
  error(error: ErrorBody): void;
  done(): void;
}

/** A query that runs over the socket. */
export interface Stream {
  /** Requests the next batch. */
  more(): void;
  /** Stops the query on the server. No handler is called afterwards. */
  cancel(): void;
}

/** The kind of the error that ends streams when the connection is lost. */
export const LOST = "Unreachable";
const UNREACHABLE: ErrorBody = { kind: LOST, message: "The connection to the server was lost." };
const PING_PERIOD_MS = 25_000;

/** A WebSocket that all streams of the page share. It is opened when needed, and again after a lost connection. */
class Socket {
  #socket: WebSocket | null = null;
  #waiting: string[] = [];
  #streams = new Map<number, StreamHandlers>();
  #nextId = 1;
  #ping: ReturnType<typeof setInterval> | undefined;

  /**
   * Runs a query. With the token of a feed's last message, the feed continues after it, or
   * starts again and says so when the server no longer has it.
   */
  open(query: string, options: QueryOptions, handlers: StreamHandlers, resume?: string): Stream {
    const id = this.#nextId++;
    this.#streams.set(id, handlers);
    this.#send({ id, type: "query", query, options, ...(resume ? { resume, restart: true } : {}) });
    return {
      more: () => this.#send({ id, type: "more" }),
      cancel: () => {
        if (this.#streams.delete(id)) this.#send({ id, type: "cancel" });
      },
    };
  }

  /** Closes the socket, for example after a logout. Open streams end with an error. */
  close(): void {
    this.#socket?.close();
  }

  #send(message: object): void {
    const text = JSON.stringify(message);
    if (!this.#socket) this.#connect();
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(text);
    else this.#waiting.push(text);
  }

  #connect(): void {
    const socket = new WebSocket(socketAddress());
    this.#socket = socket;
    socket.onopen = () => {
      for (const text of this.#waiting.splice(0)) socket.send(text);
      this.#ping = setInterval(() => socket.send('{"type":"ping"}'), PING_PERIOD_MS);
    };
    socket.onmessage = (event) => this.#receive(JSON.parse(String(event.data)) as SocketMessage);
    socket.onclose = () => this.#lost();
  }

  #receive(message: SocketMessage): void {
    if (message.type === "pong") return;
    const handlers = this.#streams.get(message.id);
    if (!handlers) return;
    if (message.type === "rows") {
      handlers.rows(message);
      return;
    }
    this.#streams.delete(message.id);
    if (message.type === "error") handlers.error(message.error);
    else handlers.done();
  }

  #lost(): void {
    clearInterval(this.#ping);
    this.#socket = null;
    this.#waiting = [];
    const streams = [...this.#streams.values()];
    this.#streams.clear();
    for (const handlers of streams) handlers.error(UNREACHABLE);
  }
}

export const socket = new Socket();

/** Returns the rows of a sequence. Each batch is requested when it is needed, and `signal` stops the query. */
export async function* socketBatches(query: Query, signal: AbortSignal): AsyncGenerator<Json[]> {
  signal.throwIfAborted();
  let receive: (event: RowsMessage | Error | null) => void = () => {};
  /** How the stream has ended, which can happen while nobody waits for a batch. Null is its regular end. */
  let end: Error | null | undefined;
  const finish = (reason: Error | null): void => receive((end = reason));
  const stream = socket.open(query.text, {}, {
    rows: (message) => receive(message),
    error: (error) => finish(new ApiError(400, error)),
    done: () => finish(null),
  });
  const abort = (): void => {
    stream.cancel();
    finish(new DOMException("The query was stopped.", "AbortError"));
  };
  signal.addEventListener("abort", abort);
  try {
    for (;;) {
      const event = end === undefined ? await new Promise<RowsMessage | Error | null>((resolve) => (receive = resolve)) : end;
      if (event instanceof Error) throw event;
      if (event === null) return;
      yield event.kind === "atom" ? event.rows.flat() : event.rows;
      if (!event.more) return;
      if (end === undefined) stream.more();
    }
  } finally {
    signal.removeEventListener("abort", abort);
    stream.cancel();
  }
}
