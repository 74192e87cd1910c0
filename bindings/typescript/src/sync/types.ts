import type { Auth } from "../auth.js";
import type { FileOptions, StoredFile } from "../files.js";
import type { AnySchema, ArgumentList, ArgumentsOf, FunctionNames, SchemaOf, Tables } from "../schema.js";
import type { Query } from "../types.js";

export interface ReplicaOptions {
  /** Shapes: tables, perhaps with `get`, `getAll`, `between` and `filter`. They replace those of the last visit. */
  follow?: readonly Query<unknown>[];
  /** Whether the followed tables accept writes. */
  writable?: boolean;
}

type Late<T> = T extends { late: infer F extends string } ? F : never;
type LocalRow<R, F extends string> = Omit<R, F> & Partial<Pick<R, F & keyof R>>;
/** A new row lacks the fields that only the server can compute, until that has stored it. */
type LocalSchema<Schema> = { [Name in keyof Schema]: [Late<Schema[Name]>] extends [never] ? Schema[Name] : { [Part in keyof Schema[Name]]: Part extends "row" ? LocalRow<Schema[Name][Part], Late<Schema[Name]>> : Schema[Name][Part] } };

/** Its queries run on the local rows. It follows the logins of its client: each user has their own rows and outbox. */
export interface Replica<Schema extends SchemaOf<Schema> = AnySchema> extends Tables<LocalSchema<Schema>> {
  /** Puts a call of a stored function into the outbox. Its changes appear when the server has run it. */
  call<Name extends FunctionNames<Schema>>(name: Name, ...values: ArgumentList<ArgumentsOf<Schema, Name>>): Promise<void>;
  readonly sync: Sync;
  readonly files: ReplicaFiles;
  /** The logins of its client. */
  readonly auth: Auth;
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

/** How a write has used the old value of a field: it has added to a number, changed a set, or only read it. */
export interface FieldUse {
  path: string[];
  kind: "counter" | "set" | "read";
}

/** A local write, with each of its rows before and after. */
export interface PendingWrite {
  id: string;
  writes: { db: string; table: string; key: unknown; old: unknown; new: unknown; uses?: FieldUse[]; estimates?: Record<string, unknown> }[];
  /** What `call` has put into the outbox. Then `writes` is empty. */
  call?: { db: string; name: string; arguments: unknown };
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
  /** Makes the changes of a rejected write again on today's rows, or repeats its call, and dismisses it. `rows` replaces the `new` of each of its `writes`. */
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

export interface ReplicaFiles {
  /** Keeps a file on the device, and returns a value for a row. The replica uploads the file before it sends that write. */
  add(content: Blob, options?: { name?: string }): Promise<StoredFile>;
  /** Like the client's `files.url`. A file that is still on the device has a `blob:` URL, without thumbnails. */
  url(file: Pick<StoredFile, "id">, options?: FileOptions): Promise<string>;
}
