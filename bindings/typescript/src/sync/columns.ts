/** Declared columns: the one form in which the server stores each value, and how it compares long numbers. */

import type { Json } from "../connection.js";
import { decimalOf, digitsOf, fixed, rankOf, unitsAt } from "./decimal.js";
import { type Field, fieldIn, typeOf } from "./json.js";
import type { Row, TableFacts } from "./records.js";
import { intervalLength, storedInterval, storedTime, storedTimeOfDay } from "./times.js";

/** A `numeric` with more digits is stored as a string. */
const NUMBER_DIGITS_MAX = 15;
/** Plain `numeric` stores at least so many digits after the point. */
const PLAIN_SCALE_MIN = 10;
const BIGINT_DIGITS = 19;

/** Where a value has numbers that can be stored as strings: the name of its type, one for each part of an array, or nowhere. */
export type LongType = string | LongType[] | undefined;

export const columnTypeOf = (facts: TableFacts, name: string): string | undefined => facts.columns?.find((column) => column.name === name)?.type;
export const tupleOf = (parts: LongType[]): LongType => (parts.some(Boolean) ? parts : undefined);
export const elementOf = (type: string): string => type.replace("[]", "");

export function longTypeOf(facts: TableFacts, name: string): LongType {
  if (name === facts.primary_key && facts.key_columns?.length) return tupleOf(facts.key_columns.map((part) => longTypeOf(facts, part)));
  const type = columnTypeOf(facts, name);
  const [found, precision = Infinity] = /^(?:bigint|numeric)(?:\((\d+))?/.exec(type ?? "") ?? [];
  return found && Number(precision) > NUMBER_DIGITS_MAX ? type : undefined;
}

function mapScalars(value: Field, type: LongType, convert: (value: Field, type: string) => Field): Field {
  if (typeof type === "string" && !type.endsWith("[]")) return convert(value, type);
  if (!type || !Array.isArray(value)) return value;
  return value.map((part, at) => mapScalars(part, Array.isArray(type) ? type[at] : elementOf(type), convert)!);
}

/** A value that sorts as this one does in a query. */
export const ranked = (value: Field, type: LongType): Field => mapScalars(value, type, rankOf);

/** A value that sorts as this one does for the merge kinds `max` and `min`. */
export function magnitudeOf(value: Field, facts: TableFacts, name: string): Field {
  const type = columnTypeOf(facts, name);
  if (!type?.startsWith("interval")) return ranked(value, longTypeOf(facts, name));
  return mapScalars(value, type, (text) => (typeof text === "string" ? (intervalLength(text) ?? text) : text));
}

/** The stored value that equals one in a query. Only numbers are converted, and never rounded. */
export function searched(value: Json, type: LongType): Json {
  return mapScalars(value, type, (given, name) => {
    const decimal = decimalOf(given);
    const stored = decimal && storedForm(fixed(decimal, Math.max(decimal.scale, 0)), name);
    return rankOf(stored) === rankOf(given) ? stored : given;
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
