import type { Document, Json } from "../api/types";
import { NotationError, parseNotation, printNotation } from "../lib/notation";
import { isDocument, momentOf, printTime, typeOf } from "../lib/values";

/** How a field is edited. `code` is for everything without a control of its own. */
export type FieldKind = "text" | "number" | "switch" | "time" | "nothing" | "code";

export const KINDS: [FieldKind, string][] = [
  ["text", "Text"],
  ["number", "Number"],
  ["switch", "Boolean"],
  ["time", "Time"],
  ["nothing", "Null"],
  ["code", "JSON"],
];

export function kindOf(value: Json): FieldKind {
  switch (typeOf(value)) {
    case "string":
      return "text";
    case "number":
      return "number";
    case "bool":
      return "switch";
    case "null":
      return "nothing";
    case "time":
      // A control for dates covers the years from 1 to 9999.
      return /^\d{4}-/.test(printTime(value as Document)) ? "time" : "code";
    default:
      return "code";
  }
}

/** A time as a date control shows it, and its time zone. */
export interface LocalTime {
  text: string;
  zone: string;
}

export function localTimeOf(value: Document): LocalTime {
  const [date = "", rest = ""] = printTime(value).split(" ");
  const zone = /(?:Z|[+-]\d\d:?\d\d)$/.exec(rest)?.[0] ?? "Z";
  // Controls have no microseconds, and omit what is zero.
  const time = rest.slice(0, rest.length - zone.length).replace(/(\.\d{3})\d+/, "$1").replace(/\.000$/, "");
  return { text: `${date}T${time}`, zone: zone === "Z" ? "+00:00" : zone };
}

/** Returns null for a text or a zone that is not valid. */
export function timeFrom({ text, zone }: LocalTime): Document | null {
  try {
    const value = parseNotation(`r.ISO8601(${JSON.stringify(text + zone)})`);
    return isDocument(value) ? value : null;
  } catch {
    return null;
  }
}

/** Parses a number as it is typed. Returns null if it is not one, or a whole number that would lose digits. */
export function numberFrom(text: string): number | null {
  const number = Number(text);
  return text.trim() === "" || !Number.isFinite(number) || losesDigits(text.trim()) ? null : number;
}

/** Says why `numberFrom` refuses a text. */
export function numberProblem(text: string): string {
  return losesDigits(text.trim()) ? "A number cannot keep so many digits. Choose the type Text." : "This is not a number. For other values, choose another type.";
}

function losesDigits(text: string): boolean {
  const number = Number(text);
  return /^-?\d+$/.test(text) && String(number) !== text && (!Number.isFinite(number) || BigInt(number) !== BigInt(text));
}

/** Converts a value to another kind, as far as possible. */
export function convert(value: Json, kind: FieldKind, now = new Date()): Json {
  const text = typeof value === "string" ? value : value === null ? "" : printNotation(value);
  switch (kind) {
    case "text":
      return momentOf(value) ? printTime(value as Document) : text;
    case "number": {
      const moment = momentOf(value);
      return moment ? moment.getTime() / 1000 : Number(Number.isFinite(Number(text)) ? text : value === true);
    }
    case "switch":
      return Boolean(value) && !["false", "no", "0"].includes(text.toLowerCase());
    case "time":
      return timeOf(value, now);
    case "nothing":
      return null;
    case "code":
      return typeof value === "string" ? (parsed(value) ?? value) : value;
  }
}

function timeOf(value: Json, now: Date): Json {
  const given = typeof value === "number" ? value : typeof value === "string" ? Date.parse(value) / 1000 : NaN;
  // The current time is only a start for editing, which whole seconds make easier.
  const seconds = Number.isFinite(given) ? given : Math.floor(now.getTime() / 1000);
  return { $reql_type$: "TIME", epoch_time: seconds, timezone: "+00:00" };
}

function parsed(text: string): Json | undefined {
  try {
    return parseNotation(text);
  } catch (error) {
    if (error instanceof NotationError) return undefined;
    throw error;
  }
}
