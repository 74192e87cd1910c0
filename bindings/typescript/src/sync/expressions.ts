/** The functions of a row that a replica evaluates: in filters, indexes and writes. */

import type { Json } from "../connection.js";
import { TERMS as T } from "../terms.js";
import { isDocument, mapValues } from "../values.js";
import { FUNC, isTerm, MAKE_ARRAY, type Term, VAR, type Wire } from "../wire.js";
import { type LongType, longTypeOf, ranked, tupleOf } from "./columns.js";
import { decimalOf, fixed, rankOf, unitsAt } from "./decimal.js";
import { fieldIn, isPlain, order, typeOf, without } from "./json.js";
import type { TableFacts } from "./records.js";
import { nameOf, optionsOf, unsupported } from "./terms.js";

/** `r.row`, which the indexes of other drivers contain. */
const IMPLICIT_VAR = 13;

/** The errors that the server would have for a row, too. They are frequent, so each exists once. */
export const ABSENT = new Error("A field that the query reads is missing or null. Give it a `default`.");
export const WRONG_TYPE = new Error("A value has the wrong type for its operation, or a number is too large.");

export interface Expression {
  of: (row: Json) => Json;
  type?: LongType;
}

export interface Scope {
  facts: TableFacts;
  /** Only a write has a time, and may generate UUIDs. */
  now?: Json;
}

const COMPARISONS: Record<number, (distance: number) => boolean> = {
  [T.eq.id]: (distance) => distance === 0,
  [T.ne.id]: (distance) => distance !== 0,
  [T.lt.id]: (distance) => distance < 0,
  [T.le.id]: (distance) => distance <= 0,
  [T.gt.id]: (distance) => distance > 0,
  [T.ge.id]: (distance) => distance >= 0,
};

/** Each returns undefined for operands with which the server does something that is not known here. */
const OPERATIONS: Record<number, (left: Json, right: Json) => Json | undefined> = {
  [T.add.id]: (left, right) => {
    if (Array.isArray(left)) return [...left, ...asArray(right)];
    return typeof left === "string" ? left + asString(right) : calculate(left, right, (first, second) => first + second);
  },
  [T.sub.id]: (left, right) => calculate(left, right, (first, second) => first - second),
  [T.mul.id]: (left, right) => calculate(left, right, (first, second) => first * second),
  [T.setInsert.id]: (left, right) => without([...asArray(left), right], []),
  [T.setDifference.id]: (left, right) => without(asArray(left), asArray(right)),
  [T.contains.id]: (left, right) => (Array.isArray(left) ? left.some((element) => order(element, right) === 0) : undefined),
  [T.hasFields.id]: (left, right) => (isPlain(left) && typeof right === "string" ? (fieldIn(left, right) ?? null) !== null : undefined),
};

function checked<V>(value: Json, type: string): V {
  if (typeOf(value) !== type) throw value === null ? ABSENT : WRONG_TYPE;
  return value as V;
}

const asArray = (value: Json): Json[] => checked(value, "array");
const asString = (value: Json): string => checked(value, "string");
export const isTrue = (value: Json): boolean => value !== false && value !== null;
export const isRow = (wire: Wire | undefined): boolean => isTerm(wire, VAR, IMPLICIT_VAR);

function calculate(left: Json, right: Json, operation: (left: number, right: number) => number): number | undefined {
  // The server also calculates with times and arrays.
  if ([left, right].some((operand) => typeof operand === "object" && operand !== null && !isPlain(operand))) return undefined;
  const result = operation(checked(left, "number"), checked(right, "number"));
  if (!Number.isFinite(result)) throw WRONG_TYPE;
  return result;
}

/** Returns `fallback` if a field is missing or null. */
export function unlessAbsent<V>(expression: Expression, row: Json, fallback: V): Json | V {
  try {
    return expression.of(row);
  } catch (error) {
    if (error !== ABSENT) throw error;
    return fallback;
  }
}

/** The body of a function of a row. Any other argument is its own body. */
export function bodyOf(wire: Wire | undefined): Wire | undefined {
  if (!isTerm(wire, FUNC)) return wire;
  if ((wire[1][0] as Term)[1].length > 1) throw unsupported(wire);
  return wire[1][1];
}

export const fieldNamed = (name: string): Term => [T.bracket.id, [[IMPLICIT_VAR, []], name]];

