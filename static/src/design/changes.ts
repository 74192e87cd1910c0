/** Compares two designs of a table. */
import { isFileType } from "../column/column";
import { equalJson } from "../lib/values";
import type { Declarations } from "../table/declarations";
import { describeCheckLosses, describeIndexLoss, describeKeyLoss, indexesOn, type IndexDefinition } from "../table/dependents";
import { valueOfType } from "../text";
import { argumentsOf, settingsProblems } from "./files";
import { columnOf, namesOf, needsValue, type Column, type Design, type Foreign, type Unique } from "./model";
import { fullType, isValidSize, sizeExample } from "./types";

export type Language = "SQL" | "ReQL";

/** A column that both designs have. */
export interface Kept {
  old: Column;
  column: Column;
  isRenamed: boolean;
  isRetyped: boolean;
  /** Whether a column of files has other settings. No value changes. */
  hasNewLimits: boolean;
  hasNewDefault: boolean;
}

/** A key that has changed counts as dropped and added. */
export interface Changes {
  dropped: Column[];
  added: Column[];
  kept: Kept[];
  hasNewPrimary: boolean;
  uniques: { dropped: Unique[]; added: Unique[] };
  foreigns: { dropped: Foreign[]; added: Foreign[] };
}

export function changesOf(before: Design, after: Design): Changes {
  return {
    dropped: before.columns.filter(({ id }) => !columnOf(after, id)),
    added: after.columns.filter(({ id }) => !columnOf(before, id)),
    kept: after.columns.flatMap((column) => {
      const old = columnOf(before, column.id);
      return old ? [compare(old, column)] : [];
    }),
    hasNewPrimary: !equalJson(before.primary, after.primary),
    uniques: differingKeys(before.uniques, after.uniques),
    foreigns: differingKeys(before.foreigns, after.foreigns),
  };
}

function compare(old: Column, column: Column): Kept {
  const isRetyped = fullType(old) !== fullType(column);
  // The same text can be another value of another type.
  const hasNewValue = column.defaultKind === "value" && (isRetyped || old.defaultText !== column.defaultText);
  const hasNewLimits = isFileType(column.type) && !equalJson(argumentsOf(old.files), argumentsOf(column.files));
  return { old, column, isRenamed: old.name !== column.name, isRetyped, hasNewLimits, hasNewDefault: old.defaultKind !== column.defaultKind || hasNewValue };
}

function differingKeys<Key>(before: Key[], after: Key[]): { dropped: Key[]; added: Key[] } {
  const lacking = (keys: Key[], others: Key[]): Key[] => keys.filter((key) => !others.some((other) => JSON.stringify(other) === JSON.stringify(key)));
  return { dropped: lacking(before, after), added: lacking(after, before) };
}

/** Returns what must be put right before there is a statement. The server checks the rest. */
export function problemsOf(design: Design): string[] {
  const names = design.columns.map(({ name }) => name);
  const problems = [
    ...(names.includes("") ? ["Give each column a name."] : []),
    ...names.filter((name, at) => name !== "" && names.indexOf(name) < at).map((name) => `Two columns have the name “${name}”.`),
    ...design.columns.flatMap(columnProblems),
    ...design.columns.filter(({ id, type }) => isFileType(type) && design.primary.includes(id)).map(({ name }) => `“${name}” has files, so it cannot be in the primary key.`),
    ...(design.uniques.some(({ columns }) => columns.length === 0) ? ["Choose the columns of each unique key."] : []),
    ...design.foreigns.flatMap((key) => foreignProblems(design, key)),
  ];
  return [...new Set(problems)];
}

function columnProblems(column: Column): string[] {
  const { name, type, defaultKind, defaultText } = column;
  if (isFileType(type)) return settingsProblems(name, column.files);
  if (!isValidSize(column)) return [`Write the size of “${name}” like ${sizeExample(type)}, or leave it empty.`];
  try {
    if (defaultKind === "value") valueOfType(type, defaultText);
    return [];
  } catch (error) {
    return [`The default of “${name}” does not suit its type. ${(error as Error).message}`];
  }
}

function foreignProblems(design: Design, { columns, references, onDelete }: Foreign): string[] {
  if (references.length === 0) return ["Choose the table and the key that each foreign key refers to."];
  if (columns.includes("")) return ["Choose the columns of each foreign key."];
  const required = design.columns.find((column) => columns.includes(column.id) && needsValue(design, column));
  return onDelete === "set_null" && required ? [`SET NULL is impossible, because “${required.name}” must have a value.`] : [];
}

/** Returns what a change in SQL does that cannot be taken back, whatever the stored values are. ReQL's declarations rewrite nothing. */
export function lossesOf(before: Design, after: Design): string[] {
  const { dropped, hasNewPrimary } = changesOf(before, after);
  const key = after.primary.length > 0 ? `becomes ${namesOf(after, after.primary).join(", ")}` : "is replaced by a hidden one";
  return [
    ...dropped.map(({ name }) => `All values of “${name}” are deleted.`),
    ...(hasNewPrimary ? [`The primary key ${key}. The table is copied, and its changefeeds end.`] : []),
  ];
}

/** Returns the keys, checks and indexes that a change in SQL drops, also those that go with a column. */
export function droppedRulesOf(before: Design, after: Design, table: Declarations, indexes: readonly IndexDefinition[]): string[] {
  const { dropped, uniques, foreigns } = changesOf(before, after);

  // A key that is only changed is added again.
  const isGone = ({ id }: { id: string }): boolean => ![...after.uniques, ...after.foreigns].some((key) => key.id === id);
  const uniqueKeys = uniques.dropped.filter(isGone).flatMap(({ stored }) => stored ?? []);
  const foreignKeys = foreigns.dropped.filter(isGone).flatMap(({ stored }) => stored ?? []);
  const keyIndexes = [...uniqueKeys, ...foreignKeys].map(({ name }) => name).filter((name) => indexes.some(({ index }) => index === name));

  const sentences = [
    ...uniqueKeys.map((key) => describeKeyLoss("unique", key)),
    ...foreignKeys.map((key) => describeKeyLoss("foreign", key)),
    ...dropped.flatMap(({ name }) => describeCheckLosses(table, name)),
    ...[...dropped.flatMap(({ name }) => indexesOn(table, indexes, name)), ...keyIndexes].map(describeIndexLoss),
  ];
  return [...new Set(sentences)];
}

/** The new names of the columns that a change in SQL renames, and null for those that it drops. */
export function newNamesOf(before: Design, after: Design): Map<string, string | null> {
  const { dropped, kept } = changesOf(before, after);
  const renamed = kept.filter(({ isRenamed }) => isRenamed);
  return new Map([...dropped.map(({ name }) => [name, null] as const), ...renamed.map(({ old, column }) => [old.name, column.name] as const)]);
}
