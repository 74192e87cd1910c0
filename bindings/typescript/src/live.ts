/** Live queries. */

import type { Cache } from "./cache.js";
import type { Connection, Json, RowsMessage, Stream } from "./connection.js";
import type { Descriptions } from "./descriptions.js";
import { byKey, type Edit, withEdits } from "./edits.js";
import { PhotonError, UNREACHABLE } from "./error.js";
import { MAPPED, ORDERED_ROWS_MAX, PLACE, type Plan } from "./plan.js";
import { type Change, OrderedRows, type Rows, SingleRow, UnorderedRows } from "./rows.js";
import { inBackground, notify } from "./timers.js";
import { compare, type Document, fieldOf, isDocument } from "./values.js";
import { toJson, type Wire } from "./wire.js";

/** The state of a live query. It is replaced, never changed. */
export type LiveState<T> =
  /** There is no result yet. `error` says why the last attempt failed. */
  | { status: "loading"; data: undefined; error: PhotonError | undefined }
  /** The result follows the server. */
  | { status: "live"; data: T; error: undefined }
  /** The result is old: it comes from the cache, or the connection is lost. The SDK keeps trying. */
  | { status: "stale"; data: T; error: PhotonError | undefined }
  /** The server has refused the query. It is opened again by `retry`, a login or a logout. */
  | { status: "failed"; data: undefined; error: PhotonError };

/** A live query. It runs while it has subscribers, and equal queries share one feed. */
export interface Live<T> {
  readonly state: LiveState<T>;
  /** Calls the listener now and after every change. Returns a function that unsubscribes. */
  subscribe(listener: (state: LiveState<T>) => void): () => void;
  /** Opens a query that has failed, or is waiting for its next attempt. */
  retry(): void;
}

export const LOADING: LiveState<never> = { status: "loading", data: undefined, error: undefined };

/** The errors that another attempt would repeat. */
const FINAL = /^(Reql(?!Op)|SqlError|Unauthorized|Forbidden|BadRequest|TooLarge|Closed)/;
/** The limits that are reached only for a moment. */
const PASSING_LIMIT = /^Too many|Try again|at most \d+ open changefeeds/;
const RULES_CHANGED = "The rules have changed";
/** How long a confirmed write is shown while its change has not arrived. Rules may hide it forever. */
const CONFIRMED_MS = 3000;

/** Whether another attempt would fail in the same way. */
export const isFinal = (error: PhotonError): boolean => FINAL.test(error.kind) && !PASSING_LIMIT.test(error.message);

const unplacedRows = new WeakMap<object, unknown>();

/** A row as the query has asked for it. An unchanged one stays the same object. */
function withoutPlace(row: unknown): unknown {
  if (!isDocument(row) || !(PLACE in row)) return row;
  const { [PLACE]: _, ...rest }: Document = row;
  if (!unplacedRows.has(row)) unplacedRows.set(row, MAPPED in rest ? withoutPlace(rest[MAPPED]) : rest);
  return unplacedRows.get(row);
}

/** What the live queries of a client share. */
export interface LiveContext {
  connection: Connection;
  sqlConnection: Connection;
  cache: Cache | undefined;
  descriptions: Descriptions;
  /** Whether writes are shown early unless they say otherwise. */
  isOptimistic: boolean;
  /** The run options. */
  options: Record<string, Json>;
  /** Names the current user in the cache. */
  owner(): string;
  /** Calls `resume` of the waiting queries after a pause. */
  retryLater(failures: number): void;
}

/** The feed and the result that equal live queries share. */
export class Subscription {
  state: LiveState<unknown> = LOADING;
  readonly listeners = new Set<(state: LiveState<unknown>) => void>();
  readonly #context: LiveContext;
  readonly #key: string;
  readonly #plan: Plan;
  #stream: Stream | undefined;
  #token: string | undefined;
  /** The rows of the feed. They replace `#shown` only when they are complete. */
  #rows: Rows | undefined;
  #isComplete = false;
  #shown: unknown[] | undefined;
  #failures = 0;
  /** The optimistic writes in their order, each with whether the server has confirmed it. */
  readonly #edits = new Map<Edit, boolean>();
  #saving: "idle" | "running" | "outdated" = "idle";
  /** Changes when the result is discarded, so that a late answer of the cache is ignored. */
  #epoch = 0;

  constructor(context: LiveContext, key: string, plan: Plan) {
    this.#context = context;
    this.#key = key;
    this.#plan = plan;
  }