export function compile(wire: Wire | undefined, scope: Scope): Expression {
  if (wire === undefined || typeof wire === "symbol") throw unsupported(wire);
  if (Array.isArray(wire)) return isRow(wire) ? { of: (row) => row } : compileTerm(wire, scope);
  if (!isDocument(wire)) return { of: () => wire };

  const fields = mapValues(wire, (field) => compile(field, scope));
  // The types of its fields are not traced any further, which only a write can afford.
  if (!scope.now && Object.values(fields).some(({ type }) => type)) throw unsupported(wire);
  return { of: (row) => mapValues(fields, (field) => field.of(row)) };
}

function compileTerm(term: Term, scope: Scope): Expression {
  const [id, args] = term;
  const { facts, now } = scope;
  if (id === FUNC) throw unsupported(term);
  optionsOf(term);
  const parts = args.map((argument) => compile(argument, scope));
  const [first, second] = parts;

  if (id === MAKE_ARRAY) return { of: (row) => parts.map((part) => part.of(row)), type: tupleOf(parts.map(({ type }) => type)) };
  if (id === T.now.id && now) return { of: () => now };
  if (id === T.uuid.id && now && !first) return { of: () => crypto.randomUUID() };
  if (!first) throw unsupported(term);

  if (id === T.bracket.id || id === T.getField.id) {
    const name = nameOf(args[1]);
    return { of: (row) => readField(term, first.of(row), name), type: isRow(args[0]) ? longTypeOf(facts, name) : undefined };
  }
  if (!second) return unary(term, first);

  // The server traces a long number through `default` only if the other value is a plain scalar.
  if (id === T.default.id && !now && (second.type || (first.type && typeof args[1] === "object"))) throw unsupported(term);
  if (parts.length > 2 && !isTerm(term, T.and.id, T.or.id, T.add.id, T.sub.id, T.mul.id)) throw unsupported(term);
  return parts.reduce((left, right) => binary(term, left, right));
}

function readField(term: Term, object: Json, name: string): Json {
  // The server would take the field from each element of an array.
  if (typeof object === "object" && object !== null && !isPlain(object)) throw unsupported(term);
  const value = fieldIn(checked(object, "object"), name);
  if (value === undefined) throw ABSENT;
  return value;
}

function unary(term: Term, operand: Expression): Expression {
  const [id] = term;
  if (id === T.not.id) return { of: (row) => !isTrue(operand.of(row)) };

  // ReQL changes the case of ASCII letters only.
  if (id === T.downcase.id) return { of: (row) => asString(operand.of(row)).replace(/[A-Z]+/g, (letters) => letters.toLowerCase()) };
  if (id === T.upcase.id) return { of: (row) => asString(operand.of(row)).replace(/[a-z]+/g, (letters) => letters.toUpperCase()) };
  throw unsupported(term);
}

function binary(term: Term, left: Expression, right: Expression): Expression {
  const [id] = term;
  const type = left.type ?? right.type;
  if (id === T.default.id) return { of: (row) => unlessAbsent(left, row, null) ?? right.of(row), type };
  if (id === T.and.id || id === T.or.id) {
    const of = (row: Json): Json => {
      const value = left.of(row);
      return isTrue(value) === (id === T.and.id) ? right.of(row) : value;
    };
    return { of, type };
  }

  const holds = COMPARISONS[id];
  if (holds) return { of: (row) => holds(order(ranked(left.of(row), type), ranked(right.of(row), type))) };

  const operation = OPERATIONS[id];
  if (!operation || (type && id === T.mul.id)) throw unsupported(term);
  const of = (row: Json): Json => {
    const first = left.of(row);
    const second = right.of(row);

    let result: Json | undefined;
    if (type && (id === T.add.id || id === T.sub.id)) {
      // A string that is no long number would be joined to the other operand.
      const isJoined = (typeof first === "string" && !left.type) || (typeof second === "string" && !right.type);
      if (!isJoined) result = exactSum(first, second, id === T.add.id ? 1n : -1n);
    } else if (!type || [first, second].flat().every((value) => typeof value !== "string")) {
      result = operation(first, second);
    }
    if (result === undefined) throw unsupported(term);
    return result;
  };
  return { of, type: id === T.contains.id ? undefined : type };
}

/** As on the server, a double must hold both operands and the result. */
function exactSum(left: Json, right: Json, sign: bigint): number | undefined {
  const first = decimalOf(left);
  const second = decimalOf(right);
  if (!first || !second) return undefined;

  const scale = Math.max(first.scale, second.scale, 0);
  const sum = fixed({ units: unitsAt(first, scale) + sign * unitsAt(second, scale), scale }, scale);
  return [left, right, sum].every((value) => rankOf(Number(value)) === rankOf(value)) ? Number(sum) : undefined;
}
