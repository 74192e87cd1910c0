import type { Document, Json } from "../api/types";
import { kindOf, numberFrom, numberProblem, timeFrom, type FieldKind } from "../document/fields";
import { printNotation } from "../lib/notation";
import { fieldOf, printShort, printTime } from "../lib/values";
import { parseUndeclared } from "./json";
import { checkDay } from "./moment";

/** A value while it is typed. Its kind is never guessed from the text, so `007` stays a text. */
export interface Draft {
  kind: FieldKind;
  text: string;
}

const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d:?\d\d)?)?$/;

/** Null and missing values begin as an empty input of the kind `usual`. */
export function draftOf(value: Json | undefined, usual: FieldKind = "text"): Draft {
  if (value === undefined || value === null) return { kind: usual, text: "" };
  // A text area would change carriage returns.
  const kind = typeof value === "string" && value.includes("\r") ? "code" : kindOf(value);
  return { kind, text: kind === "code" ? printNotation(value) : printShort(value, Infinity) };
}

/** Returns the value of a draft, or throws an error that says what is expected. */
export function parseDraft({ kind, text }: Draft): Json {
  switch (kind) {
    case "text":
      return text;
    case "nothing":
      return null;
    case "code":
      return parseUndeclared(text);
    case "switch":
      if (text !== "true" && text !== "false") throw new Error("Choose true or false.");
      return text === "true";
    case "time":
      return parseTime(text.trim());
    case "number":
      return parseNumber(text.trim());
  }
}

function parseNumber(text: string): number {
  const number = numberFrom(text);
  if (number === null) throw new Error(numberProblem(text));
  return number;
}

function parseTime(text: string): Document {
  const [, date, clock = "00:00", zone = "Z"] = TIME.exec(text) ?? [];
  const time = date && timeFrom({ text: `${date}T${clock}`, zone });
  // JavaScript reads 30 February as a day in March.
  if (time && printTime(time).startsWith(date)) return time;

  checkDay(text);
  throw new Error("Write a time like 2026-01-31 or 2026-01-31 12:00+01:00. Without a zone, it is in UTC.");
}

/** Returns the most frequent kind of a field's values. */
export function usualKind(documents: readonly Document[], field: string): FieldKind {
  const counts = new Map<FieldKind, number>();
  for (const document of documents) {
    const kind = kindOf(fieldOf(document, field) ?? null);
    if (kind !== "nothing") counts.set(kind, (counts.get(kind) ?? 0) + 1);
  }
  return [...counts].sort((left, right) => right[1] - left[1])[0]?.[0] ?? "text";
}
