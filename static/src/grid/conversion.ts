/** Reads texts as values of a column. */
import type { Json } from "../api/types";
import { numberFrom, type FieldKind } from "../document/fields";
import { parseNotation } from "../lib/notation";
import { exactNumber } from "../table/declarations";
import { exactTime, parseDraft } from "./draft";

const TRUE = ["true", "t", "yes", "y", "1"];
const FALSE = ["false", "f", "no", "n", "0"];
const NOT_A_NUMBER = "Write a number like 1000, 0.5 or 1e-7.";

export const isTextType = (type: string): boolean => /^(?:text|varchar|char)(?:\(.*\))?$/.test(type);
export const isIntegerType = (type: string): boolean => /^(?:smallint|integer|bigint)$/.test(type);

/** Returns the value of a text in a declared column, or throws an error that says what is expected. The server checks ranges and lengths. */
export function valueOfType(type: string, text: string): Json {
  if (isTextType(type)) return text;
  const word = text.trim();
  if (/\[\]$|^json|^bytea/.test(type)) return valueOfKind("code", word);
  if (type === "boolean") return valueOfKind("switch", word);
  if (type === "real" || type === "double precision") return Number(decimal(word));
  if (type.startsWith("numeric")) return decimal(word);
  if (isIntegerType(type)) return integer(word);
  if (type.startsWith("timestamp")) return exactTime(word);
  if (type === "date") return date(word);
  return word;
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
      try {
        return parseNotation(word);
      } catch (error) {
        throw new Error(`This is not valid JSON: ${(error as Error).message}`, { cause: error });
      }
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

function date(word: string): string {
  const moment = /^\d{4}-\d\d-\d\d$/.test(word) ? new Date(word) : null;
  if (!moment?.toJSON()?.startsWith(word)) throw new Error("Write a date like 2026-01-31.");
  return word;
}
