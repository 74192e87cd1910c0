/** Plans the reads of a replica. A plan decides about each row by itself, so that a result can follow single changes. */

import type { Json } from "../connection.js";
import { misuse } from "../error.js";
import { TERMS as T } from "../terms.js";
import { fieldOf } from "../values.js";
import { FUNC, isTerm, MAKE_ARRAY, type Term, type Wire } from "../wire.js";
import { bounding, declaredTypeOf, hasArrays, hasIntervals, hasLongNumbers, measured, ranked, searched } from "./columns.js";
import { bodyOf, compile, fieldNamed, isTrue, unlessAbsent } from "./expressions.js";
import { type Index, indexOf, isKey, isOutOfOrder } from "./indexes.js";
import { type Field, fieldIn, hasFields, isPlain, order } from "./json.js";
import type { Row, TableFacts } from "./records.js";
import { isTable, nameOf, optionsOf, unsupported, valueOf } from "./terms.js";
import type { TableView } from "./view.js";

/** They stand for `r.minval` and `r.maxval` within a bound, and are recognised by their identity. */
const MINVAL: Json = {};
const MAXVAL: Json = {};

/** Finds the table with which a query begins. */
export type Views = (query: Wire) => TableView;

export interface SortKey {
  /** `value` is that of the row's entry in the index. */
  of: (row: Row, value: Json) => Field;
  direction: number;
}

/** The terms up to and including a `skip` and a `limit`. */
export interface Stage {
  filters: ((row: Row, value: Json) => boolean)[];
  order: SortKey[];
  start: number;
  end: number;
}

export interface Plan {
  view: TableView;
  /** A row occurs once for each of its entries in this index. */
  index: Index;
  /** For `getAll`: its constant keys, and the fields of other queries that provide further ones. */
  lookup?: { keys: Json[]; parents: { plan: Plan; field: string }[] };
  /** The order of the first one is total. The others work on its result. */
  stages: [Stage, ...Stage[]];
}

const newStage = (): Stage => ({ filters: [], order: [], start: 0, end: Infinity });
const hasWindow = ({ start, end }: Stage): boolean => start > 0 || end < Infinity;

/** The key of `get`. */
export function keyOf(get: Term, facts: TableFacts): Json {
  if (!isTable(get[1][0]) || get[1].length !== 2) throw unsupported(get);
  return searched(valueOf(get[1][1]), declaredTypeOf(facts, facts.primary_key));
}

/** Plans a sequence. Without `orderBy`, its rows have the order of their keys. */
export function planOf(wire: Wire | undefined, views: Views): Plan {
  if (!Array.isArray(wire)) throw unsupported(wire);
  if (isTable(wire)) {
    const view = views(wire);
    const name = view.facts.primary_key;
    return { view, index: indexOf(view.facts, name), stages: [{ ...newStage(), order: [{ of: (row) => row[name], direction: 1 }] }] };
  }

  const [id, [input, ...args]] = wire;
  if (!isTerm(wire, T.getAll.id, T.between.id, T.orderBy.id, T.filter.id, T.limit.id, T.skip.id)) throw unsupported(wire);
  const plan = planOf(input, views);
  if (id === T.getAll.id) return getAll(plan, wire, views);
  if (id === T.between.id) return between(plan, wire);
  if (id === T.orderBy.id) return orderBy(plan, wire);

  optionsOf(wire);
  const [argument] = args;
  if (args.length !== 1) throw unsupported(wire);
  if (id === T.filter.id) {
    openStage(plan).filters.push(predicateOf(argument, plan.view.facts));
    return plan;
  }

  if (typeof argument !== "number" || !Number.isInteger(argument) || argument < 0) throw unsupported(wire);
  const stage = plan.stages.at(-1)!;
  stage[id === T.skip.id ? "start" : "end"] = Math.min(stage.end, stage.start + argument);
  return plan;
}

