/** The rows that an application sees: those of the server, merged with the outbox. It does work only for rows that change. */

import type { Json } from "../connection.js";
import { misuse } from "../error.js";
import type { Index } from "./indexes.js";
import { fieldIn, identityOf, order } from "./json.js";
import { merge } from "./merge.js";
import { keyText, OUTBOX, PROGRESS, type Row, rowsOf, type RowWrite, type TableFacts, TABLES } from "./records.js";
import type { Store } from "./store.js";

/** A view remembers this many changes, and one more for each row. After more, a new evaluation is cheaper anyway. */
const CHANGES_KEPT = 1000;

/** The primary keys of the rows with each value of an index, by its identity. */
interface Lookup {
  index: Index;
  keys: Map<string, Set<string>>;
}

export class TableView {
  readonly name: string;
  /** Set by {@link refresh}. */
  facts!: TableFacts;
  /** Grows with each change of a row. */
  version = 0;
  readonly #store: Store;
  #rows = new Map<string, Row>();
  /** The keys of the last changes. */
  #log: string[] = [];
  /** The writes in the outbox before the number `#next`, by the keys of their rows. */
  readonly #writes = new Map<string, { number: number; write: RowWrite }[]>();
  #next = 0;
  /** The rows that the server has changed, or whose writes it has answered, since the last refresh. */
  readonly #outdated = new Set<string>();
  #needsRebuild = true;
  /** Each is made at its first use. */
  readonly #lookups = new Map<string, Lookup>();

  constructor(store: Store, name: string) {
    this.#store = store;
    this.name = name;

    store.observe(TABLES, (table) => void (this.#needsRebuild ||= table === name));
    store.observe(rowsOf(name), (key) => this.#outdate(key));
    store.observe(OUTBOX, (_, answered) => answered?.writes.forEach((write) => this.#isOwn(write) && this.#outdate(keyText(write.key))));
  }

  /** Follows the store. */
  refresh(): this {
    const store = this.#store;
    const { first, next } = PROGRESS.of(store);
    if (this.#needsRebuild) this.#rebuild();

    for (const key of this.#outdated) {
      const writes = this.#writes.get(key)?.filter(({ number }) => number >= first) ?? [];
      if (writes.length > 0) this.#writes.set(key, writes);
      else this.#writes.delete(key);
      this.#set(key, writes.reduce((row, { write }) => merge(row, write, this.facts), store.get(rowsOf(this.name), key)));
    }
    this.#outdated.clear();

    for (let number = Math.max(first, this.#next); number < next; number++) {
      for (const write of store.get(OUTBOX, String(number))!.writes) {
        if (!this.#isOwn(write) || order(fieldIn(write.new ?? write.old, this.facts.primary_key), write.key) !== 0) continue;
        const key = keyText(write.key);
        if (!this.#writes.has(key)) this.#writes.set(key, []);
        this.#writes.get(key)!.push({ number, write });
        this.#set(key, merge(this.get(key), write, this.facts));
      }
    }
    this.#next = next;
    return this;
  }

  get(key: string): Row | undefined {
    return this.#rows.get(key);
  }

  keys(): Iterable<string> {
    return this.#rows.keys();
  }

  /** The keys of the rows that have changed after a version. Undefined if that is too long ago, or the facts have changed. */
  changedSince(version: number): string[] | undefined {
    const start = this.#log.length - (this.version - version);
    return start < 0 ? undefined : this.#log.slice(start);
  }

  /** The keys of the rows that may have a value in an index. */
  find(index: Index, value: Json): Iterable<string> {
    if (index.name === this.facts.primary_key) return [keyText(value)];

    let lookup = this.#lookups.get(index.name);
    if (!lookup) {
      lookup = { index, keys: new Map() };
      for (const [key, row] of this.#rows) move(lookup, key, undefined, row);
      this.#lookups.set(index.name, lookup);
    }
    return lookup.keys.get(identityOf(value)) ?? [];
  }

  #isOwn({ db, table }: RowWrite): boolean {
    return `${db}.${table}` === this.name;
  }

  #outdate(key: string): void {
    this.#needsRebuild ||= this.#outdated.size > CHANGES_KEPT + this.#rows.size;
    if (!this.#needsRebuild) this.#outdated.add(key);
  }

  #rebuild(): void {
    const facts = this.#store.get(TABLES, this.name);
    if (!facts) throw misuse(`The replica does not follow the table \`${this.name}\`.`);

    this.facts = facts;
    this.#rows = new Map(this.#store.all(rowsOf(this.name)));
    for (const derived of [this.#writes, this.#outdated, this.#lookups]) derived.clear();
    this.#next = 0;
    this.#needsRebuild = false;

    // This change is not in the log, so all results start over.
    this.#log = [];
    this.version++;
  }

  #set(key: string, row: Row | undefined): void {
    const old = this.#rows.get(key);
    if (old === row) return;
    if (row) this.#rows.set(key, row);
    else this.#rows.delete(key);

    for (const [name, lookup] of this.#lookups) {
      try {
        move(lookup, key, old, row);
      } catch {
        // Only the queries that use this index are refused, when they make it again.
        this.#lookups.delete(name);
      }
    }

    const kept = CHANGES_KEPT + this.#rows.size;
    if (this.#log.push(key) > 2 * kept) this.#log = this.#log.slice(-kept);
    this.version++;
  }
}

function move({ index, keys }: Lookup, key: string, old: Row | undefined, row: Row | undefined): void {
  const before = new Set(old && index.valuesOf(old).map(identityOf));
  for (const identity of new Set(row && index.valuesOf(row).map(identityOf))) {
    if (!before.delete(identity)) keys.set(identity, (keys.get(identity) ?? new Set<string>()).add(key));
  }
  for (const identity of before) {
    const listed = keys.get(identity)!;
    listed.delete(key);
    if (listed.size === 0) keys.delete(identity);
  }
}
