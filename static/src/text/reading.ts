/** Reads texts as values of a column. */
import type { Json } from "../api/types";
import { isFloatType, isIntegerType, isJsonType, isMomentType, isTextType, scaleOf, type Column } from "../column/column";
import { numberFrom, type FieldKind } from "../document/fields";
import { exactNumber, NUMBER_DIGITS_MAX, plainDigits } from "./digits";
import { parseDraft } from "./draft";
import { storedInterval } from "./interval";
import { JSON_NULL, parseJson, parseUndeclared } from "./json";
import { splitList } from "./list";
import { checkDay, readMoment } from "./moment";

/** The digits of a `bigint` that is stored as a text, and the least decimals of a plain `numeric`. */
const BIGINT_DIGITS = 19;
const PLAIN_DECIMALS = 10;
const TRUE = ["true", "t", "yes", "y", "1"];
const FALSE = ["false", "f", "no", "n", "0"];
const NOT_A_NUMBER = "Write a number like 1000, 0.5 or 1e-7.";
const SPECIAL_NUMBERS: [RegExp, string][] = [[/^nan$/i, "NaN"], [/^\+?inf(?:inity)?$/i, "Infinity"], [/^-inf(?:inity)?$/i, "-Infinity"]];
const ZONE = /(:\d\d(?:\.\d+)?) ?[+-]\d\d(?::?[0-5]\d)?(?=(?: BC)?$)/i;
/** The times that the server reads from a string as they are. */
const ISO_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d(?::?\d\d)?)?)?$/;

/** Returns the value of a text in its stored form, or throws an error that says what is expected. */
export function parseEntry(column: Column, text: string): Json {
  const { scalar, isArray, choices } = column;
  const value = valueOfType(isArray ? `${scalar}[]` : scalar, text);
  const items = isArray && Array.isArray(value) ? value : [value];

  const unknown = items.find((item) => item !== null && choices?.includes(String(item)) === false);
  if (unknown !== undefined) throw new Error(`“${String(unknown)}” is not allowed. Choose ${choices?.map((word) => `“${word}”`).join(", ")}.`);

  const stored = items.map((item) => storedForm(scalar, item));
  return isArray && Array.isArray(value) ? stored : (stored[0] ?? null);
}

