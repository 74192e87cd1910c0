import { Query, reql } from "../api/reql";
import type { Document, Json } from "../api/types";
import { columnOf, isJsonType, isTextType } from "../column/column";
import { rankOf } from "../column/order";
import { fieldOf, hasMicroseconds, printShort, typeOf, type ValueType } from "../lib/values";
import { longNumbersOf, type Declarations, type LongNumbers } from "../table/declarations";
import { compareTime, equals } from "../table/equality";
import { exactNumber, printed } from "../text";

/** The names that lead to a nested field. Null selects the items of an array. */
export type FieldPath = (string | null)[];

/** The operators with their labels. */
export const OPERATORS = {
  eq: "is",
  ne: "is not",
  contains: "contains",
  gt: ">",
  ge: "≥",
  lt: "<",
  le: "≤",
  empty: "is null or missing",
  present: "has a value",
  type: "has the type",
} as const;

export type Operator = keyof typeof OPERATORS;

export interface Condition {
  path: FieldPath;
  operator: Operator;
  value: Json;
}

/** The results of ReQL's `typeOf`. */
export const TYPE_NAMES: Record<ValueType, string> = {
  string: "STRING",
  number: "NUMBER",
  bool: "BOOL",
  time: "PTYPE<TIME>",
  array: "ARRAY",
  object: "OBJECT",
  geometry: "PTYPE<GEOMETRY>",
  binary: "PTYPE<BINARY>",
  null: "NULL",
};

export const takesValue = (operator: Operator): boolean => operator !== "empty" && operator !== "present";

/** The condition that keeps the documents with the value of a cell, or all others. */
export function conditionOfCell(column: string, value: Json | undefined, keeps: boolean): Condition {
  if (value === undefined || value === null) return { path: [column], operator: keeps ? "empty" : "present", value: null };
  return { path: [column], operator: keeps ? "eq" : "ne", value };
}

export function printPath(path: FieldPath): string {
  return path.map((name, at) => (name === null ? "[]" : at === 0 ? name : `.${name}`)).join("");
}

export function printCondition({ path, operator, value }: Condition, table: Declarations = { primary_key: "id" }): string {
  const column = path.length === 1 && operator !== "type" ? columnOf(table, path[0] ?? "") : undefined;
  const isTyped = column && !isJsonType(column.scalar) && (Array.isArray(value) || !isTextType(column.scalar)) && !problemOf({ path, operator, value }, table);
  const plain = typeof value === "string" && operator !== "type" ? `“${value}”` : printShort(value);
  const shown = isTyped ? printed(column, value).text : plain;
  return `${printPath(path)} ${OPERATORS[operator]}${takesValue(operator) ? ` ${shown}` : ""}`;
}

/** The form of the long numbers that a condition compares with its value, if it does. */
function comparedForm({ path, operator, value }: Condition, table: Declarations): LongNumbers | null {
  const compares = takesValue(operator) && operator !== "contains" && operator !== "type" && value !== null;
  const isSpecial = typeof value === "string" && /^(?:NaN|-?Infinity)$/.test(value) && (operator === "eq" || operator === "ne");
  return compares && !isSpecial && path.length === 1 ? longNumbersOf(table, path[0] ?? "") : null;
}

/** Returns why the value of a condition does not suit its column, or null. */
export function problemOf(condition: Condition, table: Declarations): string | null {
  const form = comparedForm(condition, table);
  if (!form || exactNumber(condition.value) !== null) return null;
  return `“${printShort(condition.value)}” is not a number. Compare ${printPath(condition.path)} with one like 1000, 0.5 or 1e-7.`;
}

/** Returns a function for `filter`. It fails if the condition has a problem, but never because of the types of fields. */
export function predicateOf(condition: Condition, table: Declarations): Query {
  const problem = problemOf(condition, table);
  if (problem) return reql`row => r.error(${problem})`;
  const { path, operator, value } = condition;

  const rank = path.length === 1 && typeof value === "string" && ["gt", "ge", "lt", "le"].includes(operator) ? rankOf(table, path[0] ?? "") : null;
  if (rank) return reql`row => ${rank(reql`row(${path[0] ?? ""})`)}.${new Query(operator)}(${rank(reql`r.expr(${value})`)}).default(false)`;

  const form = comparedForm(condition, table);
  const test = descend(reql`row(${path[0] ?? ""})`, path.slice(1), (field) => (form ? compareLongNumber(field, operator, exactNumber(value)) : compare(field, operator, value)));
  return operator === "ne" || operator === "empty" ? reql`row => ${test}.default(false).not()` : reql`row => ${test}`;
}

const hasType = (field: Query, type: string): Query => reql`${field}.typeOf().eq(${fieldOf(TYPE_NAMES, type) ?? type})`;

function descend(field: Query, [name, ...rest]: FieldPath, test: (field: Query) => Query): Query {
  if (name === undefined) return test(field);
  if (name !== null) return reql`${hasType(field, "object")}.and(${descend(reql`${field}(${name})`, rest, test)})`;
  return reql`${hasType(field, "array")}.and(${field}.contains(item => ${descend(reql`item`, rest, test)}.default(false)))`;
}

/** The server orders a declared column by its numbers, however these are stored and written. */
function compareLongNumber(field: Query, operator: Operator, number: Json): Query {
  if (operator === "eq" || operator === "ne") return reql`${field}.ge(${number}).and(${field}.le(${number}))`;
  return reql`${field}.ne(null).and(${field}.${new Query(operator)}(${number}))`;
}

/** Returns the test of an operator; for `ne` and `empty`, that of its opposite. */
function compare(field: Query, operator: Operator, value: Json): Query {
  switch (operator) {
    case "eq":
    case "ne":
      return equals(field, value);
    case "empty":
    case "present":
      return reql`${field}.ne(null)`;
    case "type":
      return hasType(field, printShort(value));
    case "contains": {
      const pattern = `(?i)${printShort(value, Infinity).replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&")}`;
      return reql`r.branch(${hasType(field, "string")}, ${field}.match(${pattern}).ne(null), ${hasType(field, "array")}.and(${field}.contains(${value})))`;
    }
    default:
      if (typeOf(value) === "time" && hasMicroseconds(value)) return compareTime(field, operator, value as Document);
      // ReQL orders values of different types, so every text would be greater than a number.
      return reql`${field}.${new Query(operator)}(${value}).and(${hasType(field, typeOf(value))})`;
  }
}