  /** Discards the result, and loads it for the current user. */
  start(): void {
    this.stop();
    const epoch = this.#epoch;
    void this.#context.cache?.load(this.#context.owner(), this.#key).then((rows) => {
      if (!rows || this.#shown || epoch !== this.#epoch) return;
      this.#shown = rows;
      this.#publish("stale", this.state.error);
    });
    this.#open();
    this.#set(LOADING);
  }

  /** Closes the feed, and discards the result. */
  stop(error?: PhotonError): void {
    this.#epoch++;
    this.#stream?.cancel();
    this.#stream = this.#token = this.#rows = this.#shown = undefined;
    this.#failures = 0;
    this.#edits.clear();
    if (error) this.#set({ status: "failed", data: undefined, error });
  }

  /** Opens the feed if it is waiting for another attempt. */
  resume(): void {
    if (!this.#stream && this.state.status !== "failed") this.#open();
  }

  /** Shows edits until they are settled. */
  show(edits: Edit[]): void {
    const own = edits.filter((edit) => edit.table === this.#plan.table);
    for (const edit of own) this.#edits.set(edit, false);
    if (own.length > 0) this.#refresh();
  }

  /** Undoes edits, or keeps them until the feed shows them, so that the old value does not flash up. */
  settle(edits: Edit[], isConfirmed: boolean): void {
    const own = edits.filter((edit) => this.#edits.has(edit));
    if (own.length === 0) return;
    for (const edit of own) {
      if (isConfirmed) this.#edits.set(edit, true);
      else this.#edits.delete(edit);
    }
    if (isConfirmed) inBackground(() => this.settle(own, false), CONFIRMED_MS);
    this.#refresh();
  }

  #open(): void {
    const { descriptions, isOptimistic } = this.#context;
    const { placed, table, feed } = this.#plan;
    if (table && isOptimistic) descriptions.load(table).catch(() => {});
    if (!placed) return this.#follow(feed);

    const waiting = (this.#stream = { more() {}, cancel() {} });
    descriptions.orderOf(placed.table, placed.index).then(
      (order) => this.#stream === waiting && this.#follow(placed.feed(order)),
      (error: PhotonError) => this.#stream === waiting && this.#fail(error),
    );
  }

  #follow(feed: Wire): void {
    const request = { query: toJson(feed), options: this.#context.options };
    let isNew = !this.#token;
    const connection = this.#plan.isSql ? this.#context.sqlConnection : this.#context.connection;
    this.#stream = connection.open(isNew ? request : { ...request, resume: this.#token, restart: true }, {
      rows: (message) => {
        if (message.kind === "sequence") this.#stream?.more();
        this.#receive(message, isNew || message.restarted === true);
        isNew = false;
      },
      error: (error) => this.#fail(error),
      // Only a feed that can never have a row ends, such as that of `getAll()` without keys.
      done: () => {},
    });
  }

  #receive(message: RowsMessage, isNew: boolean): void {
    const { isSingle, hasOffsets, isCapped } = this.#plan;
    if (isNew) {
      this.#rows = isSingle ? new SingleRow() : hasOffsets ? new OrderedRows() : new UnorderedRows(this.#plan.isSql);
      this.#isComplete = false;
    }
    const rows = this.#rows!;
    this.#token = message.resume;
    for (const change of message.rows as Change[]) {
      if (change.state) this.#isComplete = change.state === "ready";
      else if (change.error || !rows.apply(change)) {
        return this.#fail(new PhotonError({ kind: "ChangesSkipped", message: change.error ?? "A change does not fit the result." }));
      }
    }
    if (!this.#isComplete) return;
    this.#shown = rows.toArray();
    if (isCapped && this.#shown.length >= ORDERED_ROWS_MAX) {
      const message = `A live query in the order of an index has ${ORDERED_ROWS_MAX} rows or more. Add a limit.`;
      return this.#fail(new PhotonError({ kind: "ReqlResourceLimitError", message }));
    }
    this.#failures = 0;
    void this.#save();
    this.#publish("live");
  }

  #fail(error: PhotonError): void {
    this.#stream?.cancel();
    this.#stream = undefined;
    if (isFinal(error)) {
      void this.#context.cache?.clear(this.#context.owner(), this.#key);
      return this.stop(error);
    }
    if (error.kind !== UNREACHABLE) this.#token = undefined;
    const hasNewRules = error.message.startsWith(RULES_CHANGED) || error.kind === "TableChanged";
    if (hasNewRules) void this.#context.cache?.clear(this.#context.owner(), this.#key);
    // These are normal events. The result is replaced without a pause, and without being marked as old.
    const isRoutine = hasNewRules || error.kind === "ChangesSkipped";
    if (this.#failures++ === 0 && isRoutine) return this.#open();
    this.#context.retryLater(this.#failures - 1);
    this.#publish("stale", error);
  }

  /** Saves the result. While that takes, only the newest one waits. */
  async #save(): Promise<void> {
    const { cache } = this.#context;
    if (!cache || !this.#shown) return;
    if (this.#saving !== "idle") return void (this.#saving = "outdated");
    this.#saving = "running";
    await cache.save(this.#context.owner(), this.#key, this.#shown);
    const isOutdated = this.#saving !== "running";
    this.#saving = "idle";
    if (isOutdated) await this.#save();
  }

  #refresh(): void {
    if (this.#shown) this.#publish(this.state.status === "live" ? "live" : "stale", this.state.error);
  }

  #publish(status: "live" | "stale", error?: PhotonError): void {
    if (!this.#shown) return this.#set({ status: "loading", data: undefined, error });
    this.#dropShownEdits(this.#shown);
    const { order, start, end, hasOffsets, isSingle } = this.#plan;
    const isEdited = this.#edits.size > 0;
    let rows = isEdited ? withEdits(this.#shown, this.#edits.keys(), this.#plan) : this.#shown;
    const isSortable = (row: unknown): boolean => fieldOf(row, order[0]![0]) !== undefined;
    if (hasOffsets ? isEdited && rows.every(isSortable) : order.length > 0) {
      rows = rows.toSorted((left, right) => order.reduce((found, [field, direction]) => found || direction * compare(fieldOf(left, field), fieldOf(right, field)), 0));
    }
    if (this.#plan.placed) rows = rows.map(withoutPlace);
    this.#set({ status, data: isSingle ? (rows[0] ?? null) : rows.slice(start, end), error } as LiveState<unknown>);
  }

  /** Forgets the confirmed edits that the rows show, unless an earlier one of the same document remains. */
  #dropShownEdits(shown: unknown[]): void {
    if (this.#edits.size === 0) return;
    const rows = byKey(shown, this.#plan);
    const waiting = new Set<string>();
    for (const [edit, isConfirmed] of this.#edits) {
      if (isConfirmed && !waiting.has(edit.key) && edit.isShownBy(rows.get(edit.key))) this.#edits.delete(edit);
      else waiting.add(edit.key);
    }
  }

  #set(state: LiveState<unknown>): void {
    if (state === this.state) return;
    this.state = state;
    notify(this.listeners, state);
  }
}
