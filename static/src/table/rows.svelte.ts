import { batchesOf, messageOf, run } from "../api/client";
import { socketBatches } from "../api/socket";
import type { Document, Json } from "../api/types";
import { columnsOf } from "../lib/values";
import type { TableName } from "./edits";
import { OrderedTable, type Order } from "./ordering";

/** Number of rows that are fetched together. */
const PAGE_ROWS = 100;
/** Maximum number of pages in memory. The least recently visible ones are removed first. */
const PAGES_MAX = 200;
/** Maximum number of filtered rows in memory. */
export const FILTERED_ROWS_MAX = 20_000;
/** Number of filtered rows that are fetched beyond the visible ones. */
const AHEAD_ROWS = 20;
/** Rows that are loaded later add their fields as columns only up to this number. */
const COLUMNS_MAX = 200;

/** One reading of a table, with one order and filter. */
interface Reading {
  table: OrderedTable;
  /** Aborted when the next reading begins. Responses are ignored from then on. */
  signal: AbortSignal;
  pages: Map<number, Document[]>;
  requested: Set<number>;
  /** The filtered rows, which are read as a stream, so that their number is only known at the end. */
  matches: Document[];
  stream: AsyncGenerator<Json[]> | null;
  isPulling: boolean;
}

/** The rows of a table in some order, which are fetched when they become visible. */
export class TableRows {
  count = $state(0);
  /** Whether the first rows of the current order and filter have not arrived yet. */
  loading = $state(true);
  failure = $state<string | null>(null);
  /** Whether there may be more rows that match the filter. */
  more = $state(false);
  filter = $state("");
  order = $state.raw<Order>({ index: "", descending: false, multi: false });
  columns = $state.raw<string[]>([]);
  /** Increases when rows have arrived. */
  #version = $state(0);
  /** The reading whose rows are shown. It stays until the next one has rows, so that the grid keeps its position. */
  #shown: Reading | null = null;
  #current = new AbortController();
  #view = { first: 0, end: 0 };

  constructor(
    readonly place: TableName,
    readonly primaryKey: string,
  ) {
    this.order = { index: primaryKey, descending: false, multi: false };
  }

  row(index: number): Document | undefined {
    void this.#version;
    if (this.#shown?.stream) return this.#shown.matches[index];
    return this.#shown?.pages.get(Math.floor(index / PAGE_ROWS))?.[index % PAGE_ROWS];
  }

  /** Orders by an index, or reverses the order if it is the current one. */
  setOrder(index: string, multi: boolean): void {
    const again = this.order.index === index;
    this.order = { index, descending: again && !this.order.descending, multi };
    void this.reload();
  }

  /** Shows only rows that match a predicate: an object or a function in ReQL. */
  setFilter(text: string): void {
    this.filter = text.trim();
    this.#clear();
    void this.reload();
  }

  /** Loads the rows in view. */
  look(first: number, end: number): void {
    this.#view = { first, end };
    const reading = this.#shown;
    if (!reading || reading.signal.aborted || this.failure) return;
    this.#fill(reading, this.count).catch((error: unknown) => {
      if (!reading.signal.aborted) this.failure = messageOf(error);
    });
  }

  async reload(): Promise<void> {
    this.close();
    this.#current = new AbortController();
    const reading = this.#begin(this.#current.signal);
    this.failure = null;
    this.loading = true;
    try {
      const count = reading.stream ? 0 : await reading.table.count();
      await this.#fill(reading, count);
      if (reading.signal.aborted) return;
      this.#shown = reading;
      this.count = count;
      this.columns = [];
      this.#show(reading, reading.stream ? reading.matches : [...reading.pages.values()].flat());
      // The user may have scrolled in the meantime.
      this.look(this.#view.first, this.#view.end);
    } catch (error) {
      if (reading.signal.aborted) return;
      this.#clear();
      this.failure = messageOf(error);
    }
    this.loading = false;
  }

  /** Returns all rows of the table, or those that match the filter, in the visible order. */
  everything(): AsyncGenerator<Json[]> {
    return new OrderedTable(this.place, this.primaryKey, this.order, { value: run, batches: batchesOf }).documents(this.filter);
  }

  close(): void {
    this.#current.abort();
  }

  #begin(signal: AbortSignal): Reading {
    // Unlike a cursor, a stream on the socket does not expire while the user reads.
    const table = new OrderedTable(this.place, this.primaryKey, this.order, { value: run, batches: (query) => socketBatches(query, signal) });
    const stream = this.filter ? table.documents(this.filter) : null;
    this.more = stream !== null;
    return { table, signal, pages: new Map(), requested: new Set(), matches: [], stream, isPulling: false };
  }

  #clear(): void {
    this.#shown = null;
    this.#view = { first: 0, end: 0 };
    this.count = 0;
  }

  async #fill(reading: Reading, count: number): Promise<void> {
    if (reading.stream) return this.#pull(reading, reading.stream);
    const end = Math.min(Math.max(this.#view.end, 1), count);
    const first = Math.max(Math.min(this.#view.first, end - 1), 0);
    const pages = [];
    for (let page = Math.floor(first / PAGE_ROWS); page * PAGE_ROWS < end; page++) pages.push(this.#fetch(reading, page, count));
    await Promise.all(pages);
  }

  async #fetch(reading: Reading, page: number, count: number): Promise<void> {
    const { pages, requested, table } = reading;
    if (pages.has(page) || requested.has(page)) return;
    requested.add(page);
    const rows = await table.slice(page * PAGE_ROWS, Math.min((page + 1) * PAGE_ROWS, count));
    requested.delete(page);
    pages.set(page, rows);
    for (const old of pages.keys()) {
      if (pages.size <= PAGES_MAX) break;
      pages.delete(old);
    }
    this.#show(reading, rows);
  }

  /** Reads filtered rows until the view is full. */
  async #pull(reading: Reading, stream: AsyncGenerator<Json[]>): Promise<void> {
    if (reading.isPulling) return;
    reading.isPulling = true;
    const { matches, signal } = reading;
    // The first matches are shown without waiting for more.
    const ahead = reading === this.#shown ? AHEAD_ROWS : 1;
    while (this.more && matches.length < Math.min(this.#view.end + ahead, FILTERED_ROWS_MAX)) {
      const batch = await stream.next();
      if (signal.aborted) return;
      if (batch.done) this.more = false;
      else {
        matches.push(...(batch.value as Document[]));
        this.#show(reading, batch.value);
      }
    }
    reading.isPulling = false;
  }

  /** Shows rows that have arrived. Their new fields are appended, so that columns do not move. */
  #show(reading: Reading, rows: readonly Json[]): void {
    if (reading !== this.#shown) return;
    if (reading.stream) this.count = reading.matches.length;
    const columns = [...new Set([...this.columns, ...columnsOf(rows, this.primaryKey)])];
    const kept = this.columns.length === 0 ? columns : columns.slice(0, Math.max(COLUMNS_MAX, this.columns.length));
    if (kept.length > this.columns.length) this.columns = kept;
    this.#version += 1;
  }
}
