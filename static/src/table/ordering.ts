import { Query, reql, tableQuery } from "../api/reql";
import type { Document, Json } from "../api/types";
import { fieldOf } from "../lib/values";
import type { TableName } from "./edits";

export interface Order {
  /** The primary key or a secondary index. */
  index: string;
  descending: boolean;
  /** Whether the index can contain a document several times. */
  multi: boolean;
}

/** The functions that run queries. */
export interface QueryRunner {
  value<T>(query: Query): Promise<T>;
  batches(query: Query): AsyncIterable<Json[]>;
}

/**
 * Every document of a table once, in the order of an index.
 *
 * An index lacks documents whose value is missing, null or an object, or for which its function fails; these come last,
 * in the order of their keys. With a multi index, a document is at the position of its first entry.
 */
export class OrderedTable {
  readonly #table: Query;
  /** Number of rows that are read by their position in the index. */
  #direct = 0;
  /** The keys of the other rows, as far as they have been needed. */
  #listed: Json[] = [];
  #listing: AsyncGenerator<void> | null = null;

  constructor(
    place: TableName,
    readonly primaryKey: string,
    readonly order: Order,
    readonly runner: QueryRunner,
  ) {
    this.#table = tableQuery(place.database, place.table);
  }

  /** Counts the documents. Must be called before `slice`. */
  async count(): Promise<number> {
    const [all, indexed] = await this.#counts();
    this.#direct = this.order.multi ? 0 : indexed;
    return all;
  }

  /** Returns the documents from position `first` up to `end`. */
  async slice(first: number, end: number): Promise<Document[]> {
    const length = Math.min(end, this.#direct) - first;
    const direct = length > 0 ? await this.runner.value<Document[]>(reql`${this.#by(this.order.index)}.skip(${first}).limit(${length}).coerceTo("array")`) : [];
    if (end <= this.#direct) return direct;
    const keys = await this.#keys(Math.max(first - this.#direct, 0), end - this.#direct);
    const listed = await this.runner.value<(Document | null)[]>(reql`r.expr(${keys}).map(key => ${this.#table}.get(key))`);
    return [...direct, ...listed.filter((document) => document !== null)];
  }

  /** Returns all documents, or those that match a predicate in ReQL. */
  async *documents(filter: string): AsyncGenerator<Json[]> {
    // The line break ends a comment in the filter.
    const select = (rows: Query): Query => (filter ? reql`${rows}.filter(${new Query(filter)}\n)` : rows);
    const indexed = this.runner.batches(select(this.#by(this.order.index)));
    if (await this.#isComplete()) {
      yield* indexed;
      return;
    }
    const seen = new Set<string>();
    const keyOf = (row: Json): Json => fieldOf(row as Document, this.primaryKey) ?? null;
    yield* unseen(indexed, seen, keyOf);
    yield* unseen(this.runner.batches(select(this.#by(this.primaryKey))), seen, keyOf);
  }

  /** Whether the index contains each document exactly once. */
  async #isComplete(): Promise<boolean> {
    if (this.order.index === this.primaryKey) return true;
    const [all, indexed] = await this.#counts();
    return !this.order.multi && all === indexed;
  }

  /** Returns the numbers of documents and of entries in the index. Counting does not read them. */
  async #counts(): Promise<[number, number]> {
    const all = reql`${this.#table}.count()`;
    const indexed = this.order.index === this.primaryKey ? reql`all` : reql`${this.#by(this.order.index)}.count()`;
    return this.runner.value(reql`${all}.do(all => [all, ${indexed}])`);
  }

  async #keys(first: number, end: number): Promise<Json[]> {
    this.#listing ??= this.#list();
    while (this.#listed.length < end && !(await this.#listing.next()).done);
    return this.#listed.slice(first, end);
  }

  /** Adds the next batch of keys to `#listed` with each step. */
  async *#list(): AsyncGenerator<void> {
    const seen = new Set<string>();
    for (const index of [this.order.index, this.primaryKey]) {
      const keys = this.runner.batches(reql`${this.#by(index)}.getField(${this.primaryKey})`);
      for await (const batch of unseen(keys, seen, (key) => key)) {
        if (index === this.primaryKey || this.order.multi) this.#listed.push(...batch);
        yield;
      }
    }
  }

  #by(index: string): Query {
    return reql`${this.#table}.orderBy({index: ${this.order.descending ? reql`r.desc(${index})` : index}})`;
  }
}

/** Leaves out the rows whose key is in `seen`, and adds the keys of the others. */
async function* unseen(batches: AsyncIterable<Json[]>, seen: Set<string>, keyOf: (row: Json) => Json): AsyncGenerator<Json[]> {
  for await (const batch of batches) {
    yield batch.filter((row) => {
      const key = JSON.stringify(keyOf(row));
      return !seen.has(key) && seen.add(key);
    });
  }
}
