/** The tables of a database and their references, as the diagram shows them. */
import { targetOf } from "../grid/references";
import type { TableInfo } from "../lib/catalog.svelte";
import { plural } from "../lib/format";
import { isPlaceholder, primaryColumns } from "../table/declarations";
import type { TableName } from "../table/edits";

export interface Row {
  name: string;
  type: string;
  isPrimary: boolean;
  isUnique: boolean;
  isRequired: boolean;
  /** The cards that its foreign keys refer to. */
  targets: string[];
}

export interface Card {
  /** The table's name, with that of its database if it is in another one. */
  id: string;
  place: TableName;
  /** Says what it is, if it is not an ordinary table of this database. */
  tag: string | null;
  rows: Row[];
  /** A last line about what the rows leave out. */
  note: string | null;
}

/** A foreign key, from the row of its first column to that of the first referenced one. */
export interface Edge {
  from: string;
  fromRow: number;
  to: string;
  toRow: number;
  label: string;
}

export interface Graph {
  cards: Card[];
  edges: Edge[];
}

/** Maximum number of a card's columns that are in no key. */
const PLAIN_COLUMNS_MAX = 12;

/** Tables of other databases appear with the columns that are referred to. */
export function graphOf(database: string, tables: readonly TableInfo[], onlyKeys: boolean): Graph {
  const idOf = (place: TableName): string => (place.database === database ? place.table : `${place.database}.${place.table}`);
  const own = tables.filter((table) => table.db === database && !isPlaceholder(table));
  const cards = new Map(own.map((table) => [table.name, cardOf(table, idOf, onlyKeys)]));
  const edges = own.flatMap(({ name, foreign_keys = [] }) =>
    foreign_keys.map((key): Edge => {
      const place = targetOf(key, database);
      const to = idOf(place);
      const target = cards.get(to) ?? { id: to, place, tag: place.database === database ? "no access" : "other database", rows: [], note: null };
      cards.set(to, target);
      const missing = key.references.filter((column) => rowOf(target, column) < 0);
      target.rows.push(...missing.map((column) => ({ name: column, type: "", isPrimary: false, isUnique: false, isRequired: false, targets: [] })));
      const label = `${name} (${key.columns.join(", ")}) refers to ${to} (${key.references.join(", ")}), on delete ${key.on_delete.replace("_", " ")}`;
      return { from: name, fromRow: rowOf(cards.get(name), key.columns[0]), to, toRow: rowOf(target, key.references[0]), label };
    }),
  );
  return { cards: [...cards.values()], edges };
}

const rowOf = (card: Card | undefined, column: string | undefined): number => card?.rows.findIndex(({ name }) => name === column) ?? -1;

function cardOf(table: TableInfo, idOf: (place: TableName) => string, onlyKeys: boolean): Card {
  const { db, name, columns = [], unique_keys = [], foreign_keys = [] } = table;
  const isView = table.view !== undefined || table.sql?.view !== undefined;
  const primary = table.sql?.view ? [] : primaryColumns(table);
  const keyed = new Set([...primary, ...[...unique_keys, ...foreign_keys].flatMap((key) => key.columns)]);
  const declared = new Map(columns.map((column) => [column.name, column]));
  const all = [...new Set([...primary.filter((column) => !declared.has(column)), ...declared.keys(), ...keyed])];
  const omitted = new Set(all.filter((column) => !keyed.has(column)).slice(onlyKeys ? 0 : PLAIN_COLUMNS_MAX));
  const rows = all.filter((column) => !omitted.has(column)).map((column) => ({
    name: column,
    type: declared.get(column)?.type ?? "",
    isPrimary: primary.includes(column),
    isUnique: unique_keys.some((key) => key.columns.includes(column)),
    isRequired: declared.get(column)?.nullable === false,
    targets: [...new Set(foreign_keys.filter((key) => key.columns.includes(column)).map((key) => idOf(targetOf(key, db))))],
  }));
  const note = omitted.size > 0 ? plural(omitted.size, "more column") : columns.length === 0 ? "no declared columns" : null;
  return { id: name, place: { database: db, table: name }, tag: isView ? "view" : null, rows, note };
}
