/**
 * The records of a replica. Each tab has all of them in memory. A change is one transaction of IndexedDB, which first reads
 * what other tabs have changed.
 */

import { PhotonError, unsent } from "../error.js";
import { STORES } from "../replica-host.js";

/** The number of transactions that a tab can miss without reading everything again. */
const CHANGES_KEPT = 100;
const EMPTY = new Map<string, never>();

/** Names records of one type. A logout deletes all collections whose names do not begin with `own`. */
export type Collection<T> = string & { readonly type?: T };
type Key = [collection: string, key: string];
type Collections = Map<string, Map<string, unknown>>;
/** Learns that a record changes, and what it was. Other records may not have their new values yet. */
type Observer<T> = (key: string, old: T | undefined) => void;

const storeOf = ([collection]: Key): string => (collection.startsWith("own") ? "own" : "received");

function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

function collectionIn(collections: Collections, name: string): Map<string, unknown> {
  return collections.get(name) ?? collections.set(name, new Map()).get(name)!;
}

/** Reads records. Their values are never changed. */
export interface Records {
  get<T>(collection: Collection<T>, key: string): T | undefined;
  /** The records before the running transaction. */
  all<T>(collection: Collection<T>): ReadonlyMap<string, T>;
}

/** The records with the changes of a transaction. */
export class Draft implements Records {
  readonly changes: Collections = new Map();
  readonly #base: Records;

  constructor(base: Records) {
    this.#base = base;
  }

  get<T>(collection: Collection<T>, key: string): T | undefined {
    const changed = this.changes.get(collection);
    return changed?.has(key) ? (changed.get(key) as T) : this.#base.get(collection, key);
  }

  all<T>(collection: Collection<T>): ReadonlyMap<string, T> {
    return this.#base.all(collection);
  }

  /** Undefined deletes the record. */
  set<T>(collection: Collection<T>, key: string, value: NoInfer<T> | undefined): void {
    if (this.get(collection, key) !== value) collectionIn(this.changes, collection).set(key, value);
  }

  clear(collection: Collection<unknown>): void {
    for (const key of this.all(collection).keys()) this.set(collection, key, undefined);
  }
}

export class Store implements Records {
  readonly #name: string | undefined;
  readonly #changed: (isOwn: boolean) => void;
  readonly #collections: Collections = new Map();
  readonly #observers = new Map<string, Observer<unknown>[]>();
  readonly #restored: string[];
  #database: IDBDatabase | undefined;
  /** The number of the last transaction that the memory contains. Undefined if everything has to be read. */
  #last: number | undefined;
  #queue: Promise<unknown> = Promise.resolve();
  /** Whether the running transaction has changed the memory. */
  #hasChanged = false;
  #isClosed = false;

  /** Without a name, it is only in memory. The `restored` collections are stored again if the browser deletes the database. */
  constructor(name: string | undefined, changed: (isOwn: boolean) => void, restored: string[] = []) {
    this.#restored = restored;
    this.#name = name;
    this.#changed = changed;
  }

  get<T>(collection: Collection<T>, key: string): T | undefined {
    return this.all(collection).get(key);
  }

