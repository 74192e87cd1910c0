/** How a live query is followed: which feed is opened, and what the client does with its rows. */

import type { IndexOrder } from "./descriptions.js";
import { misuse } from "./error.js";
import { TERMS as T } from "./terms.js";
import { compare, fieldOf, isDocument } from "./values.js";
import { constantOf, FUNC, functionOf, isTerm, isWrite, MAKE_ARRAY, type Term, VAR, type Wire } from "./wire.js";

/** The server sends positions only for a feed with a limit. This is the largest one that it allows by default. */
export const ORDERED_ROWS_MAX = 100_000;

/** The terms that turn each row into exactly one. */
const SHAPING: number[] = [T.map, T.merge, T.pluck, T.without].map((term) => term.id);
/** The terms that keep the order of their input. */
const ROW_WISE: number[] = [T.filter, T.map, T.merge, T.pluck, T.without, T.hasFields, T.withFields, T.getField, T.bracket, T.between].map((term) => term.id);
const SINGLE: number[] = [T.get, T.count, T.sum, T.avg, T.min, T.max, T.nth].map((term) => term.id);
/** The terms whose rows are whole documents. */
const SELECTING: number[] = [T.db, T.table, T.get, T.getAll, T.between, T.filter, T.orderBy, T.limit, T.skip].map((term) => term.id);

/** The fields in which a join sends the place of a row in an index, and the result of `map`. */
export const PLACE = "$place";
export const MAPPED = "$mapped";

/** A field to sort by, with 1 for ascending and -1 for descending order. */
export type SortKey = [field: string, direction: number];

/** What the client knows about the tables. */
export interface Tables {
  db: string;
  /** The primary keys that are not `id`, by the names of the schema. */
  primaryKeys: Record<string, string>;
}

export interface Plan {
  feed: Wire;
  /** Replaces `feed` for a join in the order of an index. It has no offsets, so each row gets the field `PLACE`. */
  placed?: { table: string; index: string; feed(order: IndexOrder): Wire };
  /** Whether `feed` is a subscription of SQL. */
  isSql?: boolean;
  /** Whether the result is one value instead of an array. */
  isSingle: boolean;
  /** Whether the server sends the positions of rows. */
  hasOffsets: boolean;
  /** Whether the feed has the limit `ORDERED_ROWS_MAX`, which the query does not have. */
  isCapped: boolean;
  /** The order in which the client sorts. With offsets, it is only used for optimistic writes. */
  order: SortKey[];
  start: number;
  end: number;
  /** `db.table`, if the rows are whole documents of one table. */
  table: string | undefined;
  primaryKey: string;
  /** Whether a document belongs to the selection; undefined if only the server knows. */
  selects(row: unknown): boolean | undefined;
}

/** Returns a term and those that it is called on, the outermost first. */
export function chainOf(wire: Wire | undefined): Term[] {
  const chain: Term[] = [];
  for (let term = wire; Array.isArray(term); term = term[1][0]) chain.push(term);
  return chain;
}

/** Returns the full name and the primary key of the table of a term, if its name is constant. */
export function tableOf(wire: Wire | undefined, tables: Tables): { table: string | undefined; primaryKey: string } {
  const chain = chainOf(wire);
  const name = chain.find((term) => term[0] === T.table.id)?.[1].at(-1);
  const db = chain.find((term) => term[0] === T.db.id)?.[1][0] ?? tables.db;
  if (typeof name !== "string" || typeof db !== "string") return { table: undefined, primaryKey: "id" };
  const table = `${db}.${name}`;
  const known = fieldOf(tables.primaryKeys, table) ?? (db === tables.db ? fieldOf(tables.primaryKeys, name) : undefined);
  return { table, primaryKey: (known as string | undefined) ?? "id" };
}

export function sortKey(wire: Wire | undefined): SortKey {
  const field = isTerm(wire, T.asc.id, T.desc.id) ? wire[1][0] : wire;
  if (typeof field !== "string") throw misuse("A live query is ordered by the names of fields or of an index, not by functions.");
  return [field, isTerm(wire, T.desc.id) ? -1 : 1];
}

/** Returns the range of rows that `skip` and `limit` terms leave. */
function windowOf(terms: Term[]): { start: number; end: number } {
  let [start, end] = [0, Infinity];
  for (const [id, [, count]] of terms.toReversed()) {
    if (!Number.isInteger(count) || (count as number) < 0) throw misuse("`skip` and `limit` of a live query need whole numbers, 0 or more.");
    if (id === T.skip.id) start += count as number;
    else end = Math.min(end, start + (count as number));
  }
  return { start, end };
}

/** Whether one term of a chain lets a document pass. An index is assumed to contain the field of its name. */
function passes([id, [, ...args], options]: Term, row: unknown, primaryKey: string): boolean | undefined {
  if (id === T.between.id) return undefined;
  if (id === T.get.id || id === T.getAll.id) {
    const index = options?.["index"] ?? primaryKey;
    const value = typeof index === "string" ? fieldOf(row, index) : undefined;
    const keys = args.map((key) => constantOf(key));
    if (value === undefined || keys.includes(undefined)) return undefined;
    // An array may be in a multi index.
    return keys.some((key) => compare(key, value) === 0) || (Array.isArray(value) ? undefined : false);
  }
  if (id !== T.filter.id) return true;
  const pattern = constantOf(args[0]);
  if (!isDocument(pattern) || options || Object.values(pattern).some(isDocument)) return undefined;
  return Object.entries(pattern).every(([name, value]) => compare(fieldOf(row, name), value) === 0);
}

