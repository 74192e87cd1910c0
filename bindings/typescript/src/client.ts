/** Puts the parts of a client together. */

import { withAccount } from "./account.js";
import { createAuth, post } from "./auth.js";
import { type Built, createBuilder } from "./builder.js";
import { Cache } from "./cache.js";
import { Connection, type Json } from "./connection.js";
import { Descriptions } from "./descriptions.js";
import { misuse, unsent } from "./error.js";
import { createFiles, type Files } from "./files.js";
import type { Live } from "./live.js";
import { USER_CHANGED } from "./once.js";
import { createPages } from "./pages.js";
import { planOf, type Tables } from "./plan.js";
import { createPresence } from "./presence.js";
import { eraseReplica, forgetRows, HOST, type ReplicaHost, replicaName } from "./replica-host.js";
import { type Run, Runner } from "./runner.js";
import type { AnySchema, Client, SchemaOf } from "./schema.js";
import { Session, storageOf, type Tokens, type TokenStorage, type User } from "./session.js";
import { createSql } from "./sql.js";
import { SQL_DIALECT } from "./sql-socket.js";
import { Subscriptions } from "./subscriptions.js";
import { notify } from "./timers.js";
import type { LiveOptions, RunOptions } from "./types.js";
import type { Document } from "./values.js";
import { encode, encodeOptions, isWrite, toJson, WIRE, type Wire } from "./wire.js";

export interface ClientOptions {
  /** The HTTP URL of a server, or those of several servers of a cluster. */
  urls: string | readonly string[];
  /** An API key, which is used while no user is logged in. */
  key?: string | undefined;
  /** The default database, `test` unless set. */
  db?: string;
  /** Whether a browser keeps the last result of each live query, and shows it without a network. */
  offline?: boolean;
  /** Whether live queries show writes before the server confirms them. The default is that of `offline`. */
  optimistic?: boolean;
  /** The primary keys that are not `id`, by table. Live queries need them for optimistic writes and for ties in an order. */
  primaryKeys?: Record<string, string>;
  /** Whether a browser without a key or a user connects with its cookie, as the admin interface does. */
  cookie?: boolean;
  /** Where tokens are kept: `localStorage` in a browser, and memory elsewhere. */
  storage?: TokenStorage;
  /** The name of the tokens and the cache in the browser. Set it to keep users logged in when `urls` change. */
  name?: string;
  /** How long a server may take to accept a connection or to answer a ping. A write is repeated for three times as long. The default is 10,000. */
  timeoutMs?: number;
}

/** Returns a client. It connects when the first query runs. */
export function createClient<Schema extends SchemaOf<Schema> = AnySchema>(options: ClientOptions): Client<Schema> {
  const core = new Core(options);
  const defaults = { db: core.tables.db };
  const runOf = ({ signal, auth, optimistic = core.isOptimistic, ...rest }: RunOptions = {}): Run => {
    // The client checks this one itself.
    delete rest.readOnly;
    const own = toJson(encodeOptions(rest, wrap)) as Record<string, Json>;
    // It is plain JSON, whose arrays are no terms.
    if (auth !== undefined) own.auth = auth as Json;
    return { options: { ...defaults, ...own }, signal, optimistic };
  };
  const textOf = (wire: Wire): string => JSON.stringify(toJson(wire));
  const live = (query: Wire, feedOptions: Record<string, Wire> = {}): Live<unknown> =>
    core.subscriptions.live(textOf({ ...defaults, query, feedOptions }), planOf(query, core.tables, feedOptions));
  const { auth, tables, descriptions, connection } = core;
  const run = (query: Wire): Promise<unknown> => core.runner.run(query, runOf({ optimistic: false }));
  const context = { auth, tables, descriptions, connection, live, run, encode: (value: unknown) => encode(value, wrap, "a row") };

  const { functions, wrap } = createBuilder({
    async run(this: Built, given?: RunOptions) {
      if (given?.readOnly && isWrite(this[WIRE])) throw misuse("A query with `readOnly` cannot write.");
      return core.runner.run(this[WIRE], runOf(given));
    },
    rows(this: Built, given?: RunOptions) {
      return core.runner.rows(this[WIRE], runOf(given));
    },
    live(this: Built, given: LiveOptions = {}) {
      return live(this[WIRE], encodeOptions(given, wrap));
    },
    pages(this: Built, { size }: { size: number }) {
      return createPages(context, this[WIRE], size);
    },
    present(this: Built, row: Document) {
      return createPresence(context, this[WIRE], row);
    },
    toString(this: Built) {
      return textOf(this[WIRE]);
    },
    get isWrite() {
      return isWrite((this as unknown as Built)[WIRE]);
    },
    get client() {
      return client;
    },
  });
  const client = { ...functions, auth: core.auth, sql: core.sql, files: core.files(), close: () => core.close(), [HOST]: core } as unknown as Client<Schema>;
  return client;
}

/** The connection, the user and the live queries, and how they affect each other. */
class Core implements ReplicaHost {
  readonly name: string;
  readonly tables: Tables;
  readonly subscriptions: Subscriptions;
  readonly runner: Runner;
  readonly connection: Connection;
  readonly descriptions: Descriptions;
  readonly isOptimistic: boolean;
  readonly auth;
  readonly sql;
  readonly erasureListeners = new Set<(uid: string) => void>();
  readonly #options: ClientOptions;
  #connections: Connection[];
  readonly #session: Session;
  readonly #cache: Cache | undefined;
  readonly #closing = new AbortController();
  readonly closing = this.#closing.signal;
  readonly #revoked = (): void => this.#session.check();
  #clearing = Promise.resolve();
  /** Whether the client may connect without a credential, which is `admin` on a server without a password. */
  #mayBeAnonymous: boolean;

