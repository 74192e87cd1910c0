/** Declared columns: the one form in which the server stores each value, and how it compares them. */

import type { Json } from "../connection.js";
import { misuse } from "../error.js";
import { decimalOf, digitsOf, fixed, rankOf, unitsAt } from "./decimal.js";
import { type Field, fieldIn, order, typeOf } from "./json.js";
import type { Row, TableFacts } from "./records.js";
import { intervalLength, storedInterval, storedTime, storedTimeOfDay } from "./times.js";

/** A `numeric` with more digits is stored as a string. */
const NUMBER_DIGITS_MAX = 15;
/** Plain `numeric` stores at least so many digits after the point. */
const PLAIN_SCALE_MIN = 10;
const BIGINT_DIGITS = 19;

/** The types whose values are not compared as they are written: long numbers, and values with several spellings. */
const CONVERTED = /^(?:bigint|numeric|real|double|char|date|time|interval|uuid)/;
/** Minus infinity is stored in an array, which sorts before numbers and times. */
const NON_FINITE = [["-Infinity"], "Infinity", "NaN"];

/** Where a value has parts of such types: the name of its type, one for each part of an array, or nowhere. */
export type DeclaredType = string | DeclaredType[] | undefined;
/** The type of a value that may come from one of several columns, so that it cannot be compared. */
export const UNTRACED = "untraced";

export const tupleOf = (parts: DeclaredType[]): DeclaredType => (parts.some(Boolean) ? parts : undefined);
export const elementOf = (type: string): string => type.replace("[]", "");

