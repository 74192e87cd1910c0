import { refuseOptions } from "./error";
import { call, callAsync, type Handle } from "./native";
import { decode, encodeArguments, encodeJson } from "./values";

interface ServerOptions {
  /** An API key or an access token. */
  token?: string;
  /** A PEM file with the certificates to trust for `https`, instead of the system's. */
  ca?: string;
}

/** Makes a database a replica of some rows of a server. */
export interface TableSyncOptions extends ServerOptions {
  /** The HTTP URL of a server, or those of several servers of a cluster. */
  urls: string | readonly string[];
  /** Shapes as ReQL text. They replace those that this option had at the last `open`. */
  follow?: readonly string[];
  /** Whether the followed tables accept writes, also without a network. */
  writable?: boolean;
}

/** Makes a tree of a database a replica of some paths of a server. */
export interface TreeSyncOptions extends ServerOptions {
  /** The URL of the tree port, or several. `?ns=` names another namespace than `default`. */
  treeUrl: string | readonly string[];
  /** The default is the whole tree. */
  paths?: readonly string[];
}

export interface SyncStatus {
  /** `denied` means that the server refuses the token, or one of the shapes. */
  state: "offline" | "loading" | "live" | "denied";
  /** The number of local commits that the server has not answered. */
  pending: number;
  /** When the server last confirmed the rows. */
  syncedAt: Date | null;
  error: string | null;
}

/** A local commit that the server has not accepted. It has been undone. */
export interface RejectedWrite {
  id: string;
  kind: "Denied" | "Conflict" | "Invalid" | "OutcomeUnknown";
  message: string;
  writes: { db: string; table: string; key: unknown; old: unknown; new: unknown }[];
  /** Takes the place of the writes. */
  call?: { db: string; name: string; arguments: unknown };
}

/** Converts the option `sync` to the names of the addon, which checks it. */
export function nativeOptions(options: TableSyncOptions | TreeSyncOptions | undefined): unknown {
  if (typeof options !== "object" || options === null || !("treeUrl" in options)) return options;
  const { treeUrl, ...others } = options;
  return { ...others, tree_url: treeUrl };
}

/** The link of a replica to its server. */
export class Sync {
  readonly #handle: Handle;

  constructor(handle: Handle) {
    this.#handle = handle;
  }

  status(): SyncStatus {
    type Reply = Omit<SyncStatus, "syncedAt"> & { synced_at: Date | null };
    const { synced_at: syncedAt, ...others } = decode<Reply>(call(this.#handle, "sync_status", ""));
    return { ...others, syncedAt };
  }

  /**
   * Waits until the earlier writes of both sides have arrived, for 30 seconds by default. Otherwise it fails with
   * `Unreachable` or `Denied`. Writes that the server has rejected count as arrived.
   */
  async wait(options: { timeoutMs?: number } = {}): Promise<void> {
    const { timeoutMs = 30_000, ...unknown } = options;
    refuseOptions(unknown);
    await callAsync(this.#handle, "sync_wait", "", encodeJson(Math.min(timeoutMs, Number.MAX_SAFE_INTEGER) / 1000));
  }

  /** Adds a shape, which may be a function of the values, or a path of a tree. A shape stays after a restart. */
  follow(shape: string, ...values: unknown[]): void {
    call(this.#handle, "sync_follow", shape, encodeArguments(values));
  }

  /** Removes a shape or a path, and the data that no other one has. */
  unfollow(shape: string, ...values: unknown[]): void {
    call(this.#handle, "sync_unfollow", shape, encodeArguments(values));
  }

  /** The rejected writes, beginning with the oldest. They stay until they are dismissed. */
  rejected(): RejectedWrite[] {
    return decode(call(this.#handle, "sync_rejected", ""));
  }

  dismiss(id: string): void {
    call(this.#handle, "sync_dismiss", id);
  }

  /**
   * Makes the changes of a rejected write again on today's rows, and dismisses it. `rows` replaces the `new` of each of
   * its `writes`.
   */
  resend(id: string, rows?: readonly (object | null)[]): void {
    call(this.#handle, "sync_resend", id, encodeArguments([rows ?? null]));
  }

  /** Lets the call of a stored function wait in the outbox. It runs once, in order with the writes, and may be rejected like them. */
  call(name: string, values: object = {}): void {
    call(this.#handle, "sync_call", name, encodeArguments([values]));
  }

  /** Continues with another token of the same user. */
  setToken(token: string): void {
    call(this.#handle, "sync_token", token);
  }

  /** Stays offline until {@link resume}. */
  pause(): void {
    call(this.#handle, "sync_pause", "");
  }

  resume(): void {
    call(this.#handle, "sync_resume", "");
  }
}