/** The server accepts several forms in a write, but a filter only finds the stored one. Rounding is left to the server. */
function storedForm(scalar: string, value: Json): Json {
  if (value === null || typeof value === "object" || isJsonType(scalar)) return value;
  if (isMomentType(scalar)) return readMoment(String(value)) ?? value;
  if (scalar.startsWith("char")) return String(value).replace(/ +$/, "");

  const [, sign, whole, decimals = ""] = /^(-?)(\d+)(?:\.(\d+))?$/.exec(plainDigits(String(value)) ?? "") ?? [];
  if (whole === undefined) return value;
  if (scalar === "bigint") return BigInt(whole) <= 2n ** 53n ? Number(value) : sign + whole.padStart(BIGINT_DIGITS, "0");

  const isLong = scalar === "numeric" || Number(/^numeric\((\d+)/.exec(scalar)?.[1]) > NUMBER_DIGITS_MAX;
  if (!isLong) return value;
  const padded = decimals.padEnd(scaleOf(scalar) ?? PLAIN_DECIMALS, "0");
  return `${sign}${whole}${padded && `.${padded}`}`;
}

/** Returns the value of a text in a declared column, or throws an error that says what is expected. The server checks ranges and lengths. */
export function valueOfType(type: string, text: string): Json {
  if (isTextType(type)) return text;
  const word = text.trim();
  if (type.endsWith("[]")) return array(type.slice(0, -"[]".length), word);
  if (isJsonType(type)) return json(word, parseJson) ?? JSON_NULL;
  if (type === "bytea") return bytes(word);
  if (type === "boolean") return valueOfKind("switch", word);
  if (isFloatType(type)) return specialNumber(word) ?? Number(decimal(word));
  if (type.startsWith("numeric")) return specialNumber(word) ?? decimal(word);
  if (isIntegerType(type)) return integer(word);
  if (isMomentType(type) && /^[+-]?infinity$/i.test(word)) return word.startsWith("-") ? "-Infinity" : "Infinity";
  // SQL ignores a zone in the text of a timestamp that has none.
  if (type === "timestamp") return timestamp(word.replace(ZONE, "$1"));
  if (type.startsWith("timestamp")) return timestamp(word);
  if (type === "date") return date(word);
  if (type === "time") return timeOfDay(word);
  if (type === "interval") return storedInterval(word) ?? refuse("Write an interval like 7 days, 1 year 2 months or 01:30:00.");
  return type === "uuid" ? uuid(word) : word;
}

/** Like `valueOfType`, for a field without a declaration, whose other values are of some kind. */
export function valueOfKind(kind: FieldKind, text: string): Json {
  const word = text.trim();
  switch (kind) {
    case "text":
    case "nothing":
      return text;
    case "switch":
      if (![...TRUE, ...FALSE].includes(word.toLowerCase())) throw new Error("Write true or false.");
      return TRUE.includes(word.toLowerCase());
    case "number":
      decimal(word);
      if (numberFrom(word) === null) throw new Error("A number cannot keep so many digits.");
      return Number(word);
    case "time":
      return parseDraft({ kind, text });
    case "code":
      return json(word, parseUndeclared);
  }
}

function json(word: string, parse: (text: string) => Json): Json {
  try {
    return parse(word);
  } catch (error) {
    throw new Error(`This is not valid JSON: ${(error as Error).message}`, { cause: error });
  }
}

function decimal(word: string): number | string {
  const number = exactNumber(word);
  if (number === null) throw new Error(NOT_A_NUMBER);
  return number;
}

function integer(word: string): number | string {
  const number = exactNumber(word);
  const isWhole = typeof number === "string" ? !number.includes(".") : Number.isInteger(number);
  if (number === null || !isWhole) throw new Error("Write a whole number like 1000.");
  return number;
}

function refuse(expectation: string): never {
  throw new Error(expectation);
}

const specialNumber = (word: string): string | undefined => SPECIAL_NUMBERS.find(([spelling]) => spelling.test(word))?.[1];

/** A string has no form for years before Christ or with five digits, so these become times. */
function date(word: string): Json {
  checkDay(word);
  const moment = /^[\d-]+(?: BC)?$/i.test(word) ? readMoment(word) : null;
  if (!moment) refuse("Write a date like 2026-01-31.");
  return ISO_TIME.test(word) ? word : moment;
}

function timestamp(word: string): Json {
  checkDay(word);
  const moment = readMoment(word) ?? refuse("Write a time like 2026-01-31 or 2026-01-31 12:00+01:00. Without a zone, it is in UTC.");
  const [, day, clock = "00:00", zone = "Z"] = ISO_TIME.exec(word) ?? [];
  return day ? `${day}T${clock}${zone.length === "+01".length ? `${zone}:00` : zone}` : moment;
}

function timeOfDay(word: string): string {
  const [, hours, minutes, seconds = "00", fraction = ""] = /^(\d\d?):([0-5]\d)(?::([0-5]\d)(\.\d{1,6})?)?$/.exec(word) ?? [];
  const time = `${hours?.padStart(2, "0")}:${minutes}:${seconds}${fraction.replace(/\.?0*$/, "")}`;
  return hours !== undefined && time <= "24:00:00" ? time : refuse("Write a time of day like 12:30 or 12:30:15.");
}

function uuid(word: string): string {
  const digits = word.toLowerCase().replace(/^\{(.*)\}$/, "$1").replaceAll("-", "");
  if (!/^[\da-f]{32}$/.test(digits)) refuse("Write a UUID of 32 hexadecimal digits, like 3f2b8c1e-5d4a-4e6f-9a7b-0c1d2e3f4a5b.");
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

function bytes(word: string): Json {
  if (/^(?:r\.binary|Buffer\.from)\(/.test(word)) return valueOfKind("code", word);

  const digits = /^\\x([\da-f]*)$/i.exec(word.replaceAll(/\s/g, ""))?.[1];
  if (digits === undefined || digits.length % 2 === 1) refuse('Write bytes like \\x00ff, or a text like r.binary("text").');
  return { $reql_type$: "BINARY", data: btoa(digits.replaceAll(/../g, (pair) => String.fromCharCode(Number.parseInt(pair, 16)))) };
}

/** Reads `[1, 2]`, or PostgreSQL's `{1,2}`. */
function array(scalar: string, word: string): Json[] {
  const items = splitList(word) ?? refuse('Write an array in brackets, like [1, 2] or ["a", "b"].');
  const hasBraces = word.startsWith("{");

  return items.map((item) => {
    if (item.toLowerCase() === "null") return null;
    if (!hasBraces && isJsonType(scalar)) return json(item, parseJson);
    if (!isJsonType(scalar) && /^[[{]/.test(item)) refuse("Write an array with one dimension.");
    if (!item.startsWith('"')) return valueOfType(scalar, item);

    // In braces, a backslash only protects the next character.
    const content = hasBraces ? item.slice(1, -1).replaceAll(/\\([^])/g, "$1") : String(valueOfKind("code", item));
    return valueOfType(scalar, content);
  });
}
