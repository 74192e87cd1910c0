/** The types of tables and of the client, which follow from an application's schema. */

import type { AccountAuth } from "./account.js";
import type { Files } from "./files.js";
import type { Presence } from "./presence.js";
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
  /** The fields that the server computes from the others. They cannot be written. */
  generated?: string;
  /** The fields that a replica cannot know before the server has stored its row. */
  late?: string;
}

/** A stored function in a schema. */
export interface FunctionSchema {
  arguments: object;
  result: any;
  /** Whether it is neither `STABLE` nor `IMMUTABLE`. */
  writes: boolean;
}

/** A schema has the names of tables as keys, with `db.` before those outside of the default database. Those of functions end with `()`. */
export type SchemaOf<Schema> = { [Name in keyof Schema]: Name extends `${string}()` ? FunctionSchema : TableSchema };
/** Allows all tables, fields and indexes. */
export type AnySchema = Record<string, { row: any; key: string; indexes: Record<string, any> }>;

type Key<T extends TableSchema> = T["row"][T["key"]];
type Index<T extends TableSchema> = (keyof T["indexes"] & string) | T["key"];
type IndexKey<T extends TableSchema, I> = Deep<I extends keyof T["indexes"] ? T["indexes"][I] : Key<T>>;
type Optional<T extends TableSchema> = T["key"] | (T extends { filled: infer F extends string } ? F : never);
type Generated<T> = T extends { generated: infer F extends string } ? F : never;
type Without<R, F extends string> = [F] extends [never] ? R : Omit<R, F> & { [Name in F]?: never };
type Flat<T> = { [K in keyof T]: T[K] };

/** A document to insert. The primary key, and fields that the server fills in, may be missing. */
export type NewRow<T extends TableSchema> = string extends T["key"] ? any : Flat<Without<Omit<T["row"], Optional<T>> & Partial<Pick<T["row"], Optional<T>>>, Generated<T>>>;

interface WriteOptions {
  durability?: "hard" | "soft";
  returnChanges?: boolean | "always";
  ignoreWriteHook?: boolean;
}

interface Bounds {
  leftBound?: "open" | "closed";
  rightBound?: "open" | "closed";
}

/** `F` names the generated fields. */
interface Writes<R, F extends string> {
  /** Merges changes into the documents. */
  update(change: Patch<Without<R, F>> | Query<Partial<R>> | ((row: Value<R>) => Patch<Without<R, F>> | Query<unknown>), options?: WriteOptions & { nonAtomic?: boolean }): Value<WriteResult<R>>;
  /** Replaces the documents. Null deletes them. */
  replace(row: Deep<R> | Deep<Without<R, F>> | null | ((row: Value<R>) => Deep<R> | Deep<Without<R, F>> | Query<unknown> | null), options?: WriteOptions & { nonAtomic?: boolean }): Value<WriteResult<R>>;
  /** Deletes the documents. */
  delete(options?: WriteOptions): Value<WriteResult<R>>;
}

/** One document of a table, or null. */
export interface Single<R, F extends string = never> extends Base<R | null>, Writes<R, F> {}

/** Documents of a table. */
export interface Selection<R, F extends string = never> extends Base<R[]>, Narrowing<R[], Selection<R, F>>, Writes<R, F> {}

/** Documents that can still be read in the order of an index. */
export interface Range<T extends TableSchema> extends Base<T["row"][]>, Omit<Narrowing<T["row"][], Selection<T["row"], Generated<T>>>, "orderBy">, Writes<T["row"], Generated<T>> {
  /** Sorts by an index, by fields or by functions. */
  orderBy(...keys: [...SortKey<T["row"][]>[], { index: Index<T> | Ordering<Index<T>> }]): Range<T>;
  orderBy(...keys: [SortKey<T["row"][]>, ...SortKey<T["row"][]>[]]): Selection<T["row"], Generated<T>>;
  /** The documents between two keys. */
  between<I extends Index<T>>(lower: IndexKey<T, I>, upper: IndexKey<T, I>, options: Bounds & { index: I }): Range<T>;
  between(lower: Deep<Key<T>>, upper: Deep<Key<T>>, options?: Bounds): Range<T>;
}