/** The feed of `get` has only whole documents. Returns a projection of one with `getAll` instead. */
function projectedPoint(chain: Term[]): Term | undefined {
  const isProjection = ([id, args]: Term): boolean =>
    id === T.bracket.id || id === T.getField.id ? typeof args[1] === "string" : id !== T.map.id && SHAPING.includes(id);
  const at = chain.findIndex((term) => !isProjection(term));
  return at > 0 && chain[at]![0] === T.get.id ? applyTo([T.getAll.id, chain[at]![1]], chain.slice(0, at)) : undefined;
}

/** Calls a part of a chain on another input. */
export function applyTo(input: Term, terms: Term[]): Term {
  return terms.reduceRight((inner, [id, [, ...args], options]): Term => (options ? [id, [inner, ...args], options] : [id, [inner, ...args]]), input);
}

/** Plans a live query. `given` are further options of its feed. */
export function planOf(query: Wire, tables: Tables, given: Record<string, Wire>): Plan {
  const chain = chainOf(query);
  const has = (ids: number[]): boolean => chain.some(([id]) => ids.includes(id));
  if (isWrite(query)) throw misuse("A write cannot be a live query.");
  if (has([T.changes.id])) throw misuse("Call `live` without `changes`.");
  const { table, primaryKey } = tableOf(query, tables);
  const plan: Plan = {
    feed: projectedPoint(chain) ?? query,
    isSingle: has(SINGLE) && !has([T.group.id]),
    hasOffsets: false,
    isCapped: false,
    order: [],
    start: 0,
    end: Infinity,
    table: chain.every(([id]) => SELECTING.includes(id)) ? table : undefined,
    primaryKey,
    selects(row) {
      const results = chain.map((term) => passes(term, row, primaryKey));
      return results.includes(false) ? false : results.includes(undefined) ? undefined : true;
    },
  };
  const changes = (rows: Wire): Wire => [T.changes.id, [rows], { ...given, include_initial: true, include_states: true, include_offsets: plan.hasOffsets }];
  planOrder(plan, chain, table, changes);
  return { ...plan, feed: changes(plan.feed) };
}

/** The key of a row in an index. */
export const keyIn = ({ keyOf, primaryKey }: IndexOrder, row: Wire): Wire => (keyOf ? [T.do.id, [keyOf, row]] : [T.bracket.id, [row, primaryKey]]);

/** Whether a term reads a table. */
function hasTable(wire: Wire | undefined): boolean {
  return Array.isArray(wire) ? wire[0] === T.table.id || wire[1].some(hasTable) : isDocument(wire) && Object.values(wire).some(hasTable);
}

/** Makes the terms that shape rows pass on the field `PLACE`. */
function keepingPlace(shapes: Term[]): Term[] {
  return shapes.map(([id, [input, ...args]], at): Term => {
    if (id !== T.map.id) return [id, id === T.pluck.id ? [input!, ...args, PLACE] : [input!, ...args]];
    const [callback] = args;
    if (at > 0 || !isTerm(callback, FUNC)) throw misuse("In a live query with lookups in the order of an index, `map` comes last.");
    const [parameters, body] = callback[1] as [Term, Wire];
    return [id, [input!, [FUNC, [parameters, { [PLACE]: [T.bracket.id, [[VAR, [parameters[1][0]!]], PLACE]], [MAPPED]: body }]]]];
  });
}

function planOrder(plan: Plan, chain: Term[], table: string | undefined, changes: (rows: Wire) => Wire): void {
  const isWindow = ([id]: Term): boolean => id === T.limit.id || id === T.skip.id;
  const last = chain.slice(0, chain.findIndex((term) => !isWindow(term) && !SHAPING.includes(term[0])));
  const inner = chain.slice(last.length);
  const ordering = inner.find(([id]) => !ROW_WISE.includes(id));
  if (ordering && isWindow(ordering)) throw misuse("In a live query, only `map`, `merge`, `pluck` and `without` may follow `skip` and `limit`.");
  if (ordering?.[0] !== T.orderBy.id) return;
  const [, [input, ...fields], options] = ordering;
  const shapes = last.filter((term) => !isWindow(term));
  Object.assign(plan, windowOf(last.filter(isWindow)));
  if (options?.["index"] === undefined) {
    if (ordering !== inner[0] || shapes.length > 0) throw misuse("`orderBy` without an index comes last in a live query, or before `skip` and `limit`.");
    plan.order = [...fields.map(sortKey), [plan.primaryKey, 1]];
    plan.feed = input!;
    return;
  }
  if (fields.length > 0) throw misuse("A live query is ordered by an index or by fields, not by both.");
  const key = sortKey(options["index"]);
  plan.isCapped = plan.end === Infinity;
  const count = plan.isCapped ? ORDERED_ROWS_MAX : plan.end;
  if (table && shapes.some(([, [, ...args]]) => args.some(hasTable))) {
    const kept = keepingPlace(shapes);
    const place = (order: IndexOrder): Wire => functionOf((row) => ({ [PLACE]: [MAKE_ARRAY, [keyIn(order, row), [T.bracket.id, [row, order.primaryKey]]]] }));
    plan.order = [[PLACE, key[1]]];
    plan.placed = { table, index: key[0], feed: (order) => changes(applyTo([T.merge.id, [[T.limit.id, [inner[0]!, count]], place(order)]], kept)) };
    return;
  }
  plan.order = [key, [plan.primaryKey, key[1]]];
  plan.hasOffsets = true;
  // The server wants the limit last.
  plan.feed = [T.limit.id, [applyTo(inner[0]!, shapes), count]];
}
