/** The types of queries. Terms that are not listed here have the looser types of the generated `Methods`. */

import type { Auth } from "./auth.js";
import type { Live } from "./live.js";
import type { Pages } from "./pages.js";
import type { Methods } from "./terms.js";

/** The options of one run. Those of the wire protocol are written in camel case. */
export interface RunOptions {
  /** Stops the query. */
  signal?: AbortSignal;
  /** Whether live queries show this write before the server confirms it. */
  optimistic?: boolean;
  durability?: "hard" | "soft";
  /** `serializable` and `snapshot` make the query one transaction. */
  readMode?: "single" | "majority" | "outdated" | "serializable" | "snapshot";
  /** Refuses a query that may write. */
  readOnly?: boolean;
  arrayLimit?: number;
  /** Seconds after which the server stops the query. */
  queryTimeout?: number;
  /** Switches off these rewrites of the planner, or all. */
  withoutRewrites?: boolean | string[];
  maxBatchRows?: number;
  /** Runs the query as this user, under row rules. It needs a `service` key or a higher role. */
  auth?: { uid: string | null; [claim: string]: unknown };
}

/** A query with the result `T`. */
export interface Query<T> {
  /** Runs the query, and returns its whole result. */
  run(options?: RunOptions): Promise<T>;
  /** The term that is sent, as JSON. Equal queries have equal texts. */
  toString(): string;
  /** Whether the query may change something. */
  readonly isWrite: boolean;
  readonly client: { readonly auth: Auth };
}

/** The options of a live query. */
export interface LiveOptions {
  /** Combines the changes of so many seconds. */
  squash?: number | boolean;
  /** How many changes may wait at the server. After more, the result is loaded again. */
  changefeedQueueSize?: number;
}

/** A query whose result can be followed. */
export interface LiveQuery<T> extends Query<T> {
  /** Returns the result as a store that stays up to date. */
  live(options?: LiveOptions): Live<T>;
}

/** A query whose rows can be followed page by page. It must be in the order of an index. */
export interface PagedQuery<Item> extends Query<unknown> {
  /** Returns the first `size` rows as a store that stays up to date, and can load more. */
  pages(options: { size: number }): Pages<Item>;
}

/** A value, or a query that computes it. */
export type Argument<T> = T | Query<T>;
/** Anything that can be sent. */
export type Input = null | boolean | number | string | object | ((...values: Value<any>[]) => Input);

type Scalar = null | boolean | number | string | Date | Uint8Array;
type IsAny<T> = 0 extends 1 & T ? true : false;
/** A value of which any part may be a query. */
export type Deep<T> = IsAny<T> extends true ? Input : unknown extends T ? Input : Query<T> | DeepParts<T>;
type DeepParts<T> = T extends Scalar | undefined ? T : T extends readonly [unknown, ...unknown[]] ? { readonly [K in keyof T]: Deep<T[K]> } : T extends readonly (infer E)[] ? readonly Deep<E>[] : { [K in keyof T]: Deep<T[K]> };
/** Some fields of a document, at any depth. */
export type Patch<T> = IsAny<T> extends true ? Record<string, Input> : { [K in keyof T]?: T[K] extends Scalar | readonly unknown[] | undefined ? Deep<T[K]> : Deep<T[K]> | Patch<NonNullable<T[K]>> };
/** The result of a value that contains queries. */
export type Resolved<T> = T extends Query<infer R> ? R : T extends Scalar ? T : { -readonly [K in keyof T]: Resolved<T[K]> };

/** The type of the rows of a sequence, or of the value itself. */
export type Row<T> = IsAny<T> extends true ? any : T extends readonly (infer E)[] ? E : NonNullable<T>;
export type Field<T> = keyof Row<T> & string;
/** `R` for a document, and `R[]` for a sequence. */
type Like<T, R> = IsAny<T> extends true ? any : [T] extends [readonly unknown[]] ? R[] : R;
type Callback<T, R = Input> = (row: Value<Row<T>>) => R;
type NumberField<T> = { [K in Field<T>]: NonNullable<Row<T>[K]> extends number ? K : never }[Field<T>];
type Comparable<T> = Deep<T extends string ? string : T extends number ? number : T> | null;

