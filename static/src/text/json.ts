/**
 * JSON with all its digits. A column of `json` or `jsonb` stores a number that no double holds as `{"$json": "digits"}`,
 * and JSON's own null as `{"$json": null}`, because the plain one is that of SQL.
 */
import type { Json } from "../api/types";
import { columnOf, isFloatType, isJsonType, isNumberType } from "../column/column";
import { numberFrom } from "../document/fields";
import { parseNotation, printNotation } from "../lib/notation";
import { isDocument } from "../lib/values";
import type { Declarations } from "../table/declarations";
import { fitsDouble, plainDigits } from "./digits";

const WRAPPER = "$json";

export const JSON_NULL: Json = { [WRAPPER]: null };

function unwrapped(value: Json): Json | undefined {
  return isDocument(value) && Object.hasOwn(value, WRAPPER) && Object.keys(value).length === 1 ? value[WRAPPER] : undefined;
}

export const isJsonNull = (value: Json): boolean => unwrapped(value) === null;

/** The digits that a wrapper stands for. With any other content, it is an ordinary object. */
export function longDigitsOf(value: Json): string | null {
  const digits = unwrapped(value);
  return typeof digits === "string" && plainDigits(digits) === digits && !fitsDouble(digits) ? digits : null;
}

function wrappedNumber(text: string): Json {
  if (fitsDouble(text)) return Number(text);
  const digits = plainDigits(text);
  if (digits === null) throw new Error("the exponent of this number is too long");
  return { [WRAPPER]: digits };
}

/** A fraction is rounded, as everyone expects of a double. A whole number is often an id, which rounding would falsify. */
function plainNumber(text: string): number {
  const number = numberFrom(text);
  if (number === null) throw new Error(`a number cannot keep all digits of ${text}. Put it in quotes, or declare the column`);
  return number;
}

/** Reads the value of a `json` or `jsonb` column. */
export const parseJson = (text: string): Json => parseNotation(text, wrappedNumber);

/** Reads the value of a field without a declaration. */
export const parseUndeclared = (text: string): Json => parseNotation(text, plainNumber);

/** Writes the value of a `json` or `jsonb` column for editing. */
export const printJson = (value: Json, indent = ""): string => printNotation(value, indent, longDigitsOf);

/** Writes the value of a `json` or `jsonb` column as plain JSON in one line. */
export function stringifyJson(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(stringifyJson).join(",")}]`;
  if (!isDocument(value)) return JSON.stringify(value);
  return longDigitsOf(value) ?? `{${Object.entries(value).map(([name, part]) => `${JSON.stringify(name)}:${stringifyJson(part)}`).join(",")}}`;
}

/** Reads a whole document, in which each column keeps the digits that it can store. */
export function parseFields(table: Declarations, text: string): Json {
  return parseNotation(text, (number, field) => {
    const scalar = columnOf(table, field ?? "")?.scalar ?? "";
    if (isJsonType(scalar)) return wrappedNumber(number);
    if (isFloatType(scalar) && Number.isFinite(Number(number))) return Number(number);
    if (isNumberType(scalar) && !fitsDouble(number)) return plainDigits(number) ?? plainNumber(number);
    return plainNumber(number);
  });
}

/** The opposite of `parseFields`. */
export function printFields(table: Declarations, document: Readonly<Record<string, Json>>): string {
  const indent = "  ";
  const lines = Object.entries(document).map(([name, value]) => {
    const print = isJsonType(columnOf(table, name)?.scalar ?? "") ? printJson : printNotation;
    return `${indent}${JSON.stringify(name)}: ${print(value, indent)}`;
  });
  return lines.length > 0 ? `{\n${lines.join(",\n")}\n}` : "{}";
}