  constructor(options: ClientOptions) {
    const { urls, timeoutMs, db = "test", primaryKeys = {} } = options;
    const credential = (refused?: string): Promise<string | null> => this.#credential(refused);
    const connection = new Connection({ urls, timeoutMs, credential, revoked: this.#revoked });
    const sqlConnection = new Connection({ urls, timeoutMs, credential, revoked: this.#revoked, dialect: SQL_DIALECT });
    const name = `photondb ${options.name ?? connection.servers.urls.toSorted().join(" ")}`;
    this.name = name;
    this.#options = options;
    this.#connections = [connection, sqlConnection];
    this.#cache = options.offline && globalThis.document ? new Cache(name) : undefined;
    this.#session = new Session({
      name,
      storage: options.storage ?? storageOf("localStorage"),
      refresh: (token) => post(connection, "token", { grant_type: "refresh_token", refresh_token: token }),
      changed: (before, tokens) => this.#changed(before, tokens),
    });
    this.#mayBeAnonymous = options.cookie ?? (!globalThis.document && !this.#session.user);
    this.tables = { db, primaryKeys };
    const owner = (): string => this.#session.user?.uid ?? "";
    const descriptions = (this.descriptions = new Descriptions(connection));
    const isOptimistic = (this.isOptimistic = options.optimistic ?? options.offline ?? false);
    this.connection = connection;
    this.subscriptions = new Subscriptions({ connection, sqlConnection, descriptions, isOptimistic, cache: this.#cache, options: { db }, owner });
    this.runner = new Runner(connection, this.subscriptions, this.tables, this.closing);
    const logins = createAuth(connection, this.#session, name, () => this.#clearing);
    this.auth = withAccount(logins, connection, this.#session, (uid) => this.#erase(uid));
    const { signal } = this.#closing;
    this.sql = createSql({ db, auth: this.auth, servers: sqlConnection.servers, subscriptions: this.subscriptions, closing: signal, timeoutMs: connection.timeoutMs, credential });
    if (!globalThis.document) return;
    addEventListener("storage", () => this.#session.sync(), { signal });
    // A page that returns from the back-forward cache has missed the events of the storage.
    addEventListener("pageshow", () => this.#session.sync(), { signal });
    addEventListener("offline", () => this.#connections.forEach((each) => each.drop("The device is offline.")), { signal });
    addEventListener("online", () => this.subscriptions.resume(), { signal });
  }

  close(): void {
    const error = unsent("Closed", "The client is closed.");
    this.#closing.abort(error);
    this.#session.close();
    this.subscriptions.stop(error);
    for (const connection of this.#connections) connection.close(error.body);
  }

  hasCredential(): boolean {
    return Boolean(this.#session.user ?? this.#options.key) || this.#mayBeAnonymous;
  }

  files(token?: () => string | undefined): Files {
    const { auth, closing, tables, connection } = this;
    const credential = async (refused?: string): Promise<string | null> => token?.() ?? this.#credential(refused);
    return createFiles({ db: tables.db, auth, closing, credential, servers: connection.servers, timeoutMs: connection.timeoutMs });
  }

  connect(token: () => string | undefined, signal: AbortSignal): Connection {
    const { urls, timeoutMs } = this.#options;
    const connection = new Connection({ urls, timeoutMs, credential: async (refused) => token() ?? this.#credential(refused), revoked: this.#revoked });
    this.#connections = [...this.#connections, connection];
    signal.addEventListener("abort", () => {
      this.#connections = this.#connections.filter((other) => other !== connection);
      connection.close();
    });
    return connection;
  }

  async #credential(refused?: string): Promise<string | null> {
    this.#closing.signal.throwIfAborted();
    const credential = (await this.#session.accessToken(refused)) ?? this.#options.key;
    if (credential === "") throw unsent("Unauthorized", "The option `key` is empty.");
    if (!credential && !this.#mayBeAnonymous) throw unsent("Unauthorized", "No user is logged in, and the client has no key.");
    return credential ?? null;
  }

  /** Deletes all that this device keeps of a user. A logout does so, except for the replica's own writes. */
  async #erase(uid: string): Promise<void> {
    this.#session.sync();
    if (this.#session.user?.uid === uid) this.#session.set(null);
    notify(this.erasureListeners, uid);
    await this.#clearing;
    await eraseReplica(replicaName(this.name, uid));
  }

  #changed(before: User | null, tokens: Tokens | null): void {
    if (tokens && tokens.user.uid === before?.uid) return this.#connections.forEach((each) => each.renew(tokens.access_token));
    if (!tokens && !before) return;
    this.#mayBeAnonymous = this.#options.cookie ?? false;
    this.runner.epoch++;
    this.subscriptions.stop();
    for (const connection of this.#connections) connection.close({ kind: USER_CHANGED, message: "The user has changed." });
    if (before) this.#clearing = Promise.all([this.#cache?.clear(before.uid), forgetRows(replicaName(this.name, before.uid))]).then(() => {});
    this.subscriptions.restart();
  }
}
