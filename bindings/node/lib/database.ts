import { Socket } from "node:net";
import { fileURLToPath } from "node:url";

import type { Cursor } from "./cursor";
import { connect, type Driver } from "./driver";
import { PhotonError, refuseOptions } from "./error";
import { call, callAsync, type Handle, openCursor, type Reply, root } from "./native";
import { addOptions, type RunOptions } from "./run-options";
import { nativeOptions, Sync, type TableSyncOptions, type TreeSyncOptions } from "./sync";
import { Tree } from "./tree";
import { decode, encodeArguments, encodeJson } from "./values";

export type { RunOptions };

/** Options for a directory. If the process has opened it already, its cache stays as it is. */
export interface OpenOptions {
  /** Megabytes, or a size such as `"2GB"`. The default is 64. */
  cacheSize?: number | string;
  /** Encrypts a new directory with the keys in this file, and opens an encrypted one. */
  encryptionKeyFile?: string | URL;
  /** Seconds to wait for another process to close the directory. The default is 5. */
  lockTimeout?: number;
  /** Makes the database a replica. This is the only option of one in memory. */
  sync?: TableSyncOptions | TreeSyncOptions;
}

/** The arguments with which any driver connects to a port of `listen`. */
export interface Address {
  host: string;
  port: number;
  user: string;
  password: string;
}

function result<T>(reply: Reply): T {
  return typeof reply === "string" ? decode(reply) : (openCursor(reply) as T);
}

function openSocket(handle: Handle, operation: "connect" | "socket"): Socket {
  return new Socket({ fd: Number(call(handle, operation, "")), readable: true, writable: true });
}

/** Runs queries as one user. */
export class Session {
  readonly #handle: Handle;
  readonly #options: RunOptions;

  constructor(handle: Handle, options: RunOptions = {}) {
    this.#handle = handle;
    this.#options = options;
  }

  /**
   * Runs ReQL text. If that is a function, it receives the values. Returns a value, the array of a sequence, or the
   * {@link Cursor} of a changefeed.
   */
  async run<T = unknown>(query: string, ...values: unknown[]): Promise<T> {
    return result(await callAsync<Reply>(this.#handle, "run", query, encodeArguments(values)));
  }

  /** Like {@link run}, but blocks until the result is ready. */
  runSync<T = unknown>(query: string, ...values: unknown[]): T {
    return result(call<Reply>(this.#handle, "run", query, encodeArguments(values)));
  }

  /** Like {@link run}, but reads the rows in batches. */
  async cursor<T = unknown>(query: string, ...values: unknown[]): Promise<Cursor<T>> {
    return openCursor(await callAsync<Handle>(this.#handle, "cursor", query, encodeArguments(values)));
  }

  /** A session for text queries with further options. It opens no trees or connections. */
  withOptions(options: RunOptions): Session {
    const all = addOptions(this.#options, options);
    return new Session(call<Handle>(this.#handle, "options", "", encodeJson(all)), all);
  }

  /** The JSON tree of a namespace. An administrator creates it by this call. */
  tree(namespace = "default"): Tree {
    return new Tree(call<Handle>(this.#handle, "tree", namespace));
  }

  /** A connection of the official driver, which needs neither a port nor a password. */
  async connect<Connection>(driver: Driver<Connection>, options: { db?: string } = {}): Promise<Connection> {
    const { db, ...unknown } = options;
    refuseOptions(unknown);
    return connect(driver, db, () => openSocket(this.#handle, "connect"));
  }

  /** Opens a port on the loopback address until the database is closed. Its clients act as this session's user. */
  listen(port = 0): Address {
    return JSON.parse(call(this.#handle, "listen", "", encodeJson(port)));
  }
}

/** An open database, and the session of its user `admin`. */
export class Database extends Session {
  readonly #handle: Handle;

  constructor(handle: Handle) {
    super(handle);
    this.#handle = handle;
  }

  /** The link to its server, if it was opened with the option `sync`. */
  get sync(): Sync {
    return new Sync(this.#handle);
  }

  /** A session under the rules for a token or an API key, which is checked when it is used. Null is a visitor of trees. */
  as(token: string | null): Session {
    return new Session(call<Handle>(this.#handle, token === null ? "visitor" : "token", token === null ? "" : token));
  }

  /** A session for trees, under the rules for a token that must be signed with HS256 and this secret. */
  asSigned(token: string, secret: string): Session {
    return new Session(call<Handle>(this.#handle, "signed", token, encodeJson(secret)));
  }

  /** A session with the permissions of a user of the database. */
  asUser(name: string): Session {
    return new Session(call<Handle>(this.#handle, "user", name));
  }

  /** A socket on which a driver logs in as it would at a server, such as the option `connection` of rethinkdbdash. */
  socket(): Socket {
    const socket = openSocket(this.#handle, "socket");
    setImmediate(() => socket.emit("connect"));
    return socket;
  }

  /** An independent copy of a database in memory. They share the data that neither has changed. */
  clone(): Database {
    return new Database(call<Handle>(this.#handle, "clone", ""));
  }

  /** Ends the sessions, cursors and connections of this handle. The last handle of a directory releases it. */
  close(): void {
    call(this.#handle, "close", "");
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** Opens or creates the database in a directory. Without one, it is in memory. */
export function open(directory?: string | URL, options: OpenOptions = {}): Database {
  const { sync: replica, ...others } = options;
  const sync = nativeOptions(replica);
  if (directory === undefined || directory === ":memory:") {
    if (Object.keys(others).length > 0) {
      throw new PhotonError("Invalid", "A database in memory has no options besides `sync`.");
    }
    return new Database(call<Handle>(root, "memory", "", encodeJson({ sync })));
  }
  const { cacheSize, encryptionKeyFile, lockTimeout, ...unknown } = others;
  refuseOptions(unknown);
  const keyFile = encryptionKeyFile instanceof URL ? fileURLToPath(encryptionKeyFile) : encryptionKeyFile;
  const json = encodeJson({ cache_size: cacheSize, encryption_key_file: keyFile, lock_timeout: lockTimeout, sync });
  const path = typeof directory === "string" ? directory : fileURLToPath(directory);
  return new Database(call<Handle>(root, "open", path, json));
}
