/** The replica of one user in one tab: its store, its share of the connection, and the operations of `sync`. */

import type { Json } from "../connection.js";
import { misuse, type PhotonError, UNREACHABLE, unsent } from "../error.js";
import type { ReplicaHost } from "../replica-host.js";
import { notify } from "../timers.js";
import { decode } from "../values.js";
import { clearRows, follow, INSERTED, LINK, OUTBOX, PROGRESS, REJECTED, SETTINGS, type Shape, TABLES, unfollow } from "./records.js";
import { type Collection, type Draft, Store } from "./store.js";
import type { PendingWrite, RejectedWrite, SyncState, SyncStatus } from "./types.js";
import { Uplink } from "./uplink.js";
import { TableView } from "./view.js";

const decodedValues = new WeakMap<object, unknown>();

/** Decodes a stored value once, so that unchanged rows keep their identity. */
export function shared(value: object): unknown {
  return decodedValues.get(value) ?? decodedValues.set(value, decode(value as Json)).get(value);
}

export class UserReplica {
  readonly store: Store;
  /** Called after each change of the records, and when the replica opens, fails or closes. */
  readonly listeners = new Set<() => void>();
  isOpen = false;
  /** The last failure of the storage, until it works again. */
  failure: PhotonError | undefined;
  token: string | undefined;
  readonly #listed: Shape[] | undefined;
  readonly #views = new Map<string, TableView>();
  readonly #closing = new AbortController();
  readonly #channel: BroadcastChannel | undefined;
  /** Whether no other tab had the replica. */
  readonly #isFirst: Promise<boolean>;
  #opening: Promise<void> | undefined;
  #uplink: Uplink | undefined;