/** The stage for a further filter or order. */
function openStage({ stages }: Plan): Stage {
  if (hasWindow(stages.at(-1)!)) stages.push(newStage());
  return stages.at(-1)!;
}

function predicateOf(wire: Wire | undefined, facts: TableFacts): (row: Row) => boolean {
  if (isPlain(wire)) {
    const tests = Object.entries(valueOf(wire) as Row).map(([name, value]) => {
      const type = declaredTypeOf(facts, name);
      const pattern = measured(searched(value, type), type)!;
      return (row: Row) => matches(measured(fieldIn(row, name), type), pattern);
    });
    return (row) => tests.every((passes) => passes(row));
  }

  // The server takes an object in the body for a pattern.
  if (!isTerm(wire, FUNC) || isPlain(bodyOf(wire))) throw unsupported(wire);
  const condition = compile(bodyOf(wire), { facts });
  return (row) => isTrue(unlessAbsent(condition, row, false));
}

function matches(value: Field, pattern: Json): boolean {
  if (!hasFields(pattern)) return order(value, pattern) === 0;
  return hasFields(value) && Object.entries(pattern).every(([name, part]) => matches(fieldOf(value, name) as Field, part));
}

function getAll(plan: Plan, term: Term, views: Views): Plan {
  const [input, ...args] = term[1];
  if (!isTable(input)) throw unsupported(term);
  plan.index = indexOf(plan.view.facts, nameOf(optionsOf(term, "index")["index"] ?? plan.index.name));
  const { name, type } = plan.index;
  if (name === plan.view.facts.primary_key && hasIntervals(type)) throw unsupported(term);

  const lookup: Plan["lookup"] = { keys: [], parents: [] };
  for (const argument of args) {
    const list: Wire | undefined = isTerm(argument, T.args.id) ? argument[1][0] : [MAKE_ARRAY, [argument]];
    if (isTerm(list, MAKE_ARRAY)) for (const key of list[1]) lookup.keys.push(valueOf(key));
    else lookup.parents.push(parentOf(list, views));
  }
  return { ...plan, lookup };
}

/** Reads `sequence(field)`, perhaps with `coerceTo("array")`. */
function parentOf(wire: Wire | undefined, views: Views): { plan: Plan; field: string } {
  const fields = isTerm(wire, T.coerceTo.id) && nameOf(wire[1][1]).toLowerCase() === "array" ? wire[1][0] : wire;
  if (!isTerm(fields, T.bracket.id, T.getField.id)) throw unsupported(fields);

  const plan = planOf(fields[1][0], views);
  if (hasWindow(plan.stages[0])) throw misuse("In a replica, the query within `args` cannot have `skip` or `limit`.");
  return { plan, field: nameOf(fields[1][1]) };
}

/** Lets a plan walk an index for `between` or `orderBy`. Each can follow the table, or the other one with the same index. */
function walk(plan: Plan, term: Term, name: string, direction: number): void {
  const [id, [input]] = term;
  const isSecond = isTerm(input, T.between.id, T.orderBy.id) && input[0] !== id && isTable(input[1][0]) && (input[0] === T.between.id || input[1].length === 1);
  if (isSecond ? name !== plan.index.name : !isTable(input)) throw misuse("`between`, and `orderBy` with an index, must follow a table and use the same index.");

  const index = (plan.index = indexOf(plan.view.facts, name));
  const isRanked = hasLongNumbers(index.type) || hasIntervals(index.type);
  if (isRanked && (index.isMulti || hasArrays(index.type))) throw misuse(`The index \`${name}\` has arrays, so a replica cannot read it in order.`);
  if (id === T.between.id && (isSecond || isOutOfOrder(index))) return;

  // Equal values follow their keys in the direction of the walk. If the server has to sort, it compares the keys by their type.
  const { facts } = plan.view;
  const keyType = isOutOfOrder(index) ? declaredTypeOf(facts, facts.primary_key) : undefined;
  plan.stages[0].order = [
    { of: (_, value) => placeIn(index, value), direction },
    { of: (row) => ranked(row[facts.primary_key], keyType), direction },
  ];
}