  all<T>(collection: Collection<T>): ReadonlyMap<string, T> {
    return (this.#collections.get(collection) as Map<string, T> | undefined) ?? EMPTY;
  }

  observe<T>(collection: Collection<T>, observer: Observer<T>): void {
    this.#observers.set(collection, [...(this.#observers.get(collection) ?? []), observer as Observer<unknown>]);
  }

  /** Runs `work` on the newest records, and resolves when its changes are committed. Calls keep their order. */
  change<T>(work: (draft: Draft) => T, durability: IDBTransactionDurability = "relaxed"): Promise<T> {
    if (this.#isClosed) return Promise.reject(unsent("Closed", "The replica is closed, or its user has changed."));
    const done = this.#queue.then(() => this.#run(work, durability));
    this.#queue = done.catch(() => {});
    return done;
  }

  /** Copies what outlasts a logout from a store in memory. */
  inherit(former: Store): void {
    void this.change((draft) => {
      for (const [collection, records] of former.#collections) {
        for (const [key, value] of records) if (storeOf([collection, key]) === "own") draft.set(collection, key, value);
      }
    });
  }

  /** Completes the changes so far. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#queue;
    this.#database?.close();
  }

  async #run<T>(work: (draft: Draft) => T, durability: IDBTransactionDurability): Promise<T> {
    const draft = new Draft(this);
    this.#hasChanged = false;
    let isOwn = false;
    try {
      const result = this.#name === undefined ? work(draft) : await this.#commit(this.#name, draft, work, durability);
      for (const [collection, records] of draft.changes) for (const [key, value] of records) this.#apply([collection, key], value);
      isOwn = draft.changes.size > 0;
      return result;
    } finally {
      if (this.#hasChanged) this.#changed(isOwn);
    }
  }

  async #commit<T>(name: string, draft: Draft, work: (draft: Draft) => T, durability: IDBTransactionDurability): Promise<T> {
    let transaction: IDBTransaction | undefined;
    try {
      const open = (transaction = await this.#begin(name, durability));
      const ended = new Promise<Event>((resolve) => (open.oncomplete = open.onabort = resolve));
      const result = work(draft);
      const keys = [...draft.changes].flatMap(([collection, records]) => Array.from(records.keys(), (key): Key => [collection, key]));
      if (keys.length === 0) return result;
      for (const key of keys) {
        const value = draft.get(...key);
        if (value === undefined) open.objectStore(storeOf(key)).delete(key);
        else open.objectStore(storeOf(key)).put(value, key);
      }
      const added = open.objectStore("changes").add(keys);
      open.objectStore("changes").delete(IDBKeyRange.upperBound(this.#last! - CHANGES_KEPT));
      if ((await ended).type === "abort") throw open.error ?? "The transaction was aborted.";
      this.#last = added.result as number;
      return result;
    } catch (error) {
      if (error instanceof PhotonError) throw error;
      this.#abandon(transaction);
      throw unsent("StorageFailed", `The browser cannot store the replica. ${String(error)}`);
    }
  }

  /** Begins a transaction, and reads what has changed since the last one. */
  async #begin(name: string, durability: IDBTransactionDurability): Promise<IDBTransaction> {
    const wasOpen = this.#database !== undefined;
    let transaction: IDBTransaction | undefined;
    try {
      this.#database ??= await this.#open(name);
      transaction = this.#database.transaction(STORES, "readwrite", { durability });
      await this.#catchUp(transaction);
      return transaction;
    } catch (error) {
      this.#abandon(transaction);
      if (!wasOpen) throw error;

      // A browser that deletes the database ends the connection before the event `close` arrives.
      return this.#begin(name, durability);
    }
  }

  /** Gives up a transaction, and its connection. */
  #abandon(transaction: IDBTransaction | undefined): void {
    try {
      transaction?.abort();
    } catch {
      // It has ended already.
    }
    this.#forgetDatabase();
  }

  async #open(name: string): Promise<IDBDatabase> {
    const opening = indexedDB.open(name, 1);
    opening.onupgradeneeded = () => STORES.forEach((store) => opening.result.createObjectStore(store, { autoIncrement: store === "changes" }));
    const database = await resultOf(opening);
    database.onversionchange = database.onclose = () => this.#forgetDatabase();
    this.#last = undefined;
    return database;
  }

  #forgetDatabase(): void {
    this.#database?.close();
    this.#database = undefined;
  }

  async #catchUp(transaction: IDBTransaction): Promise<void> {
    const read = (store: string, range?: IDBKeyRange) =>
      Promise.all([resultOf(transaction.objectStore(store).getAllKeys(range)), resultOf<unknown[]>(transaction.objectStore(store).getAll(range))]);
    const [numbers, changes] = await read("changes", IDBKeyRange.lowerBound(this.#last ?? 0, true));
    if (this.#last !== undefined && (numbers.length === 0 || numbers[0] === this.#last + 1) && !changes.includes(null)) {
      const keys = (changes as Key[][]).flat();
      const values = await Promise.all(keys.map((key) => resultOf<unknown>(transaction.objectStore(storeOf(key)).get(key))));
      keys.forEach((key, at) => this.#apply(key, values[at]));
    } else {
      // Every transaction leaves a change, so this database is new.
      const isNew = numbers.length === 0 && (await resultOf(transaction.objectStore("own").count())) === 0;
      if (isNew) this.#restore(transaction.objectStore("own"));

      const stores = await Promise.all([read("received"), read("own")]);
      for (const [collection, records] of this.#collections) for (const key of records.keys()) this.#apply([collection, key], undefined);
      for (const [keys, values] of stores) keys.forEach((key, at) => this.#apply(key as Key, values[at]));
    }
    this.#last = (numbers.at(-1) as number | undefined) ?? this.#last ?? 0;
  }

  #restore(store: IDBObjectStore): void {
    for (const collection of this.#restored) {
      for (const [key, value] of this.all(collection)) store.put(value, [collection, key]);
    }
  }

  #apply([collection, key]: Key, value: unknown): void {
    const records = collectionIn(this.#collections, collection);
    for (const observer of this.#observers.get(collection) ?? []) observer(key, records.get(key));
    if (value === undefined) records.delete(key);
    else records.set(key, value);
    this.#hasChanged = true;
  }
}
