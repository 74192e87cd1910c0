/** The columns and keys of a table while they are edited. Keys name columns by ids, so that renaming keeps them. */
import { isJsonType } from "../column/column";
import { targetOf } from "../grid/references";
import { fieldOf } from "../lib/values";
import { defaultOf, notedOrder, primaryColumns, shownValue, type Declarations, type DeclaredColumn, type ForeignKey, type UniqueKey } from "../table/declarations";
import type { TableName } from "../table/edits";
import { draftOf, sqlTextOf } from "../text";
import { settingsOf, type FileSettings } from "./files";
import { splitType } from "./types";

/** `other` is a default that the form cannot express. It can be kept or replaced. */
export type DefaultKind = "none" | "value" | "identity" | "now" | "uuid" | "empty" | "other";

export interface Column {
  id: string;
  name: string;
  /** Without a size, such as `numeric` or `text[]`. Empty for a field that is not declared. */
  type: string;
  /** The length, or the precision and the scale. */
  size: string;
  /** Only `file` and `file[]` use them. */
  files: FileSettings;
  isRequired: boolean;
  defaultKind: DefaultKind;
  defaultText: string;
  stored?: DeclaredColumn;
}

export interface Unique {
  id: string;
  columns: string[];
  stored?: UniqueKey;
}

export interface Foreign {
  id: string;
  /** One for each of `references`; empty until it is chosen. */
  columns: string[];
  /** Null for the table itself. */
  target: TableName | null;
  /** The names of the target's columns, or the ids of the table's own. */
  references: string[];
  onDelete: string;
  stored?: ForeignKey;
}

export interface Design {
  columns: Column[];
  primary: string[];
  uniques: Unique[];
  foreigns: Foreign[];
}

export const ACTIONS = { restrict: "RESTRICT", cascade: "CASCADE", set_null: "SET NULL" } as const;

/** The columns that the server adds to user, shared and stream tables, and to their keys. */
const SERVER_COLUMNS = new Set(["_user", "_updated", "_deleted", "_row"]);

let lastId = 0;
export const newId = (): string => String(++lastId);

export const newColumn = (fields: Partial<Column> = {}): Column => ({ id: newId(), name: "", type: "text", size: "", files: settingsOf({}), isRequired: false, defaultKind: "none", defaultText: "", ...fields });

/** A table that does not exist yet. */
export const emptyDesign = (): Design => ({ columns: [], primary: [], uniques: [], foreigns: [] });

const ownColumns = (table: Declarations, names: readonly string[]): string[] => names.filter((name) => !table.table_type || !SERVER_COLUMNS.has(name));

/** The primary and the unique keys, to which foreign keys can refer. */
export function keysOf(table: Declarations): string[][] {
  const keys = [primaryColumns(table), ...(table.unique_keys ?? []).map(({ columns }) => columns)];
  return keys.map((key) => ownColumns(table, key)).filter((key) => key.length > 0);
}

/** Returns the design of a stored table. `fields` are those that its documents have, with or without a declaration. */
export function designOf(place: TableName, table: Declarations, fields: readonly string[]): Design {
  const { columns: declared = [], unique_keys = [], foreign_keys = [] } = table;
  const primary = primaryColumns(table);
  const isDeclared = (name: string): boolean => declared.some((column) => column.name === name);
  const keyed = [...unique_keys, ...foreign_keys].flatMap((key) => key.columns);
  const free = fields.filter((name) => name !== "" && name !== table.primary_key);
  const noted = notedOrder(table).filter((name) => fields.includes(name));
  const names = new Set([...noted, ...primary.filter((name) => !isDeclared(name)), ...declared.map(({ name }) => name), ...keyed, ...free]);
  const columns = ownColumns(table, [...names]).map((name) => {
    const stored = declared.find((column) => column.name === name);
    return newColumn(stored ? { name, ...storedType(table, stored), files: settingsOf(stored), isRequired: stored.nullable === false, ...storedDefault(table, stored), stored } : { name, type: "" });
  });
  const ids = (key: string[]): string[] => ownColumns(table, key).map((name) => columns.find((column) => column.name === name)?.id ?? "");
  const foreigns = foreign_keys.map((stored): Foreign => {
    const target = targetOf(stored, place.database);
    const isOwn = target.database === place.database && target.table === place.table;
    const references = isOwn ? ids(stored.references) : ownColumns(table, stored.references);
    return { id: newId(), columns: ids(stored.columns), target: isOwn ? null : target, references, onDelete: stored.on_delete, stored };
  });
  return { columns, primary: ids(primary), uniques: unique_keys.map((stored) => ({ id: newId(), columns: ids(stored.columns), stored })), foreigns };
}

/** An enum of SQL is declared as a text. */
function storedType({ sql }: Declarations, { name, type }: DeclaredColumn): Pick<Column, "type" | "size"> {
  const enumeration = fieldOf(sql?.columns ?? {}, name)?.enumeration;
  return enumeration ? { type: `enum ${enumeration.name}${type.endsWith("[]") ? "[]" : ""}`, size: "" } : splitType(type);
}

function storedDefault(table: Declarations, column: DeclaredColumn): Pick<Column, "defaultKind" | "defaultText"> {
  if (column.identity) return { defaultKind: "identity", defaultText: "" };
  if (column.type === "file[]" && column.default !== undefined) return { defaultKind: "empty", defaultText: "" };
  if (column.default !== undefined) {
    const text = isJsonType(column.type) ? sqlTextOf(column.type, column.default) : draftOf(shownValue(table, column.name, column.default)).text.replaceAll(/\n\s*/g, " ");
    // An input has one line.
    const isTypable = typeof column.default !== "string" || !/[\r\n]/.test(column.default);
    if (isTypable) return { defaultKind: "value", defaultText: text };
  }
  const other = defaultOf(table, column);
  return { defaultKind: other === null ? "none" : "other", defaultText: other ?? "" };
}

export const columnOf = ({ columns }: Design, id: string): Column | undefined => columns.find((column) => column.id === id);

export const namesOf = (design: Design, ids: readonly string[]): string[] => ids.map((id) => columnOf(design, id)?.name ?? "");

/** The names of the columns that a foreign key refers to. */
export const referencesOf = (design: Design, key: Foreign): string[] => (key.target ? key.references : namesOf(design, key.references));

/** Whether a column refuses null, by choice or because it is an identity or in the primary key. */
export const needsValue = (design: Design, column: Column): boolean => column.isRequired || column.defaultKind === "identity" || design.primary.includes(column.id);

/** Removes a column, and the keys that contain it. The primary key only loses this column. */
export function withoutColumn({ columns, primary, uniques, foreigns }: Design, id: string): Design {
  return {
    columns: columns.filter((column) => column.id !== id),
    primary: primary.filter((other) => other !== id),
    uniques: uniques.filter((key) => !key.columns.includes(id)),
    foreigns: foreigns.filter((key) => !key.columns.includes(id) && (key.target !== null || !key.references.includes(id))),
  };
}
