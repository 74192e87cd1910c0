/** The reads that a replica evaluates. It refuses everything else, so that no result differs from the server's unnoticed. */

import type { Json } from "../connection.js";
import { misuse, type PhotonError } from "../error.js";
import { TERMS as T } from "../terms.js";
import { isDocument, mapValues } from "../values.js";
import { isTerm, MAKE_ARRAY, type Term, type Wire } from "../wire.js";
import { type Field, fieldIn, identityOf, isPlain, order } from "./merge.js";
import { keyText, type Row } from "./records.js";
import type { TableView } from "./view.js";

const NAMES = new Map<number, string>(Object.entries(T).map(([name, { id }]) => [id, `\`${name}\``]));

export function unsupported(wire: Wire | undefined): PhotonError {
  const name = Array.isArray(wire) ? (NAMES.get(wire[0]) ?? "a function") : "this argument";
  return misuse(`A replica cannot evaluate ${name} here. Compute it in JavaScript, or ask the server.`);
}

/** Returns the options of a term, and refuses others. */
export function optionsOf([id, , options = {}]: Term, ...known: string[]): Record<string, Wire | undefined> {
  const other = Object.keys(options).find((name) => !known.includes(name));
  if (other !== undefined) throw misuse(`A replica has no option \`${other}\` for ${NAMES.get(id)}.`);
  return options;
}

/** Returns a value as it is stored. `compute` evaluates the terms within it. */
export function valueOf(wire: Wire | undefined, compute?: (term: Term) => Json): Json {
  if (wire === undefined || typeof wire === "symbol") throw unsupported(wire);
  if (!Array.isArray(wire)) return isDocument(wire) ? mapValues(wire, (field) => valueOf(field, compute)) : wire;
  if (wire[0] === MAKE_ARRAY) return wire[1].map((element) => valueOf(element, compute));
  if (!compute) throw unsupported(wire);
  return compute(wire);
}

/** Returns a row, null, an array of rows, or their number. */
export function read(wire: Wire, view: TableView): Json {
  if (isTerm(wire, T.get.id)) return view.get(keyText(keyOf(wire))) ?? null;
  const term = wire as Wire;
  return isTerm(term, T.count.id) && term[1].length === 1 ? select(term[1][0], view).length : sorted(term, view);
}

/** The key of `get`. */
export function keyOf(get: Term): Json {
  if (!isTable(get[1][0]) || get[1].length !== 2) throw unsupported(get);
  return valueOf(get[1][1]);
}

export const isTable = (wire: Wire | undefined): boolean => isTerm(wire, T.table.id) && wire[2] === undefined;

/** The rows of a sequence. Without `orderBy`, they have the order of their keys. */
export function sorted(wire: Wire | undefined, view: TableView): Row[] {
  const rows = select(wire, view);
  for (let term = wire; Array.isArray(term); term = term[1][0]) if (term[0] === T.orderBy.id) return rows;
  return rows.sort((left, right) => order(left[view.primaryKey], right[view.primaryKey]));
}

function select(wire: Wire | undefined, view: TableView): Row[] {
  if (isTable(wire)) return view.all();
  if (!Array.isArray(wire)) throw unsupported(wire);
  const [id, [input, ...args]] = wire;
  if (id === T.getAll.id) return getAll(wire, view);
  if (id === T.between.id && args.length === 2) return between(wire, view);
  if (id === T.orderBy.id) return orderBy(wire, view);
  optionsOf(wire);
  if (id === T.filter.id && args.length === 1) {
    const pattern = valueOf(args[0]);
    if (isPlain(pattern)) return select(input, view).filter((row) => matches(row, pattern));
  }
  const [count] = args;
  if ((id !== T.limit.id && id !== T.skip.id) || typeof count !== "number" || !Number.isInteger(count) || count < 0) throw unsupported(wire);
  return id === T.limit.id ? sorted(input, view).slice(0, count) : sorted(input, view).slice(count);
}

function matches(value: Field, pattern: Json): boolean {
  if (!isPlain(pattern)) return order(value, pattern) === 0;
  return isPlain(value) && Object.entries(pattern).every(([name, part]) => matches(fieldIn(value, name), part));
}

function nameOf(wire: Wire | undefined): string {
  if (typeof wire !== "string") throw unsupported(wire);
  return wire;
}

/** The rows that an index has. It means the field of its name. */
function indexed(rows: Row[], field: string): Row[] {
  return rows.filter((row) => (fieldIn(row, field) ?? null) !== null && !isPlain(row[field]));
}

function getAll(term: Term, view: TableView): Row[] {
  const [input, ...args] = term[1];
  if (!isTable(input)) throw unsupported(term);
  const field = nameOf(optionsOf(term, "index")["index"] ?? view.primaryKey);
  const keys = args.flatMap((key) => (isTerm(key, T.args.id) ? [valueOf(key[1][0])].flat() : [valueOf(key)]));
  if (field === view.primaryKey) return keys.map((key) => view.get(keyText(key))).filter((row) => row !== undefined);
  const found = new Map<string, Row[]>(keys.map((key) => [identityOf(key), []]));
  for (const row of indexed(view.all(), field)) found.get(identityOf(row[field]!))?.push(row);
  return keys.flatMap((key) => found.get(identityOf(key))!);
}

/** Compares a value with a bound, which may contain `minval` and `maxval`. */
function compareWith(value: Json, bound: Wire): number {
  if (!Array.isArray(bound)) return order(value, valueOf(bound));
  if (bound[0] === T.minval.id || bound[0] === T.maxval.id) return bound[0] === T.minval.id ? 1 : -1;
  if (bound[0] !== MAKE_ARRAY) throw unsupported(bound);
  if (!Array.isArray(value)) return order(value, []);
  return bound[1].slice(0, value.length).reduce<number>((result, part, at) => result || compareWith(value[at]!, part), 0) || value.length - bound[1].length;
}

function between(term: Term, view: TableView): Row[] {
  const [input, lower, upper] = term[1];
  const ordering = isTerm(input, T.orderBy.id) ? input[2]?.["index"] : undefined;
  const { index = sortKey(ordering ?? view.primaryKey)[0], left_bound = "closed", right_bound = "open" } = optionsOf(term, "index", "left_bound", "right_bound");
  if (![left_bound, right_bound].every((bound) => bound === "open" || bound === "closed")) throw misuse("A bound is `open` or `closed`.");
  const field = nameOf(index);
  const passes = (distance: number, bound: Wire): boolean => distance > 0 || (distance === 0 && bound === "closed");
  return indexed(select(input, view), field).filter((row) => passes(compareWith(row[field]!, lower!), left_bound) && passes(-compareWith(row[field]!, upper!), right_bound));
}

function sortKey(wire: Wire): [field: string, direction: number] {
  return isTerm(wire, T.asc.id, T.desc.id) ? [nameOf(wire[1][0]), wire[0] === T.desc.id ? -1 : 1] : [nameOf(wire), 1];
}

function orderBy(term: Term, view: TableView): Row[] {
  const [input, ...fields] = term[1];
  const { index } = optionsOf(term, "index");
  const keys = (index === undefined ? fields : [index, ...fields]).map(sortKey);
  if (!keys[0]) throw unsupported(term);
  const rows = index === undefined ? sorted(input, view) : indexed(select(input, view), keys[0][0]);
  if (index !== undefined) keys.push([view.primaryKey, keys[0][1]]);
  return rows.sort((left, right) => keys.reduce((result, [field, direction]) => result || direction * order(fieldIn(left, field), fieldIn(right, field)), 0));
}
