/** Puts the parts of a replica together, and follows the logins of its client. */

import { type Built, createBuilder } from "../builder.js";
import type { Json } from "../connection.js";
import { misuse, unsent } from "../error.js";
import { chainOf, tableOf, type Tables } from "../plan.js";
import { forgetRows, HOST, type ReplicaHost, replicaName } from "../replica-host.js";
import type { AnySchema, Client, SchemaOf } from "../schema.js";
import { TERMS as T } from "../terms.js";
import { notify } from "../timers.js";
import type { RunOptions } from "../types.js";
import { decode } from "../values.js";
import { encode, isTerm, isWrite, toJson, WIRE, type Wire } from "../wire.js";
import { addFile, FILES } from "./files.js";
import { isPlain } from "./json.js";
import { liveOf, type LiveSource } from "./live.js";
import type { Views } from "./reads.js";
import { enqueue, follow, LINK, newMutation, REJECTED, type Shape, unfollow } from "./records.js";
import { resend } from "./resend.js";
import { resultOf } from "./results.js";
import type { Draft, Store } from "./store.js";
import { unsupported, valueOf } from "./terms.js";
import type { Replica, ReplicaFiles, ReplicaOptions, Sync, SyncState } from "./types.js";
import { UserReplica } from "./user-replica.js";
import { Write, WRITES } from "./writes.js";

const SELECTING: number[] = [T.get.id, T.getAll.id, T.between.id, T.filter.id];

function refuseOptions(options: object): void {
  const [name] = Object.keys(options);
  if (name !== undefined) throw misuse(`A replica has no option \`${name}\`.`);
}

/** A value without queries, in the JSON of the server. */
function storedValue(value: unknown, place: string): Json {
  const refuse = (wire: Wire): never => {
    throw unsupported(wire);
  };
  return valueOf(encode(value, refuse, place));
}

/** The URL of a blob has the origin of the page, so only media keeps its type. */
function inert(content: Blob): Blob {
  return /^(image|audio|video)\/[\w.-]+$/.test(content.type) ? content : content.slice(0, content.size, "application/octet-stream");
}

/** Checks the form of a shape, and names its database. */
function shapeOf(query: unknown, tables: Tables): Shape {
  const wire = (query as Partial<Built> | undefined)?.[WIRE];
  const chain = chainOf(wire);
  const length = chain.findIndex(([id]) => !SELECTING.includes(id));
  const { table, primaryKey } = tableOf(wire, tables);
  if (!table || chain[length]?.[0] !== T.table.id || chain[length][2]) throw misuse("A shape is a table, perhaps with `get`, `getAll`, `between` and `filter`.");
  return { table, primaryKey, query: JSON.stringify(toJson(inDatabase(wire!, tables.db))) };
}

/** Names the database of each table, also in the queries that find related rows. */
function inDatabase(wire: Wire, db: string): Wire {
  if (!Array.isArray(wire)) return wire;
  const [id, args, options] = wire;
  const named: Wire[] = id === T.table.id && args.length === 1 ? [[T.db.id, [db]], ...args] : args.map((argument) => inDatabase(argument, db));
  return options ? [id, named, options] : [id, named];
}

/** Returns a replica at once. In a browser it is kept in IndexedDB, and elsewhere in memory. */
export function createReplica<Schema extends SchemaOf<Schema> = AnySchema>(client: Client<Schema>, options: ReplicaOptions = {}): Replica<Schema> {
  const core = new Core(client as unknown as Client, options);
  // Hooks share equal queries of one client, and those of a replica have other results.
  const identity = { ...client };
  const { functions } = createBuilder({
    run(this: Built, given?: RunOptions) {
      return core.run(this[WIRE], given);
    },
    async *rows(this: Built, given?: RunOptions) {
      yield* [await core.run(this[WIRE], given)].flat();
    },
    live(this: Built, given: object = {}) {
      refuseOptions(given);
      if (isWrite(this[WIRE])) throw misuse("A write cannot be a live query.");
      core.tableOf(this[WIRE]);
      return liveOf(core, this[WIRE]);
    },
    pages() {
      throw misuse("A replica has no `pages`. It has all of its rows, so raise the `limit` of a live query.");
    },
    present() {
      throw misuse("A replica has no `present`. Use the client's table.");
    },
    toString(this: Built) {
      return JSON.stringify(toJson(this[WIRE]));
    },
    get isWrite() {
      return isWrite((this as unknown as Built)[WIRE]);
    },
    client: identity,
  });
  const call = (name: string, values?: unknown): Promise<void> => core.call(name, values);
  return { table: functions["table"], db: functions["db"], call, auth: client.auth, files: core.files, sync: syncOf(core), close: () => core.close() } as Replica<Schema>;
}

