/** The rows that an application sees: those of the server, merged with the outbox. */

import { misuse } from "../error.js";
import { fieldIn, merge, order } from "./merge.js";
import { keyText, OUTBOX, PROGRESS, type Row, rowsOf, TABLES } from "./records.js";
import type { Store } from "./store.js";

export class TableView {
  readonly name: string;
  primaryKey = "";
  needsKey = false;
  /** Grows whenever its rows may have changed. */
  version = 0;
  readonly #store: Store;
  readonly #written = new Map<string, Row | undefined>();
  /** Describes the records into which the outbox was merged, up to the number `#next`. */
  #base = "";
  #next = 0;

  constructor(store: Store, name: string) {
    this.#store = store;
    this.name = name;
  }

  /** Follows the store. New writes cost no more than their own merge. */
  refresh(): this {
    const store = this.#store;
    const facts = store.get(TABLES, this.name);
    if (!facts) throw misuse(`The replica does not follow the table \`${this.name}\`.`);
    const { first, next } = PROGRESS.of(store);
    const base = [store.versionOf(TABLES), store.versionOf(rowsOf(this.name)), first].join();
    if (base !== this.#base) {
      this.#base = base;
      this.#next = first;
      this.#written.clear();
      this.primaryKey = facts.primary_key;
      this.needsKey = facts.needs_key === true;
      this.version++;
    }
    for (; this.#next < next; this.#next++) {
      for (const write of store.get(OUTBOX, String(this.#next))!.writes) {
        if (`${write.db}.${write.table}` !== this.name || order(fieldIn(write.new ?? write.old, this.primaryKey), write.key) !== 0) continue;
        const key = keyText(write.key);
        this.#written.set(key, merge(this.get(key), write, facts.merge));
        this.version++;
      }
    }
    return this;
  }

  get(key: string): Row | undefined {
    return this.#written.has(key) ? this.#written.get(key) : this.#store.get(rowsOf(this.name), key);
  }

  all(): Row[] {
    const rows = [...this.#written.values()].filter((row) => row !== undefined);
    for (const [key, row] of this.#store.all(rowsOf(this.name))) if (!this.#written.has(key)) rows.push(row);
    return rows;
  }
}
