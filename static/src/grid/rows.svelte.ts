import { messageOf } from "../api/client";
import { reql, tableQuery } from "../api/reql";
import { socketBatches, socketValue } from "../api/socket";
import type { Document, Json } from "../api/types";
import type { FieldKind } from "../document/fields";
import { catalog } from "../lib/catalog.svelte";
import { identityOf } from "../lib/values";
import { declaredKind, inDeclaredOrder, type Declarations } from "../table/declarations";
import type { TableName } from "../table/edits";
import { NO_FILTER, type Filter, type SortKey } from "./address";
import { usualKind } from "./draft";
import { rankColumns } from "./layout";
import { selectInOrder, type Selection } from "./selection";

/** Number of rows that are fetched together. */
const PAGE_ROWS = 200;
/** Maximum number of pages in memory. The oldest ones are removed first. */
const PAGES_MAX = 100;
/** Number of documents that decide the order of the columns, whatever the filter and the order of the rows are. */
const SAMPLE_ROWS = 50;

/** One reading of a table, with one order and filter. */
interface Reading extends Selection {
  /** Aborted when the next reading begins. Responses are ignored from then on. */
  signal: AbortSignal;
  pages: Map<number, Document[]>;
  isFetching: boolean;
}

/** The matching rows of a table in some order, which are fetched when they become visible. */
export class TableRows {
  count = $state(0);
  /** Whether the first rows of the current order and filter have not arrived yet. */
  loading = $state(true);
  failure = $state<string | null>(null);
  /** The fields of all rows that have been loaded. */
  columns = $state.raw<string[]>([]);
  /** Increases when rows have arrived. */
  #version = $state(0);
  /** The reading whose rows are shown. It stays until the next one has rows, so that the grid keeps its position. */
  #shown: Reading | null = null;
  #current = new AbortController();
  #view = { first: 0, end: 0 };
  #filter = NO_FILTER;
  #sort: readonly SortKey[] = [];

  constructor(
    readonly place: TableName,
    readonly primaryKey: string,
  ) {}

  get table(): Declarations {
    return catalog.declarations(this.place);
  }

  /** The input for a new value in a column. */
  kindOf(column: string): FieldKind {
    return declaredKind(this.table, column) ?? usualKind(this.loaded(), column);
  }

  row(index: number): Document | undefined {
    void this.#version;
    return this.#shown?.pages.get(Math.floor(index / PAGE_ROWS))?.[index % PAGE_ROWS];
  }

  /** The documents in memory. */
  loaded(): Document[] {
    return [...(this.#shown?.pages.values() ?? [])].flat();
  }

  /** Begins again at the first row, with another filter and order. */
  show(filter: Filter, sort: readonly SortKey[]): void {
    this.#filter = filter;
    this.#sort = sort;
    this.#view = { first: 0, end: 0 };
    void this.reload();
  }

  /** Shows an edited document in the position of its old version. */
  replace(document: Document): void {
    const identity = identityOf(document, this.primaryKey);
    for (const page of this.#shown?.pages.values() ?? []) {
      const at = page.findIndex((row) => identityOf(row, this.primaryKey) === identity);
      if (at >= 0) page[at] = document;
    }
    this.#announce([document]);
  }

  /** Loads the rows in view. */
  look(first: number, end: number): void {
    this.#view = { first, end };
    const reading = this.#shown;
    if (!reading || reading.signal.aborted || reading.isFetching) return;
    this.#fill(reading).catch((error: unknown) => {
      if (!reading.signal.aborted) this.failure = messageOf(error);
    });
  }

  async reload(): Promise<void> {
    this.close();
    const { signal } = (this.#current = new AbortController());
    this.failure = null;
    this.loading = true;
    try {
      const table = tableQuery(this.place.database, this.place.table);
      const [selection, sample] = await Promise.all([this.#select(signal), socketValue<Json[]>(reql`${table}.limit(${SAMPLE_ROWS}).coerceTo("array")`, signal)]);
      const reading: Reading = { ...selection, signal, pages: new Map(), isFetching: false };
      await this.#fill(reading);
      if (signal.aborted) return;
      this.#shown = reading;
      this.count = reading.count;
      const current = new Set(inDeclaredOrder(this.table, [sample, this.loaded()].flatMap((rows) => rankColumns(rows, this.primaryKey))));
      // Columns keep their positions.
      this.columns = [...new Set([...this.columns, ...current])].filter((name) => current.has(name));
      this.#version += 1;
    } catch (error) {
      if (signal.aborted) return;
      this.#shown = null;
      this.count = 0;
      this.failure = messageOf(error);
    }
    this.loading = false;
  }

  /** Returns all matching rows in the visible order. */
  async *everything(): AsyncGenerator<Json[]> {
    const { signal } = new AbortController();
    yield* socketBatches((await this.#select(signal)).rows, signal);
  }

  close(): void {
    this.#current.abort();
  }

  #select(signal: AbortSignal): Promise<Selection> {
    return selectInOrder(this.place, this.#filter, this.#sort, signal);
  }

  /** Fetches one page at a time, because each may cost the server a sort. Pages that were scrolled past are skipped. */
  async #fill(reading: Reading): Promise<void> {
    const { pages, rows, signal } = reading;
    reading.isFetching = true;
    for (let page = this.#missingPage(reading); page !== null; page = this.#missingPage(reading)) {
      const documents = await socketValue<Document[]>(reql`${rows}.skip(${page * PAGE_ROWS}).limit(${PAGE_ROWS}).coerceTo("array")`, signal);
      pages.set(page, documents);
      for (const old of [...pages.keys()].slice(0, -PAGES_MAX)) pages.delete(old);
      // Documents may have been deleted since they were counted.
      if (documents.length < PAGE_ROWS) reading.count = documents.length > 0 || page === 0 ? page * PAGE_ROWS + documents.length : (await this.#select(signal)).count;
      if (reading !== this.#shown) continue;
      this.count = reading.count;
      this.#announce(documents);
    }
    reading.isFetching = false;
  }

  #missingPage({ pages, count }: Reading): number | null {
    const end = Math.min(Math.max(this.#view.end, 1), count);
    const first = Math.max(Math.min(this.#view.first, end - 1), 0);
    for (let page = Math.floor(first / PAGE_ROWS); page * PAGE_ROWS < end; page++) if (!pages.has(page)) return page;
    return null;
  }

  /** Shows rows that have arrived. Their new fields are appended, so that columns do not move. */
  #announce(rows: readonly Json[]): void {
    const columns = new Set([...this.columns, ...rankColumns(rows, this.primaryKey)]);
    if (columns.size > this.columns.length) this.columns = [...columns];
    this.#version += 1;
  }
}
