import type { Json } from "./types";

/** A query as text. Values are inserted as JSON literals, which prevents injection, and queries unchanged. */
export class Query {
  constructor(readonly text: string) {}

  toString(): string {
    return this.text;
  }
}

/** ``reql`r.table(${name}).limit(${10})` `` */
export function reql(parts: TemplateStringsArray, ...values: (Json | Query)[]): Query {
  let text = parts[0] ?? "";
  values.forEach((value, index) => {
    text += (value instanceof Query ? value.text : JSON.stringify(value)) + (parts[index + 1] ?? "");
  });
  return new Query(text);
}

/** A table of a database. */
export function tableQuery(database: string, table: string): Query {
  return reql`r.db(${database}).table(${table})`;
}

/** The database with the system tables. */
export const SYSTEM_DATABASE = "rethinkdb";

/** The database with keys, accounts and providers. */
export const AUTH_DATABASE = "photondb_auth";

/** The database with the bytes of all files. */
export const FILES_DATABASE = "photondb_files";

/** The database with the tables of all trees. */
export const TREE_DATABASE = "tree";

/** Returns a system table. */
export function systemTable(name: string): Query {
  return tableQuery(SYSTEM_DATABASE, name);
}
