import { messageOf, run } from "../api/client";
import { isUnknown } from "../api/outcome";
import { Query } from "../api/reql";
import { UNREACHABLE, type PhotonError, type RowsMessage, type Stream } from "../api/sdk";
import { socket } from "../api/socket";
import type { Document, ErrorBody, Json, QueryOptions } from "../api/types";
import { parseAuth } from "../auth/inputs";
import { aggregateFeedOf, LiveAggregate } from "../chart/live";
import { groupsOf } from "../lib/groups";
import { isDocument } from "../lib/values";

/** `waiting` means that the connection of a changefeed was lost and is being restored. */
export type RunStatus = "idle" | "running" | "live" | "waiting" | "done" | "failed" | "aborted";

/** Maximum number of rows that are kept. An export fetches all of them. */
export const ROWS_MAX = 100_000;
/** Maximum number of messages of a changefeed that are kept. */
export const FEED_ROWS_MAX = 1_000;
/** How long to wait before resuming a changefeed after a lost connection. */
const RETRY_MS = 1_000;

const now_s = (): number => Date.now() / 1000;

/** A running query and its result. */
export class QueryRun {
  status = $state<RunStatus>("idle");
  kind = $state<RowsMessage["kind"]>("sequence");
  /** For a changefeed, the newest row is first. */
  rows = $state.raw<Json[]>([]);
  /** Whether the result was grouped: each row is a group with its reduction. */
  grouped = $state(false);
  /** Number of received rows or messages, including those that are no longer in `rows`. */
  received = $state(0);
  more = $state(false);
  time_ms = $state<number | null>(null);
  profile = $state.raw<Json[] | null>(null);
  /** Whether there were more rows when the profile was made. */
  isProfilePartial = $state(false);
  /** The user as whom the query runs, if it is another one. */
  auth = $state.raw<Document | null>(null);
  error = $state.raw<ErrorBody | null>(null);
  /** Messages that arrived while a changefeed was paused. */
  held = $state.raw<Json[] | null>(null);
  /** Whether a changefeed could not be resumed exactly, so that changes may be missing. */
  gap = $state(false);
  /** Whether a sequence was stopped before its end. */
  interrupted = $state(false);
  /** Whether the query has been sent, and no result has come. */
  lacksResult = $state(false);
  /** Whether the error does not tell how the query has ended on the server. */
  isLost = $state(false);
  /** The text of the query. */
  text = $state("");
  /** The default database of the query. */
  database = $state("");
  /** The result of a changefeed on an aggregate. It includes the messages that are no longer in `rows`. */
  aggregate = $state.raw<LiveAggregate | null>(null);
  #options: QueryOptions = {};
  #stream: Stream | null = null;
  #fetching = false;
  /** The token for resuming a changefeed after a lost connection. */
  #resume: string | undefined;
  #retry: ReturnType<typeof setTimeout> | undefined;
  /** Receives each batch during an export, and an empty one at the end. */
  #tap: ((rows: readonly Json[]) => void) | null = null;

  readonly active = $derived(this.status === "running" || this.status === "live" || this.status === "waiting");
  /** A write reports the documents that it has refused in its result. */
  readonly refused = $derived.by(() => {
    const [summary] = this.rows;
    if (this.kind !== "atom" || !isDocument(summary) || !("first_error" in summary && "inserted" in summary)) return null;
    return { count: Number(summary["errors"] ?? 1), reason: String(summary["first_error"]) };
  });

  /** `as` is a uid or an `auth` as JSON, to run the query as another user. */
  start(text: string, options: QueryOptions, onEnd: (run: QueryRun) => void, as = ""): void {
    this.abort();
    this.status = "running";
    this.text = text;
    this.database = String(options["db"] ?? "");
    const feed = aggregateFeedOf(text);
    this.aggregate = feed && new LiveAggregate(feed);
    this.rows = [];
    this.grouped = false;
    this.received = 0;
    this.more = false;
    this.time_ms = null;
    this.profile = null;
    this.error = null;
    this.held = null;
    this.gap = false;
    this.interrupted = false;
    this.lacksResult = false;
    this.isLost = false;
    this.#fetching = true;
    this.#resume = undefined;
    try {
      this.auth = parseAuth(as);
    } catch (error) {
      this.refuse(text, { kind: "Run as", message: messageOf(error) });
      return;
    }
    // The decisions of the rules are a part of the profile.
    this.#options = this.auth ? { ...options, auth: this.auth, profile: true } : options;
    this.lacksResult = true;
    this.#open(text, this.#options, onEnd);
  }

  /** Shows why a query was not started. */
  refuse(text: string, error: ErrorBody): void {
    this.text = text;
    this.error = error;
    this.status = "failed";
  }

