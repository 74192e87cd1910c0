/** What is typed for one field: an entry of a declared column, or a draft of any kind. */
import type { Json } from "../api/types";
import type { Column } from "../column/column";
import { choicesOf, editedAs, entryOf } from "../column/entry";
import type { FieldKind } from "../document/fields";
import { draftOf, parseDraft, parseEntry, type Draft } from "../text";

export type Input = { column: Column; entry: string | null } | { column?: never; draft: Draft };

/** Without a column, null and missing values begin as an empty input of the kind `usual`. */
export function inputOf(declared: Column | undefined, value: Json | undefined, usual?: FieldKind): Input {
  if (!declared) return { draft: draftOf(value, usual) };
  const column = editedAs(declared, value);
  return { column, entry: entryOf(column, value) ?? null };
}

/** Returns the value, or throws an error that says what is expected. */
export function parseInput(input: Input): Json {
  if (!input.column) return parseDraft(input.draft);
  if (input.entry !== null) return parseEntry(input.column, input.entry);
  if (!input.column.isNullable) throw new Error(`“${input.column.name}” needs a value.`);
  return null;
}

/** Returns the input for a field whose name is being typed. A draft keeps its text. */
export function forField(input: Input, column: Column | undefined, usual: FieldKind): Input {
  if (column && input.column?.name === column.name && input.column.isArray === column.isArray) return input;
  return column || input.column ? inputOf(column, null, usual) : { draft: { ...input.draft, kind: usual } };
}

/** Replaces the text with a first character. In a list, that chooses the first word that begins with it. */
export function beginningWith(input: Input, character: string): Input {
  const complete = (words: string[] | null): string | undefined => (words ? words.find((word) => word.toLowerCase().startsWith(character.toLowerCase())) : character);
  if (input.column) return { ...input, entry: complete(choicesOf(input.column)) ?? input.entry };
  return { draft: { ...input.draft, text: complete(input.draft.kind === "switch" ? ["true", "false"] : null) ?? input.draft.text } };
}