export type Predicate<T> = Patch<Row<T>> | Callback<T, Argument<boolean> | Query<object | null>> | Argument<boolean>;

/** The result of `r.asc` and `r.desc`. */
export interface Ordering<Key> {
  readonly orderedBy: Key;
}
export type SortKey<T> = Field<T> | Callback<T> | Ordering<Field<T> | Callback<any>>;

export interface Change<T> {
  old_val?: T | null;
  new_val?: T | null;
  type?: "initial" | "uninitial" | "add" | "remove" | "change" | "state";
  state?: "initializing" | "ready";
  old_offset?: number | null;
  new_offset?: number | null;
  /** Says how many changes were skipped. */
  error?: string;
}

export interface WriteResult<T> {
  inserted: number;
  replaced: number;
  unchanged: number;
  deleted: number;
  skipped: number;
  /** How many of the skipped documents a trigger has skipped. Missing if there are none. */
  skipped_by_triggers?: number;
  errors: number;
  first_error?: string;
  generated_keys?: string[];
  changes?: { old_val: T | null; new_val: T | null }[];
}

/** The methods that keep the rows of a sequence as they are. */
export interface Narrowing<T, Result> {
  /** The rows that satisfy a predicate, or have the given fields. */
  filter(predicate: Predicate<T>, options?: { default?: Input }): Result;
  /** Sorts by fields or functions. */
  orderBy(...keys: [SortKey<T>, ...SortKey<T>[]]): Result;
  /** The first rows. */
  limit(count: Argument<number>): Result;
  /** The rows after the first ones. */
  skip(count: Argument<number>): Result;
}

interface TypedMethods<T> {
  getField<K extends Field<T>>(name: K): Value<Like<T, Row<T>[K]>>;
  pluck<K extends Field<T>>(...names: K[]): Value<Like<T, Pick<Row<T>, K>>>;
  pluck(...selectors: [...Input[], object]): Value<any>;
  without<K extends Field<T>>(...names: K[]): Value<Like<T, Omit<Row<T>, K>>>;
  without(...selectors: [...Input[], object]): Value<any>;
  merge<R extends object>(fields: Callback<T, R> | R): Value<Like<T, Omit<Row<T>, keyof Resolved<R>> & Resolved<R>>>;
  map<R extends Input>(callback: Callback<T, R>): Value<Resolved<R>[]>;
  map(...sequencesAndCallback: [Input, Input, ...Input[]]): Value<any[]>;
  concatMap<R extends Input>(callback: Callback<T, R>): Value<Row<Resolved<R>>[]>;
  do<R extends Input>(callback: (value: Value<T>) => R): Value<Resolved<R>>;
  do(...valuesAndCallback: [Input, Input, ...Input[]]): Value<any>;
  default<R extends Input>(value: R | ((error: Value<string | null>) => R)): Value<NonNullable<T> | Resolved<R>>;
  branch<A extends Input, B extends Input>(ifTrue: A, ifFalse: B): Value<Resolved<A> | Resolved<B>>;
  nth(position: Argument<number>): Value<Row<T>>;
  distinct(options?: { index?: string }): Value<T>;
  union<R>(...sequences: Argument<R[]>[]): Value<(Row<T> | R)[]>;
  union(...sequencesAndOptions: [...Input[], { interleave: Input }]): Value<any[]>;
  append(value: Deep<Row<T>>): Value<T>;
  setInsert(value: Deep<Row<T>>): Value<T>;
  contains(...values: (Deep<Row<T>> | Callback<T>)[]): Value<boolean>;
  count(predicate?: Deep<Row<T>> | Callback<T>): Value<number>;
  sum(field?: NumberField<T> | Callback<T>): Value<number>;
  avg(field?: NumberField<T> | Callback<T>): Value<number>;
  min(field?: Field<T> | Callback<T> | { index: string }): Value<Row<T>>;
  max(field?: Field<T> | Callback<T> | { index: string }): Value<Row<T>>;
  group<K extends Field<T>>(field: K): Groups<Row<T>[K], Row<T>[]>;
  group<R extends Input>(callback: Callback<T, R>): Groups<Resolved<R>, Row<T>[]>;
  group(...keys: (Field<T> | Callback<T> | { index?: string; multi?: boolean })[]): Groups<any, Row<T>[]>;
  eqJoin<R>(field: Field<T> | Callback<T>, table: Query<R[]>, options: { index?: string; ordered?: boolean; outer: boolean }): Value<{ left: Row<T>; right?: R }[]>;
  eqJoin<R>(field: Field<T> | Callback<T>, table: Query<R[]>, options?: { index?: string; ordered?: boolean }): Value<{ left: Row<T>; right: R }[]>;
  zip(): Value<(Row<T> extends { left: infer L; right: infer R } ? Omit<L, keyof R> & R : any)[]>;
  eq(...values: Comparable<T>[]): Value<boolean>;
  ne(...values: Comparable<T>[]): Value<boolean>;
  lt(...values: Comparable<T>[]): Value<boolean>;
  le(...values: Comparable<T>[]): Value<boolean>;
  gt(...values: Comparable<T>[]): Value<boolean>;
  ge(...values: Comparable<T>[]): Value<boolean>;
  add(...values: Deep<T extends Date | number ? number : T extends string ? string : T>[]): Value<T>;
  sub(...values: Argument<number>[]): Value<T>;
  sub(time: Argument<Date>): Value<number>;
  mul(...values: Argument<number>[]): Value<T>;
  changes(options?: Parameters<Methods["changes"]>[0]): Value<Change<Row<T>>[]>;
}