  #open(text: string, options: QueryOptions, onEnd: (run: QueryRun) => void): void {
    const handlers = {
      rows: (message: RowsMessage) => {
        const first = this.status === "running";
        this.#take(message);
        if (first) onEnd(this);
      },
      error: (failure: PhotonError) => {
        const error = failure.body;
        this.aggregate?.stop(now_s());
        if (error.kind === UNREACHABLE && this.#resume !== undefined) {
          this.status = "waiting";
          this.#retry = setTimeout(() => this.#open(text, options, onEnd), RETRY_MS);
          return;
        }
        this.error = error;
        this.lacksResult &&= failure.sent !== false;
        this.isLost = this.lacksResult && (error.kind === UNREACHABLE || isUnknown(failure));
        const first = this.status === "running";
        this.status = "failed";
        this.more = false;
        this.#stream = null;
        this.#tap?.([]);
        if (first) onEnd(this);
      },
      done: () => {
        this.aggregate?.stop(now_s());
        this.more = false;
        this.status = this.status === "failed" ? "failed" : "done";
        this.#stream = null;
        this.#tap?.([]);
      },
    };
    // A feed that the server does not have any more starts again, and says so.
    const resumed = this.#resume === undefined ? {} : { resume: this.#resume, restart: true };
    this.#stream = socket.open({ query: text, options, ...resumed }, handlers);
  }

  /** Fetches the next rows up to the maximum that is kept. */
  fetchMore(): void {
    if (this.rows.length < ROWS_MAX) this.#fetchNext();
  }

  #fetchNext(): void {
    if (this.#fetching || !this.more || this.kind !== "sequence") return;
    this.#fetching = true;
    this.#stream?.more();
  }

  /** Returns all rows of the result, including those that have not been fetched yet. */
  async *everything(): AsyncGenerator<readonly Json[]> {
    if (this.kind === "sequence" && this.received > this.rows.length) {
      throw new Error("This page no longer has all rows. Run the query again to export them.");
    }
    const batches: (readonly Json[])[] = [this.rows];
    let wake = (): void => {};
    let isStopped = this.interrupted;
    this.#tap = (rows) => {
      isStopped ||= this.interrupted;
      batches.push(rows);
      wake();
    };
    try {
      while (batches.length > 0 || (this.more && !isStopped)) {
        const batch = batches.shift();
        if (batch) {
          yield batch;
          continue;
        }
        const arrival = new Promise<void>((resolve) => (wake = resolve));
        this.#fetchNext();
        await arrival;
      }
      if (this.error) throw new Error(this.error.message);
      if (isStopped) throw new Error("The query was stopped before all rows were exported.");
    } finally {
      this.#tap = null;
    }
  }

  /** Counts all rows of the result with a second query. Returns null if that fails, or if it could have effects. */
  async countAll(signal: AbortSignal): Promise<number | null> {
    if (/\bhttp\b/.test(this.text)) return null;
    const options = { ...this.#options, profile: false };
    const query = new Query(`${this.text.replace(/;\s*$/, "")}\n.count()`);
    try {
      const plan = await run<{ writes?: boolean }>(query, { ...options, explain: true }, signal);
      return plan.writes === false ? await run<number>(query, options, signal) : null;
    } catch {
      return null;
    }
  }

  abort(): void {
    clearTimeout(this.#retry);
    this.aggregate?.stop(now_s());
    this.#stream?.cancel();
    this.#stream = null;
    if (this.active) this.status = "aborted";
    this.interrupted ||= this.more;
    this.more = false;
    this.#tap?.([]);
  }

  pause(): void {
    this.held = [];
    this.aggregate?.pause(now_s());
  }

  resume(): void {
    const held = this.held ?? [];
    this.held = null;
    this.aggregate?.resume();
    this.rows = [...held, ...this.rows].slice(0, FEED_ROWS_MAX);
  }

  #take(message: RowsMessage): void {
    this.#fetching = false;
    this.lacksResult = false;
    this.#resume = message.resume ?? this.#resume;
    this.gap ||= message.restarted === true;
    this.kind = message.kind;
    this.time_ms ??= message.time_ms ?? null;
    if (message.profile) this.isProfilePartial = message.more;
    this.profile ??= message.profile ?? null;
    if (message.restarted) this.aggregate?.restart();
    this.aggregate?.take(message.rows, now_s());
    if (message.kind === "feed") {
      this.#takeChanges(message.rows);
      return;
    }
    this.status = "done";
    this.more = message.more;
    const single = message.kind === "atom" ? message.rows[0] : undefined;
    const groups = groupsOf(single);
    this.grouped = groups !== null;
    // Show the elements of an array as rows.
    const rows = groups ?? (Array.isArray(single) ? single : message.rows);
    if (this.rows.length < ROWS_MAX) this.rows = this.rows.length === 0 ? rows : [...this.rows, ...rows];
    this.received += rows.length;
    this.#tap?.(rows);
  }

  #takeChanges(rows: Json[]): void {
    this.status = "live";
    this.received += rows.length;
    const newest = rows.toReversed();
    if (this.held) this.held = [...newest, ...this.held].slice(0, FEED_ROWS_MAX);
    else this.rows = [...newest, ...this.rows].slice(0, FEED_ROWS_MAX);
    this.#stream?.more();
  }
}
