/** Values in exported files. Declared columns are written as the grid shows them, in a form that the import reads. */
import type { Json } from "../api/types";
import { elementOf, holdsText, isJsonType, isNumberType, type Column } from "../column/column";
import { printShort, typeOf } from "../lib/values";
import { isJsonNull, stringifyJson } from "./json";
import { joinInBraces } from "./list";
import { textOf } from "./printing";

/** What a spreadsheet would run, also after the apostrophes that the import removes one by one. */
const FORMULA = /^'*[=+\-@\t\r][^]/;
/** Without quotes, the import would read these as null, or trim them. */
const NEEDS_QUOTES = /[",\r\n]|^\s|\s$|^$|^null$/;

/** Writes a value as JSON. Numbers keep all their digits, and other types that JSON lacks are strings. */
export function jsonOf(column: Column | undefined, value: Json): string {
  if (!column || value === null) return JSON.stringify(value);
  if (column.isArray && Array.isArray(value)) return `[${value.map((item) => jsonOf(elementOf(column), item)).join(",")}]`;
  if (isJsonType(column.scalar)) return stringifyJson(value);

  const text = textOf(column, value);
  const isBare = column.scalar === "boolean" || (isNumberType(column.scalar) && /^-?\d/.test(text));
  return isBare ? text : JSON.stringify(text);
}

/** Writes a cell of CSV. With `guardsFormulas`, a spreadsheet takes no text for a formula. */
export function csvCellOf(column: Column | undefined, value: Json | undefined, guardsFormulas: boolean): string {
  if (value === undefined || value === null) return "";
  const text = column ? declaredText(column, value) : undeclaredText(value);

  const isText = column ? holdsText(column) || column.choices !== null : typeof value === "string";
  const guarded = guardsFormulas && FORMULA.test(text) ? guard(text, isText) : text;
  return NEEDS_QUOTES.test(guarded) ? `"${guarded.replaceAll('"', '""')}"` : guarded;
}

/** Other types may begin with a minus sign, but cannot call anything. A blank keeps the import from taking their apostrophe for a guard. */
function guard(text: string, isText: boolean): string {
  if (isText) return `'${text}`;
  return text.startsWith("'") ? ` ${text}` : text;
}

function undeclaredText(value: Json): string {
  return typeof value === "string" || typeOf(value) === "time" ? printShort(value, Infinity) : JSON.stringify(value);
}

function declaredText(column: Column, value: Json): string {
  if (!isJsonType(column.scalar)) return column.isArray ? jsonOf(column, value) : textOf(column, value);

  // In brackets, JSON's null would look like that of SQL.
  const print = (json: Json): string => (isJsonNull(json) ? "null" : stringifyJson(json));
  return column.isArray && Array.isArray(value) ? joinInBraces(value.map((item) => (item === null ? null : print(item)))) : print(value);
}
