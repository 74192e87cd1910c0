/** The connection of a replica, which one of its tabs holds. */

import type { Connection } from "../connection.js";
import { type PhotonError, UNREACHABLE, unsent } from "../error.js";
import type { Files } from "../files.js";
import { backoffMs, type Timer } from "../timers.js";
import { Exchange, type ServerMessage } from "./exchange.js";
import { FILES, missingFile } from "./files.js";
import { LINK, PROGRESS } from "./records.js";
import type { Draft, Records, Store } from "./store.js";

/** The pause after a refused login. Servers throttle clients whose logins keep failing. */
const DENIED_PAUSE_MS = 60_000;
const REFUSING_STATUSES = [400, 403, 413, 415];

interface Attempt {
  id: string;
  exchange: Exchange;
  /** Set when the records name this attempt. */
  send?: (message: object) => void;
  isPreparing: boolean;
}

export class Uplink {
  readonly #store: Store;
  readonly #connection: Connection;
  readonly #files: Files;
  readonly #closing: AbortSignal;
  readonly #storageFailed: (error: PhotonError) => void;
  #attempt: Attempt | undefined;
  /** It outlasts attempts, so that it continues after a lost connection. */
  #upload: { id: string; controller: AbortController } | undefined;
  #timer: Timer | undefined;
  #failures = 0;
  /** The last barrier that has been noticed. */
  #requested = 0;

  constructor(store: Store, connection: Connection, files: Files, closing: AbortSignal, storageFailed: (error: PhotonError) => void) {
    this.#store = store;
    this.#connection = connection;
    this.#files = files;
    this.#closing = closing;
    this.#storageFailed = storageFailed;
    closing.addEventListener("abort", () => this.poll());
    if (globalThis.document) addEventListener("online", () => this.#attempt ?? this.restart(), { signal: closing });
  }

  /** Does what the records ask for. To be called after each of their changes. */
  poll(): void {
    const { isPaused, connection, requested, state } = LINK.of(this.#store);
    const isAwaited = requested !== this.#requested && state !== "denied";
    this.#requested = requested;
    const attempt = this.#attempt;
    const isStopped = isPaused || this.#closing.aborted;
    const missing = this.#missingFile(this.#store);
    if (isStopped || missing !== this.#upload?.id) this.#upload?.controller.abort();
    if (isStopped) return this.#stop();
    if (attempt ? attempt.send && attempt.id !== connection : isAwaited || !this.#timer) return this.restart();
    if (attempt?.send && missing && !this.#upload) void this.#uploadFile(missing);
    if (!attempt || attempt.isPreparing || !attempt.exchange.hasMessage(this.#store)) return;
    attempt.isPreparing = true;
    void this.#step(attempt, (draft) => attempt.exchange.nextMessage(draft), "strict").then((message) => {
      attempt.isPreparing = false;
      if (message) attempt.send?.(message);
      this.poll();
    });
  }

  restart(): void {
    this.#stop();
    if (LINK.of(this.#store).isPaused || this.#closing.aborted) return;
    const attempt: Attempt = (this.#attempt = { id: crypto.randomUUID(), exchange: new Exchange(), isPreparing: false });
    const receive = (received: object): void => {
      const message = received as ServerMessage;
      if (message.type === "error") {
        this.#connection.servers.leave(this.#connection.servers.current);
        return this.#fail(attempt, unsent(UNREACHABLE, message.message));
      }
      void this.#step(attempt, (draft) => attempt.exchange.receive(draft, message)).then(() => {
        if (message.type === "checkpoint" && attempt === this.#attempt) this.#failures = 0;
        this.poll();
      });
    };
    const lost = (error: PhotonError): void => this.#fail(attempt, error);
    this.#store.change((draft) => LINK.update(draft, { connection: attempt.id, state: "offline" })).then(() => {
      if (attempt === this.#attempt) attempt.send = this.#connection.claim("sync", receive, lost);
    }, lost);
  }

  #missingFile(records: Records): string | undefined {
    return missingFile(records, PROGRESS.of(records).first);
  }

  /** A file that the server refuses rejects its writes. Any other failure delays them. */
  async #uploadFile(id: string): Promise<void> {
    const file = this.#store.get(FILES, id)!;
    const { signal } = (this.#upload = { id, controller: new AbortController() }).controller;
    const refuse = (error: PhotonError) => (REFUSING_STATUSES.includes(error.status) ? { refusal: { kind: "Invalid" as const, message: error.message } } : Promise.reject(error));
    try {
      const outcome = await this.#files.upload(file.content!, { name: file.name, signal }).then((uploaded) => ({ uploaded }), refuse);
      // Another tab may have been faster.
      await this.#store.change((draft) => this.#missingFile(draft) === id && draft.set(FILES, id, { ...file, ...outcome, at: Date.now() }), "strict");
    } catch (error) {
      if (this.#attempt && !signal.aborted) this.#fail(this.#attempt, error as PhotonError);
    }
    this.#upload = undefined;
    this.poll();
  }

  /** Changes the records, unless the attempt has ended or another tab has ended it. */
  #step<T>(attempt: Attempt, work: (draft: Draft) => T, durability?: IDBTransactionDurability): Promise<T | void> {
    const isCurrent = (draft: Draft): boolean => attempt === this.#attempt && LINK.of(draft).connection === attempt.id;
    return this.#store.change((draft) => (isCurrent(draft) ? work(draft) : undefined), durability).catch((error: PhotonError) => this.#fail(attempt, error));
  }

  #fail(attempt: Attempt, error: PhotonError): void {
    if (attempt !== this.#attempt) return;
    this.#stop();
    const isDenied = error.kind === "Unauthorized" || error.kind === "Denied";
    this.#timer = setTimeout(() => this.restart(), isDenied ? DENIED_PAUSE_MS : backoffMs(this.#failures++));
    this.#store.change((draft) => LINK.update(draft, { connection: null, state: isDenied ? "denied" : "offline", error: error.message })).catch(this.#storageFailed);
  }

  #stop(): void {
    clearTimeout(this.#timer);
    this.#timer = this.#attempt = undefined;
    this.#connection.close();
  }
}
