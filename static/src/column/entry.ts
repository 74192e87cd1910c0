/** The value of a declared column while it is typed. */
import type { Json } from "../api/types";
import { valueOfType } from "../grid/conversion";
import { holdsText, isJsonType, isMomentType, isTextType, scaleOf, type Column } from "./column";
import { readMoment } from "./moment";
import { textOf } from "./printing";

/** A text, null, or undefined for a field that is left to the server. */
export type Entry = string | null | undefined;

/** The digits of a `bigint` that is stored as a text, and the least decimals of a plain `numeric`. */
const BIGINT_DIGITS = 19;
const PLAIN_DECIMALS = 10;
const NUMBER_DIGITS_MAX = 15;

const EXAMPLES: Record<string, string> = {
  date: "2026-01-31",
  timestamp: "2026-01-31 12:00:00",
  timestamptz: "2026-01-31 12:00:00+01",
  time: "12:30:00",
  interval: "7 days",
  bytea: "\\x00ff",
  uuid: "3f2b8c1e-5d4a-4e6f-9a7b-0c1d2e3f4a5b",
  json: '{"a": 1}',
  jsonb: '{"a": 1}',
};

/** A text that the column accepts, if its type does not make that obvious. */
export function exampleOf({ scalar, isArray, choices }: Column): string | null {
  const example = EXAMPLES[scalar];
  if (!isArray) return example ?? null;
  if (isTextType(scalar)) return `[${(choices?.slice(0, 2) ?? ["a", "b"]).map((word) => JSON.stringify(word)).join(", ")}]`;
  return `[${example ?? (scalar === "boolean" ? "true, false" : "1, 2")}]`;
}

/** The words to choose from, for a column that has only few values. */
export function choicesOf({ scalar, isArray, choices }: Column): string[] | null {
  if (isArray) return null;
  return scalar === "boolean" ? ["true", "false"] : choices;
}

/** Returns the column through which a value is edited. A text area would change carriage returns, so such a text is edited as JSON. */
export function editedAs(column: Column, value: Json | undefined): Column {
  const hasReturn = holdsText(column) && typeof value === "string" && value.includes("\r");
  return hasReturn ? { ...column, scalar: "json" } : column;
}

export const entryOf = (column: Column, value: Json | undefined): Entry => (value === undefined || value === null ? value : textOf(column, value));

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

  const [, sign, whole, decimals = ""] = /^(-?)(\d+)(?:\.(\d+))?$/.exec(plainDigits(value)) ?? [];
  if (whole === undefined) return value;
  if (scalar === "bigint") return BigInt(whole) <= 2n ** 53n ? Number(value) : sign + whole.padStart(BIGINT_DIGITS, "0");

  const isLong = scalar === "numeric" || Number(/^numeric\((\d+)/.exec(scalar)?.[1]) > NUMBER_DIGITS_MAX;
  if (!isLong) return value;
  const padded = decimals.padEnd(scaleOf(scalar) ?? PLAIN_DECIMALS, "0");
  return `${sign}${whole}${padded && `.${padded}`}`;
}

/** JavaScript writes small numbers with an exponent. */
function plainDigits(value: string | number | boolean): string {
  const [, sign, first, rest = "", exponent] = /^(-?)(\d)(?:\.(\d+))?e-(\d+)$/.exec(String(value)) ?? [];
  return exponent === undefined ? String(value) : `${sign}0.${"0".repeat(Number(exponent) - 1)}${first}${rest}`;
}
