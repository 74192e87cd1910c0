/** Stored values as the application gets them. */

import type { Json } from "../connection.js";
import { decode } from "../values.js";
import { OUTBOX, PROGRESS, REJECTED, TABLES } from "./records.js";
import type { Store } from "./store.js";
import type { PendingWrite, RejectedWrite } from "./types.js";

const decodedValues = new WeakMap<object, unknown>();

/** Decodes a stored value once, so that unchanged rows keep their identity. */
export function shared(value: object): unknown {
  return decodedValues.get(value) ?? decodedValues.set(value, decode(value as Json)).get(value);
}

/** The pending and the rejected writes of a store. */
export class WriteLists {
  readonly #store: Store;
  /** The mutations from the number `#start` on. It is only appended to or replaced, so earlier states can still read it. */
  #pending: PendingWrite[] = [];
  #start = 0;
  #rejected: RejectedWrite[] | undefined;

  constructor(store: Store) {
    this.#store = store;
    store.observe(REJECTED, () => (this.#rejected = undefined));
    // After the browser has deleted the database, everything is read again, and the numbers start over.
    store.observe(TABLES, () => (this.#pending = []));
  }

  /** Returns a function with the outbox as it is now. Only those who call it pay for a copy. */
  outbox(): () => PendingWrite[] {
    const { first, next } = PROGRESS.of(this.#store);
    if (this.#pending.length === 0 || first - this.#start > this.#pending.length / 2) {
      this.#pending = this.#pending.slice(first - this.#start);
      this.#start = first;
    }

    const pending = this.#pending;
    const start = this.#start;
    for (let number = start + pending.length; number < next; number++) pending.push(shared(this.#store.get(OUTBOX, String(number))!) as PendingWrite);

    let copy: PendingWrite[] | undefined;
    return () => (copy ??= pending.slice(first - start, next - start));
  }

  rejected(): RejectedWrite[] {
    return (this.#rejected ??= [...this.#store.all(REJECTED)].sort(([left], [right]) => Number(left) - Number(right)).map(([, value]) => shared(value) as RejectedWrite));
  }
}
