/** Writes the stored values of declared columns as SQL returns them. Arrays are in brackets, as elsewhere in the grid. */
import type { Document, Json } from "../api/types";
import { columnOf, elementOf, isFloatType, isJsonType, isMomentType, isNumberType, isTextType, scaleOf, type Column } from "../column/column";
import { printFiles } from "../file/file";
import { fieldOf, printedPlainly, printNested, printShort, typeOf, type Printed } from "../lib/values";
import { primaryColumns, type Declarations } from "../table/declarations";
import { printInterval } from "./interval";
import { isJsonNull, longDigitsOf, printJson, stringifyJson } from "./json";
import { joinInBraces } from "./list";
import { printMoment } from "./moment";

/** As much as a cell can show. */
const SHOWN_LENGTH = 200;

/** Returns the whole value, as it is edited and copied. Reading this text gives the value again. */
export function textOf(column: Column, value: Json): string {
  if (!isJsonType(column.scalar) || column.isArray) return print(column, value, Infinity);
  return isJsonNull(value) ? "null" : printJson(value);
}

/** Writes a value of some type as SQL reads it from a string. */
export function sqlTextOf(type: string, value: Json): string {
  if (isJsonType(type)) return isJsonNull(value) ? "null" : stringifyJson(value);
  if (Array.isArray(value)) return joinInBraces(value.map((item) => (item === null ? null : sqlTextOf(type.replace(/\[\]$/, ""), item))));
  return typeOf(value) === "binary" ? printBytes(value as Document, Infinity) : printShort(value, Infinity);
}

/** Returns the beginning of a value for a cell. */
export function printed(column: Column, value: Json): Printed {
  const files = column.files ? printFiles(value) : null;
  if (files !== null) return { text: files, type: "string" };
  if (isJsonType(column.scalar) && isJsonNull(value)) return { text: "null", type: "object" };

  const text = print(column, value, SHOWN_LENGTH);
  const type = !column.isArray && isNegativeInfinity(column.scalar, value) ? "string" : typeOf(value);
  if (type !== "string") return { text, type };

  // These are only stored as strings.
  if (isNumberType(column.scalar)) return { text, type: "number" };
  if (column.scalar === "time" || column.scalar === "interval" || isMomentType(column.scalar)) return { text, type: "time" };
  return { text, type: isJsonType(column.scalar) ? "object" : type };
}

/** Like `printed`, for any field of a table. */
export function printedField(table: Declarations, name: string, value: Json): Printed {
  const column = columnOf(table, name);
  if (column) return printed(column, value);

  const parts = name === table.primary_key ? table.key_columns : undefined;
  if (!parts || !Array.isArray(value)) return printedPlainly(value);
  return { text: `(${value.map((part, at) => printedField(table, parts[at] ?? "", part).text).join(", ")})`, type: "array" };
}

/** Names a document by its primary key. Null if the server has yet to generate that. */
export function printKey(table: Declarations, document: Document): string | null {
  const isFormed = table.key_columns !== undefined;
  const parts = (isFormed ? primaryColumns(table) : [table.primary_key]).map((name) => {
    const value = fieldOf(document, name);
    return value === undefined ? null : printedField(table, name, value).text;
  });
  return parts.includes(null) ? null : parts.join(", ");
}

function print(column: Column, value: Json, length_max: number): string {
  if (!column.isArray || !Array.isArray(value)) return printScalar(column.scalar, value, length_max) ?? printShort(value, length_max);

  // Each element takes at least one character.
  const element = elementOf(column);
  const items = value.slice(0, length_max).map((item) => printElement(element, item, length_max));
  return shortened(`[${items.join(", ")}]`, length_max);
}

const shortened = (text: string, length_max: number): string => (text.length > length_max ? `${text.slice(0, length_max)}…` : text);

/** It is stored as an array, because arrays sort before numbers and times. */
function isNegativeInfinity(scalar: string, value: Json): boolean {
  return (isNumberType(scalar) || isMomentType(scalar)) && Array.isArray(value) && value[0] === "-Infinity";
}

function printElement(element: Column, item: Json, length_max: number): string {
  if (isJsonType(element.scalar)) return printJson(item).replaceAll(/,\n\s*/g, ", ").replaceAll(/\n\s*/g, "");
  // The texts of these types can contain commas and brackets.
  const isQuoted = isTextType(element.scalar) || ["tsvector", "tsquery"].includes(element.scalar);
  return isQuoted ? JSON.stringify(item) : print(element, item, length_max);
}

/** Returns null for a value that looks the same without a declaration, or that has an unknown shape. */
function printScalar(scalar: string, value: Json, length_max: number): string | null {
  const type = typeOf(value);
  if (type === "time" && isMomentType(scalar)) return printMoment(scalar, value as Document);
  if (type === "binary" && scalar === "bytea") return printBytes(value as Document, length_max);
  if (typeof value === "number") return printNumber(scalar, value);
  if (isJsonType(scalar) && typeof value === "object") return shortened(printNested(value, length_max, longDigitsOf), length_max);
  if (isNegativeInfinity(scalar, value)) return printScalar(scalar, "-Infinity", length_max) ?? "-Infinity";
  if (typeof value !== "string") return null;

  if (isMomentType(scalar) && value.endsWith("Infinity")) return value.toLowerCase();
  if (scalar === "interval") return printInterval(value);
  if (scalar === "bigint") return value.replace(/^(-?)0+(?=\d)/, "$1");
  if (isJsonType(scalar)) return JSON.stringify(value.slice(0, length_max));
  if (!scalar.startsWith("numeric") || !/^-?\d+(?:\.\d+)?$/.test(value)) return null;

  const [whole = "", decimals = ""] = value.split(".");
  const shown = decimals.replace(/0+$/, "").padEnd(scaleOf(scalar) ?? 0, "0");
  return shown ? `${whole}.${shown}` : whole;
}

function printNumber(scalar: string, number: number): string | null {
  const scale = scaleOf(scalar);
  // A filter can have more decimals than the column.
  if (scale !== null && scale <= 100 && Number(number.toFixed(scale)) === number) return number.toFixed(scale);
  if (!isFloatType(scalar)) return null;

  const [digits = "", exponent = ""] = number.toExponential().split("e");
  const isPlain = Number(exponent) >= -4 && Number(exponent) < (scalar === "real" ? 6 : 15);
  return isPlain ? String(number) : `${digits}e${exponent[0]}${exponent.slice(1).padStart(2, "0")}`;
}

function printBytes(binary: Document, length_max: number): string {
  // Servers break base64 into lines. Four of its characters give six digits, so this is more than can be shown.
  const data = String(binary["data"] ?? "");
  const head = data.slice(0, length_max * 2).replaceAll(/\s/g, "");
  const bytes = atob(head.slice(0, head.length - (head.length % 4)));

  return shortened(`\\x${Array.from(bytes, (byte) => byte.charCodeAt(0).toString(16).padStart(2, "0")).join("")}`, length_max);
}