/** Whether it has `numeric` without a precision, or with more than `NUMBER_DIGITS_MAX`. Their numbers are all strings. */
export const hasLongDecimals = (type: DeclaredType): boolean => /numeric(?!\((?:\d|1[0-5]),)/.test(String(type));
export const hasLongNumbers = (type: DeclaredType): boolean => hasLongDecimals(type) || String(type).includes("bigint");
export const hasIntervals = (type: DeclaredType): boolean => String(type).includes("interval");
export const hasArrays = (type: DeclaredType): boolean => String(type).includes("[]");
export const hasUntraced = (type: DeclaredType): boolean => String(type).includes(UNTRACED);

export function declaredTypeOf(facts: TableFacts, name: string): DeclaredType {
  if (name === facts.primary_key && facts.key_columns?.length) return tupleOf(facts.key_columns.map((part) => declaredTypeOf(facts, part)));
  const type = facts.columns?.find((column) => column.name === name)?.type;
  return type && CONVERTED.test(type) ? type : undefined;
}

function mapScalars(value: Field, type: DeclaredType, convert: (value: Json, type: string) => Field): Field {
  if (type === UNTRACED) throw misuse("A replica cannot compare a value that may come from several columns.");
  if (value === undefined) return value;
  if (typeof type === "string" && !type.endsWith("[]")) return convert(value, type);
  if (!type || !Array.isArray(value)) return value;
  return value.map((part, at) => mapScalars(part, Array.isArray(type) ? type[at] : elementOf(type), convert)!);
}

/** The stored form of a spelling. Unlike a write, this keeps digits and characters for which the column has no room. */
function respelled(value: Json, type: string): Field {
  if (type.startsWith("char")) return storedForm(value, "char");
  if (type.startsWith("numeric")) return decimalOf(value) && Number(value);
  return storedForm(value, type);
}

/** A value whose intervals are replaced by their lengths. */
export function measured(value: Field, type: DeclaredType): Field {
  return mapScalars(value, type, (text, name) => (name === "interval" && typeof text === "string" ? (intervalLength(text) ?? text) : text));
}

/** A value that sorts as a stored one does in a query. */
export function ranked(value: Field, type: DeclaredType): Field {
  return mapScalars(value, type, (part, name) => (hasLongNumbers(name) ? rankOf(part) : measured(part, name)));
}

/** The stored value that equals one in a query. Long numbers are never rounded. */
export function searched(value: Json, type: DeclaredType): Json {
  return mapScalars(value, type, (given, name) => {
    if (!hasLongNumbers(name)) return respelled(given, name) ?? given;
    const decimal = decimalOf(given);
    const stored = decimal && storedForm(fixed(decimal, Math.max(decimal.scale, 0)), name);
    return rankOf(stored) === rankOf(given) ? stored : given;
  })!;
}

/** The same for an operand of `lt` or `between`. A string that is no spelling would sort on one side of all values. */
export function bounding(value: Json, type: DeclaredType): Json {
  return mapScalars(value, type, (given, name) => {
    const stored = hasLongNumbers(name) ? given : respelled(given, name);
    if (stored !== undefined || typeof given !== "string") return stored ?? given;

    // The beginning of a UUID is a useful bound.
    if (name === "uuid") return given.toLowerCase();
    throw misuse(`A column of the type ${name} cannot be compared with this string.`);
  })!;
}

/** A row with its columns in their stored forms. `misfit` decides about a value that has none; by default, it stays. */
export function storedRow(row: Row, columns: TableFacts["columns"], misfit?: (name: string, type: string) => never): Row {
  if (!columns?.length) return row;
  const stored = { ...row };
  for (const { name, type } of columns) {
    const value = fieldIn(row, name) ?? null;
    if (value !== null) stored[name] = storedForm(value, type) ?? misfit?.(name, type) ?? value;
  }
  return stored;
}

/** Undefined if the type has no such value. */
function storedForm(value: Json, type: string): Field {
  if (value === null) return null;
  if (type.endsWith("[]")) {
    const elements = Array.isArray(value) ? value.map((element) => storedForm(element, elementOf(type))) : [undefined];
    return elements.includes(undefined) ? undefined : (elements as Json[]);
  }

  const [name, ...sizes] = type.split(/[(,)]/).filter(Boolean);
  const [size = Infinity, scale] = sizes.map(Number);
  const text = typeof value === "string" ? value : undefined;
  const number = typeof value === "number" ? value : NaN;
  const unchangedIf = (fits: boolean): Field => (fits ? value : undefined);
  const special = /^(?:real|double|date|timestamp)/.test(type) && NON_FINITE.find((stored) => String(stored).toLowerCase() === text?.toLowerCase() || order(stored, value) === 0);
  if (special) return special === "NaN" && /date|time/.test(type) ? undefined : special;

  switch (name) {
    case "boolean":
      return unchangedIf(typeof value === "boolean");
    case "smallint":
      return unchangedIf((number << 16) >> 16 === number);
    case "integer":
      return unchangedIf((number | 0) === number);
    case "bigint":
      return text ? storedBigint(text) : unchangedIf(Number.isInteger(number) && Math.abs(number) <= 2 ** 53);
    case "real":
      return storedReal(number);
    case "double precision":
      return unchangedIf(typeof value === "number");
    case "numeric":
      return storedNumeric(value, size, scale);
    case "text":
    case "varchar":
      return withLength(text, size);
    case "char":
      return withLength(text?.replace(/(?<! ) +$/, ""), size);
    case "bytea":
      return unchangedIf(typeOf(value) === "ptype BINARY");
    case "date":
    case "timestamp":
    case "timestamptz":
      return storedTime(value, name);
    case "time":
      return storedTimeOfDay(text ?? "");
    case "interval":
      return storedInterval(text ?? "");
    case "uuid":
      return storedUuid(text ?? "");
    default:
      return value;
  }
}

function withLength(text: string | undefined, charactersMax: number): Field {
  return text && text.length > charactersMax && Array.from(text).length > charactersMax ? undefined : text;
}

function storedBigint(text: string): Field {
  if (!/^[+-]?0*\d{1,19}$/.test(text)) return undefined;
  const integer = BigInt(text);
  if (BigInt.asIntN(64, integer) !== integer) return undefined;
  return integer >= -(2 ** 53) && integer <= 2 ** 53 ? Number(integer) : (integer < 0n ? "-" : "") + digitsOf(integer).padStart(BIGINT_DIGITS, "0");
}

/** The number with the fewest digits that has the same value in 32 bits. */
function storedReal(number: number): Field {
  const single = Math.fround(number);
  if (!Number.isFinite(single) || (single === 0 && number !== 0)) return undefined;
  for (let digits = 1; ; digits++) {
    const shortest = Number(single.toPrecision(digits));
    if (Math.fround(shortest) === single) return shortest;
  }
}

function storedNumeric(value: Json, precision: number, scale: number | undefined): Field {
  const decimal = decimalOf(value);
  if (!decimal) return undefined;
  if (scale === undefined) return fixed(decimal, Math.max(decimal.scale, PLAIN_SCALE_MIN));
  if (digitsOf(unitsAt(decimal, scale)).length > precision) return undefined;
  return precision > NUMBER_DIGITS_MAX ? fixed(decimal, scale) : Number(fixed(decimal, scale));
}

function storedUuid(text: string): Field {
  const bare = text.replace(/^urn:uuid:(.{36})$|^\{(.{36})\}$/, "$1$2").toLowerCase();
  const stored = bare.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, "$1-$2-$3-$4-$5");
  return /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(stored) ? stored : undefined;
}
