// `bindings/wasm` shares this file, so it uses nothing of Node.js.

import { PhotonError } from "./error.js";

/** The source of a cursor. */
export interface Batches<T> {
  /** Null after the end. */
  next(): Promise<T[] | null>;
  close(): void;
}

/** Receives rows until it is ended. */
export interface Subscription {
  unsubscribe(): void;
}

/** The rows of a sequence, the changes of a feed, or the events of a tree. Leaving a `for await` loop closes it. */
export class Cursor<T> implements AsyncIterableIterator<T> {
  /** Undefined after the end. */
  #batches: Batches<T> | undefined;
  /** The next row is the last item. */
  #rows: T[] = [];
  #fetching: Promise<void> | undefined;

  constructor(batches: Batches<T>) {
    this.#batches = batches;
  }

  /** Waits for the next row. Meanwhile, the process stays alive. */
  async next(): Promise<IteratorResult<T, undefined>> {
    while (this.#rows.length === 0) {
      if (!this.#batches) return { done: true, value: undefined };
      await (this.#fetching ??= this.#fetch(this.#batches));
    }
    return { done: false, value: this.#rows.pop() as T };
  }

  async #fetch(batches: Batches<T>): Promise<void> {
    try {
      const rows = await batches.next();
      if (rows === null) this.#batches = undefined;
      else if (this.#batches) this.#rows = rows.reverse();
    } catch (error) {
      if (this.#batches) throw error;
    } finally {
      this.#fetching = undefined;
    }
  }

  /**
   * Passes each row to a function, until the cursor or the database is closed. Without `onError`, an error is an
   * unhandled rejection.
   */
  subscribe(onRow: (row: T) => unknown, onError?: (error: unknown) => void): Subscription {
    const read = async () => {
      for await (const row of this) await onRow(row);
    };
    read().catch((error: unknown) => {
      if (error instanceof PhotonError && error.code === "Closed") return;
      if (!onError) throw error;
      onError(error);
    });
    return { unsubscribe: () => this.close() };
  }

  /** Ends the query, and the loops that wait for it. */
  close(): void {
    this.#batches?.close();
    this.#batches = undefined;
    this.#rows = [];
  }

  async return(): Promise<IteratorResult<T, undefined>> {
    this.close();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
