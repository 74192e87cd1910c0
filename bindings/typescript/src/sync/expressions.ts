/** The functions of a row that a replica evaluates: in filters, indexes and writes. */

import type { Json } from "../connection.js";
import { TERMS as T } from "../terms.js";
import { isDocument, mapValues } from "../values.js";
import { FUNC, isTerm, MAKE_ARRAY, type Term, VAR, type Wire } from "../wire.js";
import { bounding, type DeclaredType, declaredTypeOf, elementOf, hasArrays, hasIntervals, hasLongNumbers, hasUntraced, ranked, searched, tupleOf, UNTRACED } from "./columns.js";
import { decimalOf, fixed, rankOf, unitsAt } from "./decimal.js";
import { fieldIn, isPlain, order, typeOf, without } from "./json.js";
import type { TableFacts } from "./records.js";
import { nameOf, optionsOf, unsupported } from "./terms.js";

/** `r.row`, which the indexes of other drivers contain. */
const IMPLICIT_VAR = 13;

/** The errors that the server would have for a row, too. They are frequent, so each exists once. */
export const ABSENT = new Error();
export const WRONG_TYPE = new Error("A value has the wrong type for its operation, or a number is too large.");

const absent = (problem: string): Error => Object.assign(ABSENT, { message: `${problem}. Give it a \`default\`.` });

export interface Expression {
  of: (row: Json) => Json;
  type?: DeclaredType;
  /** Whether it is written in the query. */
  isLiteral?: boolean;
  /** Whether it is a column's value in some rows, and a literal in others. That may have another spelling than the stored one. */
  isMixed?: boolean;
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
  if (typeOf(value) !== type) throw value === null ? absent("A value that the query reads is null") : WRONG_TYPE;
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
  if (Array.isArray(wire)) return isRow(wire) ? { of: (row) => row, type: scope.facts.columns?.length ? UNTRACED : undefined } : compileTerm(wire, scope);
  if (!isDocument(wire)) return { of: () => wire, isLiteral: true };

  const fields = mapValues(wire, (field) => compile(field, scope));
  // The types of its fields are not traced any further, which only a write can afford.
  if (!scope.now && Object.values(fields).some(({ type }) => type)) throw unsupported(wire);
  return { of: (row) => mapValues(fields, (field) => field.of(row)), isLiteral: Object.values(fields).every(({ isLiteral }) => isLiteral) };
}

function compileTerm(term: Term, scope: Scope): Expression {
  const [id, args] = term;
  const { facts, now } = scope;
  if (id === FUNC) throw unsupported(term);
  optionsOf(term);
  const parts = args.map((argument) => compile(argument, scope));
  const [first, second] = parts;

  if (id === MAKE_ARRAY) {
    const of = (row: Json): Json => parts.map((part) => part.of(row));
    return { of, type: tupleOf(parts.map(({ type }) => type)), isLiteral: parts.every(({ isLiteral }) => isLiteral), isMixed: parts.some(({ isMixed }) => isMixed) };
  }
  if (id === T.now.id && now) return { of: () => now };
  if (id === T.uuid.id && now && !first) return { of: () => crypto.randomUUID() };
  if (!first) throw unsupported(term);

  if (id === T.bracket.id || id === T.getField.id) {
    const name = nameOf(args[1]);
    return { of: (row) => readField(term, first.of(row), name), type: isRow(args[0]) ? declaredTypeOf(facts, name) : undefined };
  }
  if (!second) return unary(term, first);

  // The server traces a long number through `default` only if the other value is a plain scalar.
  if (id === T.default.id && !now && (hasLongNumbers(second.type) || (hasLongNumbers(first.type) && typeof args[1] === "object"))) throw unsupported(term);
  if (parts.length > 2 && !isTerm(term, T.and.id, T.or.id, T.add.id, T.sub.id, T.mul.id)) throw unsupported(term);
  return parts.reduce((left, right) => binary(term, left, right));
}

