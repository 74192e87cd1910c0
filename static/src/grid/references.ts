/** Links along foreign keys, in both directions. */
import type { Document } from "../api/types";
import type { TableInfo } from "../lib/catalog.svelte";
import { href } from "../lib/route";
import { fieldOf } from "../lib/values";
import { longNumbersOf, shownValue, type ForeignKey } from "../table/declarations";
import type { TableName } from "../table/edits";
import { printState } from "./address";
import type { Condition } from "./conditions";
import { DEFAULT_LAYOUT } from "./layout";

/** A foreign key between two tables that the user can see. */
export interface Reference {
  from: TableInfo;
  key: ForeignKey;
  to: TableInfo;
}

export interface Link {
  label: string;
  href: string;
}

const isAt = ({ db, name }: TableInfo, { database, table }: TableName): boolean => db === database && name === table;

/** The table that a foreign key of a table in `database` names. */
export const targetOf = (key: ForeignKey, database: string): TableName => ({ database: key.db ?? database, table: key.table });

/** The foreign keys of a table. */
export function outgoing(place: TableName, tables: readonly TableInfo[]): Reference[] {
  const from = tables.find((table) => isAt(table, place));
  return (from?.foreign_keys ?? []).flatMap((key) => {
    const to = tables.find((table) => isAt(table, targetOf(key, place.database)));
    return from && to ? [{ from, key, to }] : [];
  });
}

/** The foreign keys that refer to a table. */
export function incoming(place: TableName, tables: readonly TableInfo[]): Reference[] {
  const to = tables.find((table) => isAt(table, place));
  if (!to) return [];
  return tables.flatMap((from) => (from.foreign_keys ?? []).filter((key) => isAt(to, targetOf(key, from.db))).map((key) => ({ from, key, to })));
}

/** The foreign key by which a column's value is looked up. That with the fewest columns changes the least. */
export function referenceOf(references: readonly Reference[], column: string): Reference | undefined {
  return references.filter(({ key }) => key.columns.includes(column)).sort((left, right) => left.key.columns.length - right.key.columns.length)[0];
}

/** The link from a document to the one that it refers to. There is none if a column of the key is null. */
export function linkFrom({ from, key, to }: Reference, document: Document): Link | undefined {
  return linkToMatches(`Go to ${nameOf(to, from)}`, to, key.references, document, key.columns);
}

/** The link from a document to those that refer to it. */
export function linkTo({ from, key, to }: Reference, document: Document): Link | undefined {
  return linkToMatches(`${nameOf(from, to)} (${key.columns.join(", ")})`, from, key.columns, document, key.references);
}

const nameOf = (table: TableInfo, seenFrom: TableInfo): string => (table.db === seenFrom.db ? table.name : `${table.db}.${table.name}`);

/** The link to the rows of a table whose `columns` have the values of the `fields` of a document. */
function linkToMatches(label: string, table: TableInfo, columns: string[], document: Document, fields: string[]): Link | undefined {
  const conditions = columns.map((column, at): Condition => {
    const value = fieldOf(document, fields[at] ?? "") ?? null;
    return { path: [column], operator: "eq", value: longNumbersOf(table, column) ? shownValue(table, column, value) : value };
  });
  if (conditions.some(({ value }) => value === null)) return undefined;
  return { label, href: href(["tables", table.db, table.name], printState({ filter: { conditions, text: "" }, sort: [], layout: DEFAULT_LAYOUT })) };
}
