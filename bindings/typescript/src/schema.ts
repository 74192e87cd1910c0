/** The types of tables and of the client, which follow from an application's schema. */

import type { AccountAuth } from "./account.js";
import type { Sql } from "./sql.js";
import type { Functions, Methods } from "./terms.js";
import type { Argument, Base, Deep, Input, Narrowing, Ordering, Patch, Query, Resolved, SortKey, Value, WriteResult } from "./types.js";

/** A table in a schema. `photondb types` writes these. */
export interface TableSchema {
  row: any;
  /** The name of the primary key. */
  key: string;
  /** The type of the keys of each secondary index. */
  indexes: object;
  /** The fields that the server fills in, such as that of the rule `owner`. */
  filled?: string;
}

/** A schema has the names of tables as keys, with `db.` before those outside of the default database. */
export type SchemaOf<Schema> = { [Name in keyof Schema]: TableSchema };
/** Allows all tables, fields and indexes. */
export type AnySchema = Record<string, { row: any; key: string; indexes: Record<string, any> }>;

type Key<T extends TableSchema> = T["row"][T["key"]];
type Index<T extends TableSchema> = (keyof T["indexes"] & string) | T["key"];
type IndexKey<T extends TableSchema, I> = Deep<I extends keyof T["indexes"] ? T["indexes"][I] : Key<T>>;
type Optional<T extends TableSchema> = T["key"] | (T extends { filled: infer F extends string } ? F : never);
type Flat<T> = { [K in keyof T]: T[K] };

/** A document to insert. The primary key, and fields that the server fills in, may be missing. */
export type NewRow<T extends TableSchema> = string extends T["key"] ? any : Flat<Omit<T["row"], Optional<T>> & Partial<Pick<T["row"], Optional<T>>>>;

interface WriteOptions {
  durability?: "hard" | "soft";
  returnChanges?: boolean | "always";
  ignoreWriteHook?: boolean;
}

interface Bounds {
  leftBound?: "open" | "closed";
  rightBound?: "open" | "closed";
}

interface Writes<R> {
  /** Merges changes into the documents. */
  update(change: Patch<R> | Query<Partial<R>> | ((row: Value<R>) => Patch<R> | Query<unknown>), options?: WriteOptions & { nonAtomic?: boolean }): Value<WriteResult<R>>;
  /** Replaces the documents. Null deletes them. */
  replace(row: Deep<R> | null | ((row: Value<R>) => Deep<R> | Query<unknown> | null), options?: WriteOptions & { nonAtomic?: boolean }): Value<WriteResult<R>>;
  /** Deletes the documents. */
  delete(options?: WriteOptions): Value<WriteResult<R>>;
}

/** One document of a table, or null. */
export interface Single<R> extends Base<R | null>, Writes<R> {}

/** Documents of a table. */
export interface Selection<R> extends Base<R[]>, Narrowing<R[], Selection<R>>, Writes<R> {}

/** Documents that can still be read in the order of an index. */
export interface Range<T extends TableSchema> extends Base<T["row"][]>, Omit<Narrowing<T["row"][], Selection<T["row"]>>, "orderBy">, Writes<T["row"]> {
  /** Sorts by an index, by fields or by functions. */
  orderBy(...keys: [...SortKey<T["row"][]>[], { index: Index<T> | Ordering<Index<T>> }]): Range<T>;
  orderBy(...keys: [SortKey<T["row"][]>, ...SortKey<T["row"][]>[]]): Selection<T["row"]>;
  /** The documents between two keys. */
  between<I extends Index<T>>(lower: IndexKey<T, I>, upper: IndexKey<T, I>, options: Bounds & { index: I }): Range<T>;
  between(lower: Deep<Key<T>>, upper: Deep<Key<T>>, options?: Bounds): Range<T>;
}

export interface Table<T extends TableSchema> extends Range<T> {
  /** The configuration document, which `update` changes. */
  config(): Single<any>;
  /** The document with a primary key. */
  get(key: Deep<Key<T>>): Single<T["row"]>;
  /** The documents with any of the given keys. */
  getAll<I extends Index<T>>(...keys: [...NoInfer<IndexKey<T, I>>[], { index: I }]): Selection<T["row"]>;
  getAll(...keys: Deep<Key<T>>[]): Selection<T["row"]>;
  /** Inserts documents. */
  insert(rows: Deep<NewRow<T>> | Deep<NewRow<T>[]>, options?: WriteOptions & { conflict?: "error" | "replace" | "update" | "ignore" | ((key: Value<Key<T>>, old: Value<T["row"]>, row: Value<T["row"]>) => Input) }): Value<WriteResult<T["row"]>>;
}

type TableOptions = Parameters<Methods["table"]>[1];
type DatabaseMethod = "tableCreate" | "tableDrop" | "tableList" | "grant";
type TablesIn<Schema, Db extends string> = string extends keyof Schema ? string : keyof Schema extends infer Name ? (Name extends `${Db}.${infer Table}` ? Table : never) : never;

export interface Database<Schema extends SchemaOf<Schema>, Db extends string>
  extends Pick<Methods, DatabaseMethod | "wait" | "reconfigure" | "rebalance" | "info"> {
  /** The configuration document, which `update` changes. */
  config(): Single<any>;
  table<Name extends TablesIn<Schema, Db>>(name: Name, options?: TableOptions): Table<Schema[`${Db}.${Name}` & keyof Schema]>;
}

type Operator = "and" | "or" | "not" | "eq" | "ne" | "lt" | "le" | "gt" | "ge" | "add" | "sub" | "mul" | "div" | "do" | "map" | "union" | "distance";

/** Builds and runs queries. It is usually named `r`. */
export interface Client<Schema extends SchemaOf<Schema> = AnySchema>
  extends Omit<Functions, "db" | "asc" | "desc" | "branch">, Pick<Methods, DatabaseMethod>, Record<Operator, (...values: Input[]) => Value<any>> {
  readonly auth: AccountAuth;
  /** Builds statements of SQL. The server needs a build with SQL. */
  readonly sql: Sql;
  /** Ends all queries and the connection, so that a Node program can exit. The user stays logged in. */
  close(): void;
  /** A table of the default database. */
  table<Name extends Exclude<keyof Schema & string, `${string}.${string}`>>(name: Name, options?: TableOptions): Table<Schema[Name]>;
  db<Db extends string>(name: Db): Database<Schema, Db>;
  /** Converts a value to a query. */
  expr<T extends Input>(value: T): Value<Resolved<T> extends infer R ? (R extends string ? string : R extends number ? number : R) : never>;
  /** Ascending order in `orderBy`. */
  asc<const K extends string | ((row: Value<any>) => Input)>(key: K): Ordering<K>;
  /** Descending order in `orderBy`. */
  desc<const K extends string | ((row: Value<any>) => Input)>(key: K): Ordering<K>;
  /** The value after the first true condition, otherwise the last value. */
  branch<A extends Input, B extends Input>(test: Argument<unknown>, ifTrue: A, ifFalse: B): Value<Resolved<A> | Resolved<B>>;
  branch(...testsAndValues: [Input, Input, Input, Input, ...Input[]]): Value<any>;
}
