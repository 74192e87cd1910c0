import { messageOf } from "../api/client";
import { reql, tableQuery } from "../api/reql";
import { socketBatches, socketValue } from "../api/socket";
import type { Document, Json } from "../api/types";
import type { FieldKind } from "../document/fields";
import { catalog } from "../lib/catalog.svelte";
import { fieldOf, identityOf } from "../lib/values";
import { declaredKind, inDeclaredOrder, type Declarations } from "../table/declarations";
import type { TableName } from "../table/edits";
import { equals } from "../table/equality";
import { usualKind } from "../text";
import { NO_FILTER, type Filter, type SortKey } from "./address";
import { rankColumns } from "./layout";
import { selectInOrder, type Selection } from "./selection";
import { commonShift } from "./shift";

/** Number of rows that are fetched together. */
const PAGE_ROWS = 200;
/** Maximum number of pages in memory. The oldest ones are removed first. */
const PAGES_MAX = 100;
/** Number of documents that decide the order of the columns, whatever the filter and the order of the rows are. */
const SAMPLE_ROWS = 50;
/** How far from its former position a row is looked for, after others have written. */
const SEARCHED_ROWS = 10_000;

/** Positions of rows. */
interface Range {
  first: number;
  /** One past the last. */
  end: number;
}

/** How the writes of others have moved the rows. */
export interface Movement {
  /** By how many positions the rows in view have moved. */
  shift: number;
  /** The new position of the row with the selected cell. */
  cursor: number;
}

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
  /** How often `refresh` has replaced the rows. */
  refreshes = $state(0);
  /** The row with the selected cell, which `refresh` keeps track of; -1 for none. */
  cursor = -1;
  /** Called in the moment in which `refresh` replaces the rows. */
  onmove: (movement: Movement) => void = () => {};
  /** Increases when rows have arrived. */
  #version = $state(0);
  /** The reading whose rows are shown. It stays until the next one has rows, so that the grid keeps its position. */
  #shown: Reading | null = null;
  #current = new AbortController();
  /** Settles when the last `reload` has ended. */
  #reloaded = Promise.resolve();
  /** Counts the calls of `replace`. */
  #replaced = 0;
  #view: Range = { first: 0, end: 0 };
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
    return this.#shown ? rowOf(this.#shown, index) : undefined;
  }

  /** Returns up to `length` rows from a position on. Those that are not loaded are fetched. */
  async range(first: number, length: number): Promise<Document[]> {
    const reading = this.#shown;
    if (!reading) return [];
    const end = Math.min(first + length, reading.count);
    await this.#fill(reading, () => ({ first, end }));
    return Array.from({ length: Math.max(end - first, 0) }, (_, at) => rowOf(reading, first + at)).filter((row) => row !== undefined);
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
    this.#replaced += 1;
    this.#announce([document]);
  }

  /** Loads the rows in view. */
  look(first: number, end: number): void {
    this.#view = { first, end };
    const reading = this.#shown;
    if (!reading || reading.signal.aborted || reading.isFetching) return;
    this.#fill(reading).catch((error: unknown) => {
      if (!reading.signal.aborted && reading === this.#shown) this.failure = messageOf(error);
    });
  }

  reload(): Promise<void> {
    return (this.#reloaded = this.#reload());
  }

  /**
   * Reads the rows in view again, after others have written. Unlike `reload`, it shows nothing until the rows are there,
   * and keeps the former ones if it fails.
   */
  async refresh(): Promise<void> {
    while (this.loading && !this.#current.signal.aborted) await this.#reloaded;
    const { signal } = this.#current;
    const [before, replaced] = [this.#shown, this.#replaced];
    try {
      const reading: Reading = { ...(await this.#select(signal)), signal, pages: new Map(), isFetching: false };
      await this.#fill(reading);
      if (before) await this.#fetchMoved(before, reading);
      // An own edit may be newer than these rows. It causes another refresh.
      if (signal.aborted || replaced !== this.#replaced) return;
      const movement = before && this.#movement(before, reading);
      this.#shown = reading;
      this.count = reading.count;
      this.failure = null;
      if (this.columns.length === 0) this.columns = inDeclaredOrder(this.table, rankColumns(this.loaded(), this.primaryKey));
      this.#announce(this.loaded());
      this.refreshes += 1;
      if (movement) this.onmove(movement);
      this.look(this.#view.first, this.#view.end);
    } catch (error) {
      // Without rows, the page shows a failure already.
      if (!signal.aborted && before) throw error;
    }
  }

  async #reload(): Promise<void> {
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
  async #fill(reading: Reading, wanted = (): Range => this.#view): Promise<void> {
    const { pages, rows, signal } = reading;
    for (let page = missingPage(reading, wanted()); page !== null; page = missingPage(reading, wanted())) {
      reading.isFetching = true;
      const query = reql`${rows}.skip(${page * PAGE_ROWS}).limit(${PAGE_ROWS}).coerceTo("array")`;
      const documents = await socketValue<Document[]>(query, signal).finally(() => (reading.isFetching = false));
      pages.set(page, documents);
      for (const old of [...pages.keys()].slice(0, -PAGES_MAX)) pages.delete(old);
      // Documents may have been deleted since they were counted.
      if (documents.length < PAGE_ROWS) reading.count = documents.length > 0 || page === 0 ? page * PAGE_ROWS + documents.length : (await this.#select(signal)).count;
      if (reading !== this.#shown) continue;
      this.count = reading.count;
      this.#announce(documents);
    }
  }

  /** Fetches the pages to which the rows in view and the row of the cursor have moved. */
  async #fetchMoved(before: Reading, reading: Reading): Promise<void> {
    const { first, end } = this.#view;
    for (const index of first > 0 ? [Math.floor((first + end) / 2), this.cursor] : [this.cursor]) {
      const found = await this.#search(reading, rowOf(before, index), index);
      if (found !== undefined) await this.#fill(reading, () => ({ first: found, end: found + 1 }));
    }
    const { shift } = this.#movement(before, reading);
    await this.#fill(reading, () => ({ first: first + shift, end: end + shift }));
  }

  /** Asks the server for the position of a document that is not among the loaded rows. */
  async #search(reading: Reading, document: Document | undefined, former: number): Promise<number | undefined> {
    if (!document || positionsOf(reading, this.primaryKey).has(identityOf(document, this.primaryKey))) return undefined;
    const skipped = Math.max(former - SEARCHED_ROWS, 0);
    const isIt = equals(reql`row(${this.primaryKey})`, fieldOf(document, this.primaryKey) ?? null);
    const query = reql`${reading.rows}.skip(${skipped}).limit(${2 * SEARCHED_ROWS}).offsetsOf(row => ${isIt}).limit(1).coerceTo("array")`;
    const [offset] = await socketValue<number[]>(query, reading.signal);
    return offset === undefined ? undefined : skipped + offset;
  }

  #movement(before: Reading, reading: Reading): Movement {
    const positions = positionsOf(reading, this.primaryKey);
    const moved = (index: number): number | undefined => {
      const document = rowOf(before, index);
      return document && positions.get(identityOf(document, this.primaryKey));
    };
    const { first, end } = this.#view;
    const shift = commonShift(first, end, moved);
    return { shift, cursor: moved(this.cursor) ?? this.cursor + shift };
  }

  /** Shows rows that have arrived. Their new fields are appended, so that columns do not move. */
  #announce(rows: readonly Json[]): void {
    const columns = new Set([...this.columns, ...rankColumns(rows, this.primaryKey)]);
    if (columns.size > this.columns.length) this.columns = [...columns];
    this.#version += 1;
  }
}

const rowOf = ({ pages }: Reading, index: number): Document | undefined => pages.get(Math.floor(index / PAGE_ROWS))?.[index % PAGE_ROWS];

/** The positions of the loaded rows, by their identities. */
function positionsOf({ pages }: Reading, primaryKey: string): Map<string, number> {
  return new Map([...pages].flatMap(([page, rows]) => rows.map((row, at) => [identityOf(row, primaryKey), page * PAGE_ROWS + at] as const)));
}

function missingPage({ pages, count }: Reading, range: Range): number | null {
  const end = Math.min(Math.max(range.end, 1), count);
  const first = Math.max(Math.min(range.first, end - 1), 0);
  for (let page = Math.floor(first / PAGE_ROWS); page * PAGE_ROWS < end; page++) if (!pages.has(page)) return page;
  return null;
}