/** The methods of every query, without `Narrowing`. */
export interface Base<T> extends LiveQuery<T>, TypedMethods<T>, Omit<Methods, keyof TypedMethods<T> | keyof Narrowing<T, T> | TableMethod> {
  /** A field of a document, or of each row of a sequence. */
  <K extends Field<T>>(name: K): Value<Like<T, Row<T>[K]>>;
  /** An element of an array. */
  (position: number): Value<Row<T>>;
  (computed: Query<string | number>): Value<any>;
  /** Returns the rows of a sequence or a changefeed as they arrive. */
  rows(options?: RunOptions): AsyncGenerator<Row<T>, void>;
  /** Returns the first `size` rows as a store that stays up to date, and can load more. They must be in the order of an index. */
  pages(options: { size: number }): Pages<Row<T>>;
}

/** The methods that only databases, tables and selections have. */
export type TableMethod = "config" | "table" | "get" | "getAll" | "between" | "insert" | "update" | "replace" | "delete";

/** A query with the methods of ReQL. */
export interface Value<T> extends Base<T>, Narrowing<T, Value<T>> {}

/** The result of `group`. Methods apply to each group. */
export interface Groups<G, T> extends LiveQuery<{ group: G; reduction: T }[]> {
  count(predicate?: Deep<Row<T>> | Callback<T>): Groups<G, number>;
  sum(field?: NumberField<T> | Callback<T>): Groups<G, number>;
  avg(field?: NumberField<T> | Callback<T>): Groups<G, number>;
  min(field?: Field<T> | Callback<T>): Groups<G, Row<T>>;
  max(field?: Field<T> | Callback<T>): Groups<G, Row<T>>;
  map<R extends Input>(callback: Callback<T, R>): Groups<G, Resolved<R>[]>;
  reduce(callback: (left: Value<Row<T>>, right: Value<Row<T>>) => Input): Groups<G, Row<T>>;
  /** Turns the groups into an array, to which all methods apply. */
  ungroup(): Value<{ group: G; reduction: T }[]>;
}
