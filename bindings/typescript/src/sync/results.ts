/** The results of reads. After the first evaluation, they look only at the rows that have changed. */

import type { Json } from "../connection.js";
import { misuse, unsent } from "../error.js";
import { TERMS as T } from "../terms.js";
import { isTerm, type Wire } from "../wire.js";
import { measured, searched } from "./columns.js";
import { WRONG_TYPE } from "./expressions.js";
import { isKey } from "./indexes.js";
import { type Field, fieldIn, identityOf, order } from "./json.js";
import { keyOf, type Plan, planOf, type Stage, type Views } from "./reads.js";
import { keyText, type Row } from "./records.js";
import { SortedList } from "./sorted-list.js";

/** One occurrence of a row, with its values for the keys of an order. */
interface Entry {
  row: Row;
  place: Field[];
}

/** Learns that a row has joined (1) or left (-1) a selection. */
type Observer = (row: Row, change: number) => void;

function entryOf(stage: Stage, row: Row, value: Json): Entry | undefined {
  return stage.filters.every((passes) => passes(row, value)) ? { row, place: stage.order.map((key) => key.of(row, value)) } : undefined;
}

function comparerOf(stage: Stage): (left: Entry, right: Entry) => number {
  return (left, right) => stage.order.reduce((result, { direction }, at) => result || direction * order(left.place[at], right.place[at]), 0);
}

/** The rows of a plan. After an error, it must be discarded. */
export class Selection {
  readonly #plan: Plan;
  readonly #observer: Observer | undefined;
  readonly #parents: Selection[];
  /** How often `getAll` has each key, by its identity. */
  readonly #wanted = new Map<string, number>();
  /** The keys of `getAll` whose numbers have changed since the last update, and by how much. */
  readonly #moved = new Map<string, { key: Json; change: number }>();
  /** The entries of the first stage, before its window, by the primary keys of their rows. */
  readonly #entries = new Map<string, Entry[]>();
  #size = 0;
  /** Only made when the order is needed. */
  #sorted: SortedList<Entry> | undefined;
  #rows: Row[] | undefined;
  #version: number;

  constructor(plan: Plan, observer?: Observer) {
    const { view, lookup } = plan;
    this.#plan = plan;
    this.#observer = observer;
    this.#version = view.version;

    for (const key of lookup?.keys ?? []) this.#want(key, 1);
    this.#parents = (lookup?.parents ?? []).map((parent) => new Selection(parent.plan, (row, change) => this.#want(fieldIn(row, parent.field), change)));
    this.#update(lookup ? [] : view.keys());
  }

  /** Follows its tables. Returns false if it has to be planned again. */
  refresh(): boolean {
    const view = this.#plan.view.refresh();
    const changed = view.changedSince(this.#version);
    if (!changed || !this.#parents.every((parent) => parent.refresh())) return false;

    this.#version = view.version;
    this.#update(changed);
    return true;
  }

  count(): number {
    const [{ start, end }, later] = this.#plan.stages;
    return later ? this.rows().length : Math.max(Math.min(this.#size, end) - start, 0);
  }

  /** The same array until a selected row changes. */
  rows(): Row[] {
    if (this.#rows) return this.#rows;
    const [first, ...later] = this.#plan.stages;
    this.#sorted ??= new SortedList([...this.#entries.values()].flat(), comparerOf(first));

    let entries = this.#sorted.slice(first.start, first.end);
    for (const stage of later) entries = entries.flatMap(({ row }) => entryOf(stage, row, null) ?? []).sort(comparerOf(stage)).slice(stage.start, stage.end);
    return (this.#rows = entries.map(({ row }) => row));
  }

  #want(given: Field, change: number): void {
    if (given === undefined) return;
    if (!isKey(given)) throw misuse("A key of `getAll` cannot contain null or an object.");
    const { type, isByLength } = this.#plan.index;
    const stored = searched(given, type);
    const key = isByLength ? measured(stored, type)! : stored;
    const identity = identityOf(key);
    this.#moved.set(identity, { key, change: (this.#moved.get(identity)?.change ?? 0) + change });
  }

  #update(changed: Iterable<string>): void {
    const { view, index } = this.#plan;
    const keys = new Set(changed);
    for (const [identity, { key, change }] of this.#moved) {
      // A parent that was only edited has left and joined.
      if (change === 0) continue;
      const count = (this.#wanted.get(identity) ?? 0) + change;
      if (count > 0) this.#wanted.set(identity, count);
      else this.#wanted.delete(identity);
      for (const found of view.find(index, key)) keys.add(found);
    }
    this.#moved.clear();

    for (const key of keys) {
      const entries = this.#entriesOf(view.get(key));
      for (const entry of this.#entries.get(key) ?? []) this.#count(entry, -1);
      for (const entry of entries) this.#count(entry, 1);
      if (entries.length > 0) this.#entries.set(key, entries);
      else this.#entries.delete(key);
    }
  }

  #entriesOf(row: Row | undefined): Entry[] {
    if (!row) return [];
    const { index, lookup, stages } = this.#plan;
    return index.valuesOf(row).flatMap((value) => {
      const times = lookup ? this.#wanted.get(identityOf(value)) : 1;
      const entry = times && entryOf(stages[0], row, value);
      // The server's scan finds a row once, however often its key is given.
      return entry ? Array.from({ length: index.isByLength ? 1 : times }, () => entry) : [];
    });
  }

  #count(entry: Entry, change: number): void {
    this.#size += change;
    this.#rows = undefined;
    this.#sorted?.[change > 0 ? "add" : "delete"](entry);
    this.#observer?.(entry.row, change);
  }
}

/** Returns a function with the current result of a read: a row, null, an array of rows, or their number. */
export function resultOf(query: Wire, views: Views): () => Json {
  const counted = isTerm(query, T.count.id) && query[1].length === 1 ? query[1][0] : undefined;
  let selection: Selection | undefined;
  return () => {
    if (isTerm(query, T.get.id)) {
      const view = views(query);
      return view.get(keyText(keyOf(query, view.facts))) ?? null;
    }

    try {
      if (!selection?.refresh()) selection = new Selection(planOf(counted ?? query, views));
      return counted ? selection.count() : selection.rows();
    } catch (error) {
      selection = undefined;
      throw error === WRONG_TYPE ? unsent("ReqlQueryLogicError", WRONG_TYPE.message) : error;
    }
  };
}
