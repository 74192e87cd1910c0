/** The value of a declared column while it is typed. */
import type { Json } from "../api/types";
import { textOf } from "../text";
import { holdsText, isTextType, type Column } from "./column";

/** A text, null, or undefined for a field that is left to the server. */
export type Entry = string | null | undefined;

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
/** Only the server can make such a value. */
const FILE_EXAMPLE = '{"id": "…", "name": "the whole answer of POST /api/files"}';

/** A text that the column accepts, if its type does not make that obvious. */
export function exampleOf({ scalar, isArray, choices, files }: Column): string | null {
  const example = files ? FILE_EXAMPLE : EXAMPLES[scalar];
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