class Core implements LiveSource {
  replica: UserReplica;
  readonly listeners = new Set<() => void>();
  readonly host: ReplicaHost;
  readonly #listed: Shape[] | undefined;
  readonly #isWritable: boolean;
  readonly #isStored = "document" in globalThis || "indexedDB" in globalThis;
  readonly #unsubscribe: () => void;
  /** Without IndexedDB, the stores of the users who have logged out. */
  readonly #former = new Map<string, Store>();
  readonly #erase = (uid: string): void => void this.#former.delete(uid);
  #uid: string;
  #state: SyncState | undefined;

  constructor(client: Client, { follow: listed, writable = false, ...unknown }: ReplicaOptions) {
    refuseOptions(unknown);
    if (this.#isStored && !globalThis.navigator?.locks) throw misuse("A replica needs a page with HTTPS, or one from localhost.");
    this.host = (client as unknown as { [HOST]: ReplicaHost })[HOST];
    this.host.closing.throwIfAborted();
    this.#listed = listed?.map((shape) => shapeOf(shape, this.host.tables));
    this.#isWritable = writable;
    this.#uid = client.auth.user?.uid ?? "";
    this.replica = this.#open();
    this.#unsubscribe = client.auth.subscribe((user) => this.#changeUser(user?.uid ?? ""));
    this.host.erasureListeners.add(this.#erase);
    this.host.closing.addEventListener("abort", () => this.close());
  }

  get state(): SyncState | undefined {
    return this.replica.isOpen || this.replica.failure ? (this.#state ??= this.replica.state()) : undefined;
  }

  tableOf(query: Wire): string {
    const { table } = tableOf(query, this.host.tables);
    if (!table) throw misuse("A query of a replica begins with the name of a table.");
    return table;
  }

  viewsOf(replica: UserReplica): Views {
    return (query) => replica.view(this.tableOf(query));
  }

  async run(query: Wire, { signal, ...unknown }: RunOptions = {}): Promise<unknown> {
    refuseOptions(unknown);
    signal?.throwIfAborted();
    const { replica } = this;
    const views = this.viewsOf(replica);
    if (!isTerm(query, ...WRITES)) return replica.change(() => decode(resultOf(query, views)()));

    return this.#write((draft) => {
      const { writes, result } = new Write(query, views);
      if (writes.length > 0) enqueue(draft, newMutation(writes));
      return result;
    });
  }

  async call(qualified: string, values: unknown = []): Promise<void> {
    const stored = storedValue(values, "`call`");
    if (typeof qualified !== "string" || !(isPlain(stored) || Array.isArray(stored))) throw misuse("`call` takes the name of a function, and its arguments as an object or an array.");
    const dot = qualified.indexOf(".");
    const call = { db: dot < 0 ? this.host.tables.db : qualified.slice(0, dot), name: qualified.slice(dot + 1), arguments: stored };
    await this.#write((draft) => enqueue(draft, { ...newMutation([]), call }));
  }

  async resend(id: string, rows: unknown = null): Promise<void> {
    const { replica } = this;
    const stored = storedValue(rows, "`resend`");
    await this.#write((draft) => resend(draft, id, stored, (table) => replica.view(table)));
  }

  readonly files: ReplicaFiles = {
    add: async (content, { name = (content as File).name } = {}) => this.#write((draft) => addFile(draft, content, name)),
    url: async (file, options) => {
      const { replica } = this;
      const local = await replica.change((draft) => draft.get(FILES, file.id));
      return local?.content ? URL.createObjectURL(inert(local.content)) : replica.files.url(local?.uploaded ?? file, options);
    },
  };

  #write<R>(work: (draft: Draft) => R): Promise<R> {
    const { replica } = this;
    if (!this.#isWritable) throw unsent("ReqlOpFailedError", "The replica is read-only. Create it with the option `writable`, or write to the server.");
    if (!this.host.hasCredential() && !replica.token) throw unsent("Unauthorized", "No user is logged in, and the client has no key.");
    return replica.change(work, "strict");
  }

  async clear(): Promise<void> {
    await this.replica.clear();
    if (this.#uid !== "") return;
    if (!this.#isStored) return this.#former.clear();
    const prefix = replicaName(this.host.name, "");
    for (const { name } of await indexedDB.databases()) {
      if (name === prefix || !name?.startsWith(prefix)) continue;
      await new Promise((resolve, reject) => {
        const deletion = indexedDB.deleteDatabase(name);
        deletion.onsuccess = resolve;
        deletion.onerror = () => reject(unsent("StorageFailed", `The browser cannot delete a replica. ${String(deletion.error)}`));
      });
    }
  }

  close(): void {
    this.#unsubscribe();
    this.host.erasureListeners.delete(this.#erase);
    void this.replica.close(unsent("Closed", "The replica is closed."));
  }

  #open(): UserReplica {
    const replica = new UserReplica(this.host, this.#isStored ? replicaName(this.host.name, this.#uid) : undefined, this.#listed);
    const former = this.#former.get(this.#uid);
    if (former) replica.store.inherit(former);
    replica.listeners.add(() => this.#changed());
    return replica;
  }

  #changeUser(uid: string): void {
    if (uid === this.#uid) return;
    const former = this.replica;
    const name = replicaName(this.host.name, this.#uid);
    if (!this.#isStored) this.#former.set(this.#uid, former.store);
    this.#uid = uid;
    this.replica = this.#open();
    // The client has deleted the rows too, but this tab may have stored further ones since.
    void former.close(unsent("UserChanged", "The user has changed.")).then(() => forgetRows(name));
  }

  #changed(): void {
    this.#state = undefined;
    notify(this.listeners, undefined);
  }
}

function syncOf(core: Core): Sync {
  return {
    status: () => core.replica.change(() => core.replica.status()),
    async wait({ timeoutMs = 30_000, ...unknown } = {}) {
      refuseOptions(unknown);
      await core.replica.wait(timeoutMs);
    },
    follow: (shape) => core.replica.change((draft) => follow(draft, shapeOf(shape, core.host.tables), true)),
    async unfollow(shape) {
      const { query } = shapeOf(shape, core.host.tables);
      await core.replica.change((draft) => unfollow(draft, (own) => own.query === query));
    },
    rejected: () => core.replica.change(() => [...core.replica.state().rejected]),
    dismiss: (id) =>
      core.replica.change((draft) => {
        for (const [key, rejected] of draft.all(REJECTED)) if (rejected.id === id) draft.set(REJECTED, key, undefined);
      }),
    resend: (id, rows) => core.resend(id, rows),
    setToken: (token) => core.replica.setToken(token),
    pause: () => core.replica.change((draft) => LINK.update(draft, { isPaused: true, connection: null, state: "offline", error: null })),
    resume: () => core.replica.change((draft) => LINK.update(draft, { isPaused: false })),
    clear: () => core.clear(),
    get current() {
      return core.state;
    },
    subscribe(listener) {
      const changed = (): void => listener(core.state);
      core.listeners.add(changed);
      return () => void core.listeners.delete(changed);
    },
  };
}