  /** Without a name, it is in memory. */
  constructor(host: ReplicaHost, name: string | undefined, listed: Shape[] | undefined) {
    const { signal } = this.#closing;
    this.#listed = listed;
    this.store = new Store(name, (isOwn) => this.#changed(isOwn));
    const lead = async (): Promise<void> => {
      await this.refresh();
      if (signal.aborted) return;
      this.#uplink = new Uplink(this.store, host.connect(() => this.token, signal), signal, (error) => this.#fail(error));
      this.#changed(false);
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      await this.store.close();
    };
    if (name === undefined) {
      this.#isFirst = Promise.resolve(true);
      void lead();
      return;
    }
    this.#channel = new BroadcastChannel(name);
    this.#channel.onmessage = ({ data }: MessageEvent<string | null>) => (data === null ? this.refresh() : this.#useToken(data));
    this.#isFirst = new Promise((resolve) => {
      const leadOrWait = (lock: Lock | null): Promise<unknown> => (resolve(lock !== null), lock ? lead() : navigator.locks.request(name, { signal }, lead));
      // This fails after `close`, and where the browser blocks the storage, which the store reports.
      navigator.locks.request(name, { ifAvailable: true }, leadOrWait).catch(() => resolve(false));
    });
    void this.refresh();
  }

  /** Runs a transaction, after the one that opens the replica. */
  async change<T>(work: (draft: Draft) => T, durability?: IDBTransactionDurability): Promise<T> {
    if (!this.isOpen) await (this.#opening ??= this.#open().finally(() => (this.#opening = undefined)));
    return this.store.change(work, durability);
  }

  /** Reads what other tabs have changed. */
  refresh(): Promise<void> {
    return this.change(() => {}).catch((error: PhotonError) => this.#fail(error));
  }

  view(table: string): TableView {
    return (this.#views.get(table) ?? this.#views.set(table, new TableView(this.store, table)).get(table)!).refresh();
  }

  status(): SyncStatus {
    const { state, error, syncedAt } = LINK.of(this.store);
    const status = { state, error, pending: this.store.all(OUTBOX).size, syncedAt: syncedAt === null ? null : new Date(syncedAt) };
    return this.failure ? { ...status, state: "offline", error: this.failure.message } : status;
  }

  state(): SyncState {
    const inOrder = (collection: Collection<object>): unknown[] => [...this.store.all(collection)].sort(([a], [b]) => Number(a) - Number(b)).map(([, value]) => shared(value));
    return { ...this.status(), outbox: inOrder(OUTBOX) as PendingWrite[], rejected: inOrder(REJECTED) as RejectedWrite[] };
  }

  async wait(timeoutMs: number): Promise<void> {
    if (!(timeoutMs >= 0)) throw misuse("A timeout must be a number, and not negative.");
    const { barrier, next } = await this.change((draft) => {
      LINK.update(draft, { requested: LINK.of(draft).requested + 1 });
      return { barrier: LINK.of(draft).requested, next: PROGRESS.of(draft).next };
    });
    return new Promise((resolve, reject) => {
      const end = (error?: PhotonError): void => {
        clearTimeout(timer);
        this.listeners.delete(check);
        if (error) reject(error);
        else resolve();
      };
      const check = (): void => {
        const { passed, state, error, connection } = LINK.of(this.store);
        const isPassed = passed >= barrier && PROGRESS.of(this.store).first >= next;
        if (this.failure) end(this.failure);
        else if (state === "denied" && (isPassed || connection === null)) end(unsent("Denied", error!));
        else if (isPassed) end();
      };
      const expire = (): void => {
        const { isPaused, error } = LINK.of(this.store);
        end(unsent(UNREACHABLE, isPaused ? "The replica is paused." : (error ?? "The replica has not caught up in time.")));
      };
      const timer = setTimeout(expire, Math.min(timeoutMs, 2 ** 31 - 1));
      this.listeners.add(check);
      check();
    });
  }

  async setToken(token: string): Promise<void> {
    if (typeof token !== "string" || token === "") throw misuse("A token must be a string that is not empty.");
    await this.change((draft) => LINK.update(draft, { state: "offline", error: null }));
    this.#channel?.postMessage(token);
    this.#useToken(token);
  }

  async clear(): Promise<void> {
    await this.change((draft) => {
      for (const table of draft.all(TABLES).keys()) clearRows(draft, table);
      draft.clear(OUTBOX);
      draft.clear(INSERTED);
      draft.clear(REJECTED);
      SETTINGS.update(draft, { uid: null });
      PROGRESS.update(draft, { first: PROGRESS.of(draft).next, sent: 0 });
      LINK.update(draft, { connection: null, state: "offline", error: null, syncedAt: null });
    }, "strict");
  }

  async close(error: PhotonError): Promise<void> {
    this.#fail(error);
    this.#closing.abort();
    await this.store.close();
    this.#channel?.close();
  }

  async #open(): Promise<void> {
    const isFirst = await this.#isFirst;
    const listed = this.#listed;
    await this.store.change((draft) => {
      if (isFirst) LINK.update(draft, { connection: null, state: "offline", error: null, isPaused: false });
      // Another tab may show another page, which still needs its shapes.
      if (isFirst && listed) unfollow(draft, (own) => !own.isPinned && !listed.some(({ query }) => query === own.query));
      for (const shape of listed ?? []) follow(draft, shape, false);
    });
    this.isOpen = true;
    this.#changed(false);
  }

  #useToken(token: string): void {
    this.token = token;
    this.#uplink?.restart();
  }

  #changed(isOwn: boolean): void {
    if (isOwn) this.#channel?.postMessage(null);
    if (this.#closing.signal.aborted || !this.isOpen) return;
    this.failure = undefined;
    // The browser has deleted the site's data while the page was open.
    if (this.#listed?.length && this.store.all(TABLES).size === 0) {
      this.isOpen = false;
      return void this.refresh();
    }
    this.#uplink?.poll();
    notify(this.listeners, undefined);
  }

  #fail(error: PhotonError): void {
    if (this.#closing.signal.aborted) return;
    this.failure = error;
    notify(this.listeners, undefined);
  }
}