/** A value that sorts like an entry of an index. */
function placeIn(index: Index, value: Json): Json {
  const { type } = index;
  if (Array.isArray(type) && Array.isArray(value) && !isOutOfOrder(index)) {
    // The order of the server then depends on rows that the replica may lack.
    const isMisplaced = (part: Json, at: number): boolean => at > 0 && type[at] === "bigint" && typeof part === "string" && Number(part) <= -(2 ** 53);
    if (value.some(isMisplaced)) throw misuse(`The index \`${index.name}\` has integers below -2^53, so a replica cannot read it in order.`);
  }
  return ranked(value, type)!;
}

function boundOf(wire: Wire | undefined, index: Index): Json {
  const bound = valueOf(wire, (term) => {
    if (term[0] !== T.minval.id && term[0] !== T.maxval.id) throw unsupported(term);
    return term[0] === T.minval.id ? MINVAL : MAXVAL;
  });
  const isValid = (part: Json): boolean => (Array.isArray(part) ? part.every(isValid) : part === MINVAL || part === MAXVAL || isKey(part));
  if (!isValid(bound)) throw misuse("A bound of `between` cannot contain null or an object. Use `r.minval` or `r.maxval`.");
  return placeIn(index, bounding(bound, index.type));
}

function compareWith(value: Json, bound: Json): number {
  if (bound === MINVAL || bound === MAXVAL) return bound === MINVAL ? 1 : -1;
  if (!Array.isArray(value) || !Array.isArray(bound)) return order(value, bound);
  return bound.slice(0, value.length).reduce<number>((result, part, at) => result || compareWith(value[at]!, part), 0) || value.length - bound.length;
}

function between(plan: Plan, term: Term): Plan {
  const { index = plan.index.name, left_bound = "closed", right_bound = "open" } = optionsOf(term, "index", "left_bound", "right_bound");
  if (term[1].length !== 3) throw unsupported(term);
  if (![left_bound, right_bound].every((bound) => bound === "open" || bound === "closed")) throw misuse("A bound is `open` or `closed`.");
  walk(plan, term, nameOf(index), 1);

  const lower = boundOf(term[1][1], plan.index);
  const upper = boundOf(term[1][2], plan.index);
  const passes = (distance: number, bound: Wire): boolean => distance > 0 || (distance === 0 && bound === "closed");
  plan.stages[0].filters.push((_, value) => {
    const place = placeIn(plan.index, value);
    return passes(compareWith(place, lower), left_bound) && passes(-compareWith(place, upper), right_bound);
  });
  return plan;
}

function directed(wire: Wire): { key: Wire | undefined; direction: number } {
  return isTerm(wire, T.asc.id, T.desc.id) ? { key: wire[1][0], direction: wire[0] === T.desc.id ? -1 : 1 } : { key: wire, direction: 1 };
}

function orderBy(plan: Plan, term: Term): Plan {
  const { index } = optionsOf(term, "index");
  const keys = term[1].slice(1).map(directed).map(({ key, direction }): SortKey => {
    const expression = compile(isTerm(key, FUNC) ? bodyOf(key) : fieldNamed(nameOf(key)), { facts: plan.view.facts });
    const { type, isMixed } = expression;
    const of = (row: Row): Field => {
      const value = unlessAbsent(expression, row, undefined);
      return ranked(isMixed && value !== undefined ? searched(value, type) : value, type);
    };
    return { of, direction };
  });

  if (index === undefined) {
    if (keys.length === 0) throw unsupported(term);
    openStage(plan).order.unshift(...keys);
    return plan;
  }

  const { key, direction } = directed(index);
  walk(plan, term, nameOf(key), direction);
  plan.stages[0].order.splice(1, 0, ...keys);
  return plan;
}