function readField(term: Term, object: Json, name: string): Json {
  // The server would take the field from each element of an array.
  if (typeof object === "object" && object !== null && !isPlain(object)) throw unsupported(term);
  const value = fieldIn(checked(object, "object"), name);
  if (value === undefined) throw absent(`The field \`${name}\` is missing`);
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

/** An expression whose value is that of one of two others. */
function either(left: Expression, right: Expression, of: Expression["of"]): Expression {
  const type = left.type ?? right.type;
  const isTraced = hasLongNumbers(type) || [left, right].every((side) => side.isLiteral || String(side.type) === String(type));
  const hasNoValues = (side: Expression): boolean | undefined => side.isLiteral && order(side.of(null) ?? [], []) === 0;
  return { of, type: isTraced ? type : type && UNTRACED, isMixed: [left, right].some((side) => side.isMixed || (!side.type && !hasNoValues(side))) };
}

/** Computes an operand that meets values of a type, in the spelling that these have. */
function spelledLike(term: Term, operand: Expression, type: DeclaredType, convert = searched): Expression["of"] {
  if (!type) return operand.of;
  if (operand.isLiteral) {
    const value = convert(operand.of(null), type);
    return () => value;
  }
  if (String(operand.type) === String(type)) return operand.isMixed ? (row) => convert(operand.of(row), type) : operand.of;
  if (hasUntraced(operand.type)) throw unsupported(term);

  // Whether the server converts other values depends on how they were computed.
  return (row) => {
    const value = operand.of(row);
    if (order(ranked(convert(value, type), type), ranked(value, type)) !== 0) throw unsupported(term);
    return value;
  };
}

function comparison(term: Term, left: Expression, right: Expression, holds: (distance: number) => boolean): Expression {
  const type = [left.type, right.type].find(hasLongNumbers) ?? left.type ?? right.type;
  const convert = isTerm(term, T.eq.id, T.ne.id) ? searched : bounding;
  const first = spelledLike(term, left, type, convert);
  const second = spelledLike(term, right, type, convert);
  return { of: (row) => holds(order(ranked(first(row), type), ranked(second(row), type))) };
}

/** `contains`, `setInsert` and `setDifference`, for which the spellings of one value are equal. */
function membership(term: Term, list: Expression, other: Expression, apply: (list: Json, other: Json) => Json): Expression {
  const [id] = term;
  const isOfList = id === T.setDifference.id;

  let { type } = list;
  if (!type && id !== T.setInsert.id) type = isOfList || typeof other.type !== "string" ? other.type : `${other.type}[]`;
  if (!type) return { of: (row) => apply(list.of(row), other.of(row)), type: other.type && UNTRACED };

  // The server also finds equal elements that stay different here.
  const hasUnlikeEquals = hasIntervals(type) || (id !== T.contains.id && (list.isMixed || other.isMixed));
  if (typeof type !== "string" || !hasArrays(type) || hasUnlikeEquals) throw unsupported(term);

  // The server converts only one of the operands.
  const elements = list.type ? list.of : spelledLike(term, list, type);
  const wanted = list.type ? spelledLike(term, other, isOfList ? type : elementOf(type)) : other.of;
  return { of: (row) => apply(elements(row), wanted(row)), type: id === T.contains.id ? undefined : type };
}

function binary(term: Term, left: Expression, right: Expression): Expression {
  const [id] = term;
  if (id === T.default.id) return either(left, right, (row) => unlessAbsent(left, row, null) ?? right.of(row));
  if (id === T.and.id || id === T.or.id) {
    return either(left, right, (row) => {
      const value = left.of(row);
      return isTrue(value) === (id === T.and.id) ? right.of(row) : value;
    });
  }

  const holds = COMPARISONS[id];
  if (holds) return comparison(term, left, right, holds);

  const operation = OPERATIONS[id];
  const long = [left.type, right.type].find(hasLongNumbers);
  if (!operation || (long && id === T.mul.id)) throw unsupported(term);
  const apply = (first: Json, second: Json): Json => {
    let result: Json | undefined;
    if (long && (id === T.add.id || id === T.sub.id)) {
      // A string that is no long number would be joined to the other operand.
      const isJoined = (typeof first === "string" && !hasLongNumbers(left.type)) || (typeof second === "string" && !hasLongNumbers(right.type));
      if (!isJoined) result = exactSum(first, second, id === T.add.id ? 1n : -1n);
    } else if (!long || [first, second].flat().every((value) => typeof value !== "string")) {
      result = operation(first, second);
    }
    if (result === undefined) throw unsupported(term);
    return result;
  };
  if (!long && isTerm(term, T.contains.id, T.setInsert.id, T.setDifference.id)) return membership(term, left, right, apply);

  const of = (row: Json): Json => apply(left.of(row), right.of(row));
  if (id === T.contains.id || id === T.hasFields.id) return { of };
  const joinsArrays = [left, right].some(({ type }) => Array.isArray(type) || hasUntraced(type) || hasArrays(type));
  return { of, type: long ?? (joinsArrays ? UNTRACED : undefined) };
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
