/** The replica of one user in one tab: its store, its share of the connection, and the operations of `sync`. */

import { misuse, type PhotonError, UNREACHABLE, unsent } from "../error.js";
import type { Files } from "../files.js";
import type { ReplicaHost } from "../replica-host.js";
import { inBackground, notify } from "../timers.js";
import { FILES } from "./files.js";
import { type Lead, Leadership, untilAborted } from "./leadership.js";
import { WriteLists } from "./listing.js";
import { clearRows, follow, INSERTED, LINK, OUTBOX, PROGRESS, REJECTED, SETTINGS, type Shape, TABLES, unfollow } from "./records.js";
import { type Draft, Store } from "./store.js";
import type { SyncState, SyncStatus } from "./types.js";
import { Uplink } from "./uplink.js";
import { TableView } from "./view.js";

/** The pause before a replica tries again to store its shapes. */
const REOPEN_PAUSE_MS = 5000;

export class UserReplica {
  readonly store: Store;
  readonly files: Files;
  /** Called after each change of the records, and when the replica opens, fails or closes. */
  readonly listeners = new Set<() => void>();
  isOpen = false;
  /** The last failure of the storage, until it works again. */
  failure: PhotonError | undefined;
  token: string | undefined;
  readonly #listed: Shape[] | undefined;
  readonly #views = new Map<string, TableView>();
  readonly #lists: WriteLists;
  readonly #closing = new AbortController();
  readonly #channel: BroadcastChannel | undefined;
  /** Whether no other tab had the replica. */
  readonly #isFirst: Promise<boolean>;
  #opening: Promise<void> | undefined;
  /** Why it is open for reading, but has not stored its shapes. */
  #openingFailure: PhotonError | undefined;
  #uplink: Uplink | undefined;

  /** Without a name, it is in memory. */
  constructor(host: ReplicaHost, name: string | undefined, listed: Shape[] | undefined) {
    const { signal } = this.#closing;
    this.#listed = listed;
    this.files = host.files(() => this.token);
    this.store = new Store(name, (isOwn) => this.#changed(isOwn), [SETTINGS.collection, TABLES]);
    this.#lists = new WriteLists(this.store);

    const lead: Lead = async (deposed) => {
      await this.refresh();
      if (deposed.aborted) return;
      this.#uplink = new Uplink(this.store, host.connect(() => this.token, deposed), this.files, deposed, (error) => this.#fail(error));
      this.#changed(false);
      await untilAborted(deposed);
      if (signal.aborted) await this.store.close();
    };
    if (name === undefined) {
      this.#isFirst = Promise.resolve(true);
      void lead(signal);
      return;
    }
    this.#channel = new BroadcastChannel(name);
    this.#channel.onmessage = ({ data }: MessageEvent<string | null>) => (data === null ? this.refresh() : this.#useToken(data));
    this.#isFirst = new Leadership(name, signal, lead).isFirst;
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
    const outbox = this.#lists.outbox();
    return {
      ...this.status(),
      get outbox() {
        return outbox();
      },
      rejected: this.#lists.rejected(),
    };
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
      draft.clear(FILES);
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
    const storeShapes = (draft: Draft): void => {
      if (isFirst) LINK.update(draft, { connection: null, state: "offline", error: null, isPaused: false });
      // Another tab may show another page, which still needs its shapes.
      if (isFirst && listed) unfollow(draft, (own) => !own.isPinned && !listed.some(({ query }) => query === own.query));
      for (const shape of listed ?? []) follow(draft, shape, false);
    };

    try {
      await this.store.change(storeShapes);
      this.#openingFailure = undefined;
    } catch (error) {
      // When the site's quota is used up, the stored rows can still be read.
      const failure = error as PhotonError;
      if (failure.kind !== "StorageFailed" || this.store.all(TABLES).size === 0) throw error;
      this.#openingFailure = failure;
      inBackground(() => void this.#open().catch((next: PhotonError) => this.#fail(next)), REOPEN_PAUSE_MS);
    }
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
    this.failure = this.#openingFailure;
    if (!this.failure) this.#uplink?.poll();
    notify(this.listeners, undefined);
  }

  #fail(error: PhotonError): void {
    if (this.#closing.signal.aborted) return;
    this.failure = error;
    notify(this.listeners, undefined);
  }
}
