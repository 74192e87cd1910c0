/** The rows of a feed, kept up to date by its changes. */

import type { Json } from "./connection.js";
import { decode } from "./values.js";

/** A row of a feed. */
export interface Change {
  state?: string;
  /** Says how many changes were skipped. */
  error?: string;
  old_val?: Json;
  new_val?: Json;
  old_offset?: number | null;
  new_offset?: number | null;
}

export interface Rows {
  /** Returns false if the change does not fit the rows, which must then be loaded again. */
  apply(change: Change): boolean;
  /** Returns a new array. Rows that have not changed are the same objects as before. */
  toArray(): unknown[];
}

/** Rows whose positions the server sends. */
export class OrderedRows implements Rows {
  readonly #rows: unknown[] = [];

  apply({ old_offset: from, new_offset: to, new_val: row }: Change): boolean {
    if (typeof from === "number" && this.#rows.splice(from, 1).length === 0) return false;
    if (typeof to !== "number") return true;
    if (to > this.#rows.length) return false;
    this.#rows.splice(to, 0, decode(row ?? null));
    return true;
  }

  toArray(): unknown[] {
    return [...this.#rows];
  }
}

interface Slot {
  row: unknown;
}

/**
 * Rows in the order of their arrival. They are found by their JSON, because the results of `map` or
 * a join have no key, and may be equal. A changed row keeps its place.
 */
export class UnorderedRows implements Rows {
  readonly #slots = new Set<Slot>();
  readonly #byJson = new Map<string, Slot[]>();
  readonly #isSql: boolean;

  /** The rows of SQL are plain JSON. Their changes may concern rows that `last_rows` has left out. */
  constructor(isSql = false) {
    this.#isSql = isSql;
  }

  apply({ old_val: before = null, new_val: after = null }: Change): boolean {
    let slot: Slot | undefined;
    if (before !== null) {
      const json = JSON.stringify(before);
      const equal = this.#byJson.get(json);
      slot = equal?.pop();
      if (!slot && !this.#isSql) return false;
      if (equal?.length === 0) this.#byJson.delete(json);
    }
    if (after === null) return !slot || this.#slots.delete(slot);
    slot = Object.assign(slot ?? {}, { row: this.#isSql ? after : decode(after) });
    this.#slots.add(slot);
    const json = JSON.stringify(after);
    if (!this.#byJson.get(json)?.push(slot)) this.#byJson.set(json, [slot]);
    return true;
  }

  toArray(): unknown[] {
    return Array.from(this.#slots, (slot) => slot.row);
  }
}

/** One document, or an aggregate. */
export class SingleRow implements Rows {
  #row: unknown = null;

  apply(change: Change): boolean {
    this.#row = decode(change.new_val ?? null);
    return true;
  }

  toArray(): unknown[] {
    return this.#row === null ? [] : [this.#row];
  }
}