export interface Table<T extends TableSchema> extends Range<T> {
  /** The configuration document, which `update` changes. */
  config(): Single<any>;
  /** The document with a primary key. */
  get(key: Deep<Key<T>>): Single<T["row"], Generated<T>>;
  /** The documents with any of the given keys. */
  getAll<I extends Index<T>>(...keys: [...NoInfer<IndexKey<T, I>>[], { index: I }]): Selection<T["row"], Generated<T>>;
  getAll(...keys: Deep<Key<T>>[]): Selection<T["row"], Generated<T>>;
  /** Inserts documents. */
  insert(rows: Deep<NewRow<T>> | Deep<NewRow<T>[]>, options?: WriteOptions & { conflict?: "error" | "replace" | "update" | "ignore" | ((key: Value<Key<T>>, old: Value<T["row"]>, row: Value<T["row"]>) => Input) }): Value<WriteResult<T["row"]>>;
  /** Keeps a row in the table while this client is connected. */
  present(row: Omit<NewRow<T>, "_connection">): Presence<T["row"]>;
}

type TableOptions = Parameters<Methods["table"]>[1];
type DatabaseMethod = "tableCreate" | "tableDrop" | "tableList" | "grant";
type TableNames<Schema> = Exclude<keyof Schema & string, `${string}()`>;
type TableNamed<Schema, Name extends keyof Schema> = Schema[Name] extends infer T extends TableSchema ? Table<T> : never;
type TablesIn<Schema, Db extends string> = string extends keyof Schema ? string : TableNames<Schema> extends infer Name ? (Name extends `${Db}.${infer Table}` ? Table : never) : never;

export interface Database<Schema, Db extends string>
  extends Pick<Methods, DatabaseMethod | "wait" | "reconfigure" | "rebalance" | "info"> {
  /** The configuration document, which `update` changes. */
  config(): Single<any>;
  table<Name extends TablesIn<Schema, Db>>(name: Name, options?: TableOptions): TableNamed<Schema, `${Db}.${Name}` & keyof Schema>;
}

/** The names of the functions whose `writes` is one of these. */
export type FunctionNames<Schema, Writes = boolean> = string extends keyof Schema
  ? string
  : { [Key in keyof Schema]: Key extends `${infer Name}()` ? (Extract<Schema[Key], { writes: Writes }> extends never ? never : Name) : never }[keyof Schema] & string;
type FunctionNamed<Schema, Name extends string> = string extends keyof Schema ? { arguments: any; result: any; writes: boolean } : Extract<Schema[`${Name}()` & keyof Schema], FunctionSchema>;
/** The arguments of a function. */
export type ArgumentsOf<Schema, Name extends string> = FunctionNamed<Schema, Name>["arguments"];
/** The parameter for arguments of the type `A`, which is optional if all of them are. */
export type ArgumentList<A, Given = A> = {} extends A ? [values?: Given] : [values: Given];
type Calls<Schema, Writes> = <Name extends FunctionNames<Schema, Writes>>(name: Name, ...values: ArgumentList<ArgumentsOf<Schema, Name>, Deep<ArgumentsOf<Schema, Name>>>) => Value<FunctionNamed<Schema, Name>["result"]>;

type Operator = "and" | "or" | "not" | "eq" | "ne" | "lt" | "le" | "gt" | "ge" | "add" | "sub" | "mul" | "div" | "do" | "map" | "union" | "distance";

/** Where the queries of tables begin. */
export interface Tables<Schema> {
  /** A table of the default database. */
  table<Name extends Exclude<TableNames<Schema>, `${string}.${string}`>>(name: Name, options?: TableOptions): TableNamed<Schema, Name>;
  db<Db extends string>(name: Db): Database<Schema, Db>;
}

/** Builds and runs queries. It is usually named `r`. */
export interface Client<Schema extends SchemaOf<Schema> = AnySchema>
  extends Tables<Schema>, Omit<Functions, "db" | "asc" | "desc" | "branch" | "call" | "ask">, Pick<Methods, DatabaseMethod>, Record<Operator, (...values: Input[]) => Value<any>> {
  readonly auth: AccountAuth;
  /** Builds statements of SQL. The server needs a build with SQL. */
  readonly sql: Sql;
  /** Uploads and downloads the files in columns. */
  readonly files: Files;
  /** Ends all queries and the connection, so that a Node program can exit. The user stays logged in. */
  close(): void;
  /** Calls a stored function, which may write. The query is one transaction. */
  readonly call: Calls<Schema, boolean>;
  /** Calls a stored function that is `STABLE` or `IMMUTABLE`. */
  readonly ask: Calls<Schema, false>;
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
