import type { AnySchema, Client, SchemaOf } from "../schema.js";
import type { Query } from "../types.js";

export interface ReplicaOptions {
  /** Shapes: tables, perhaps with `get`, `getAll`, `between` and `filter`. They replace those of the last visit. */
  follow?: readonly Query<unknown>[];
  /** Whether the followed tables accept writes. */
  writable?: boolean;
}

/** Its queries run on the local rows. It follows the logins of its client: each user has their own rows and outbox. */
export interface Replica<Schema extends SchemaOf<Schema> = AnySchema> extends Pick<Client<Schema>, "table" | "db"> {
  readonly sync: Sync;
  /** Ends its live queries and its connection. The stored data stays. */
  close(): void;
}

export interface SyncStatus {
  /** `denied` means that the server refuses the login, or one of the shapes. */
  state: "offline" | "loading" | "live" | "denied";
  /** The number of writes that the server has not answered. */
  pending: number;
  /** When the server last confirmed the rows. */
  syncedAt: Date | null;
  error: string | null;
}

/** A local write, with each of its rows before and after. */
export interface PendingWrite {
  id: string;
  writes: { db: string; table: string; key: unknown; old: unknown; new: unknown }[];
}

/** A local write that the server has not accepted. It has been undone. */
export interface RejectedWrite extends PendingWrite {
  kind: "Denied" | "Conflict" | "Invalid" | "OutcomeUnknown";
  message: string;
}

/** What an application shows about its replica. It is replaced, never changed. */
export interface SyncState extends SyncStatus {
  outbox: PendingWrite[];
  rejected: RejectedWrite[];
}

/** The link of a replica to its server. All tabs share it. */
export interface Sync {
  status(): Promise<SyncStatus>;
  /**
   * Waits until the earlier writes of both sides have arrived, for 30 seconds by default. Otherwise it fails with
   * `Unreachable` or `Denied`. Writes that the server has rejected count as arrived.
   */
  wait(options?: { timeoutMs?: number }): Promise<void>;
  /** Adds a shape, which stays after a reload. */
  follow(shape: Query<unknown>): Promise<void>;
  /** Removes a shape, and the rows that no other one has. */
  unfollow(shape: Query<unknown>): Promise<void>;
  /** The rejected writes, beginning with the oldest. They stay until they are dismissed. */
  rejected(): Promise<RejectedWrite[]>;
  dismiss(id: string): Promise<void>;
  /** Makes the changes of a rejected write again on today's rows, and dismisses it. `rows` replaces the `new` of each of its `writes`. */
  resend(id: string, rows?: readonly (object | null)[]): Promise<void>;
  /** Uses a token of the same user in place of the client's login, which otherwise renews itself. */
  setToken(token: string): Promise<void>;
  /** Stays offline until `resume`, or until all tabs are closed. */
  pause(): Promise<void>;
  resume(): Promise<void>;
  /** Discards the rows and the pending and rejected writes of the user, or after a logout those of all users. */
  clear(): Promise<void>;
  /** The state now. It is undefined until the stored data has been read. */
  readonly current: SyncState | undefined;
  /** Calls the listener whenever `current` changes. Returns a function that unsubscribes. */
  subscribe(listener: (state: SyncState | undefined) => void): () => void;
}
