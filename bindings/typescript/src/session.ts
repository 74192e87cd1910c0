/** The tokens of the logged-in user, which all tabs share. */

import { PhotonError, unsent } from "./error.js";
import { backoffMs, inBackground, notify, type Timer } from "./timers.js";

/** A logged-in user. */
export interface User {
  uid: string;
  provider: string;
  email: string | null;
  /** Present if the user has confirmed the address. */
  email_verified?: true;
  /** Present if the account has a second factor. False until `verifySecondFactor` has raised this session. */
  second_factor?: boolean;
  claims: Record<string, unknown>;
}

/** The server's answer to a login. */
export interface Tokens {
  access_token: string;
  expires_in: number;
  refresh_token: string;
  user: User;
}

/** The part of `localStorage` that the SDK uses. */
export interface TokenStorage {
  getItem(name: string): string | null;
  setItem(name: string, value: string): void;
  removeItem(name: string): void;
}

/** Tokens with the time of their arrival. The device's clock may be wrong, so the server's times are not used. */
type Stored = Tokens & { receivedAt: number };

/** The part of a token's lifetime after which it is refreshed. */
const REFRESH_AFTER = 0.75;
/** How often a client looks whether the session has been replaced. */
const REPLACEMENT_POLL_MS = 50;

/** Returns a storage of the browser, or one in memory if there is none or it is blocked. */
export function storageOf(kind: "localStorage" | "sessionStorage"): TokenStorage {
  try {
    // A storage of Node would be shared by the clients of all users.
    if (globalThis.document && globalThis[kind]) return globalThis[kind];
  } catch {
    // The browser's settings forbid it.
  }
  const items = new Map<string, string>();
  return { getItem: (name) => items.get(name) ?? null, setItem: (name, value) => items.set(name, value), removeItem: (name) => items.delete(name) };
}

/** Returns the JSON in a storage, or null if it is missing or damaged. */
export function readItem<T>(storage: TokenStorage, name: string): Partial<T> | null {
  try {
    return JSON.parse(storage.getItem(name) ?? "null") as Partial<T> | null;
  } catch {
    return null;
  }
}

export interface SessionOptions {
  name: string;
  storage: TokenStorage;
  /** Asks a server for new tokens. */
  refresh(refreshToken: string): Promise<Tokens>;
  /** Called before the listeners when the tokens have changed. */
  changed(before: User | null, tokens: Tokens | null): void;
}

export class Session {
  /** The same object for as long as nothing about the user changes. */
  user: User | null;
  readonly listeners = new Set<(user: User | null) => void>();
  readonly #options: SessionOptions;
  #tokens: Stored | null;
  #refreshing: Promise<void> | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: SessionOptions) {
    this.#options = options;
    this.#tokens = this.#read();
    this.user = this.#tokens?.user ?? null;
    this.#schedule();
  }

  get refreshToken(): string | undefined {
    return this.#tokens?.refresh_token;
  }

  /** Returns an access token other than `refused`, or null if no user is logged in. */
  async accessToken(refused?: string): Promise<string | null> {
    if (refused) await this.#awaitReplacement();
    const tokens = this.#tokens;
    if (tokens && (tokens.access_token === refused || remainingMs(tokens, REFRESH_AFTER) <= 0)) {
      await this.#refresh().catch((error: unknown) => {
        if (tokens.access_token === refused || remainingMs(tokens, 1) <= 0) throw error;
      });
    }
    return this.#tokens?.access_token ?? null;
  }

  /** Stores the tokens of a login, or null for a logout. */
  set(tokens: Tokens | null): void {
    const { storage, name } = this.#options;
    const stored = tokens && { ...tokens, receivedAt: Date.now() };
    if (stored) storage.setItem(name, JSON.stringify(stored));
    else storage.removeItem(name);
    this.#adopt(stored);
  }

  /** Gets new tokens now, because they come with the current state of the user. */
  async reload(): Promise<void> {
    // The answer to an earlier request may describe an earlier state.
    await this.#refreshing?.catch(() => {});
    this.sync();
    await this.#refresh();
  }

  /** Refreshes the tokens in the background, after a server has closed a connection because of them or the account. */
  check(): void {
    void this.#refresh().catch(() => {});
  }

  /**
   * Runs a request that ends the session and returns the tokens of a new one, within `timeoutMs`. The old tokens are refused
   * before the answer arrives, so a note in the storage tells all tabs to wait for it. A lock would not do: pages without
   * HTTPS have none.
   */
  async replace(request: () => Promise<Tokens>, timeoutMs: number): Promise<Tokens> {
    const { storage, name } = this.#options;
    const note = JSON.stringify({ until: Date.now() + timeoutMs, id: Math.random() });
    storage.setItem(`${name} replacing`, note);
    try {
      const tokens = await request();
      this.sync();
      // A logout or another login in the meantime stands.
      if (this.user?.uid === tokens.user.uid) this.set(tokens);
      return tokens;
    } finally {
      if (storage.getItem(`${name} replacing`) === note) storage.removeItem(`${name} replacing`);
    }
  }

  /** Follows what another tab has stored. */
  sync(): void {
    const stored = this.#read();
    if (stored?.access_token !== this.#tokens?.access_token) this.#adopt(stored);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  /** Waits while any tab is in `replace`. The note of a tab that was closed expires. */
  async #awaitReplacement(): Promise<void> {
    const { storage, name } = this.#options;
    while ((readItem<{ until: number }>(storage, `${name} replacing`)?.until ?? 0) > Date.now()) {
      if (this.#isClosed) throw unsent("Closed", "The client is closed.");
      await new Promise((resolve) => setTimeout(resolve, REPLACEMENT_POLL_MS));
    }
  }

  #read(): Stored | null {
    const stored = readItem<Stored>(this.#options.storage, this.#options.name);
    return stored?.access_token && stored.refresh_token && stored.user?.uid && stored.receivedAt ? (stored as Stored) : null;
  }

  #adopt(tokens: Stored | null): void {
    const before = this.user;
    this.#tokens = tokens;
    if (JSON.stringify(tokens?.user ?? null) !== JSON.stringify(before)) this.user = tokens?.user ?? null;
    this.#schedule();
    this.#options.changed(before, tokens);
    if (this.user !== before) notify(this.listeners, this.user);
  }

  #schedule(failures = 0): void {
    clearTimeout(this.#timer);
    if (!this.#tokens || this.#isClosed) return;
    const delayMs = failures > 0 ? backoffMs(failures) : remainingMs(this.#tokens, REFRESH_AFTER);
    this.#timer = inBackground(() => void this.#refresh().catch(() => this.#schedule(failures + 1)), delayMs);
  }

  #refresh(): Promise<void> {
    const old = this.#tokens;
    const refresh = async (): Promise<void> => {
      // Another tab may have refreshed the tokens or logged out, before the request or during it.
      const isCurrent = (): boolean => (this.sync(), this.#tokens === old);
      if (!old || !isCurrent()) return;
      const tokens = await this.#options.refresh(old.refresh_token).catch((error: unknown) => {
        // Only a refusal ends the session. An outage does not.
        if (error instanceof PhotonError && error.status === 401) return null;
        throw error;
      });
      if (!tokens) await this.#awaitReplacement();
      if (isCurrent()) this.set(tokens);
    };
    const locks = globalThis.document && globalThis.navigator?.locks;
    this.#refreshing ??= Promise.resolve(locks ? locks.request(this.#options.name, refresh) : refresh()).finally(() => (this.#refreshing = undefined));
    return this.#refreshing;
  }
}

/** The time until a part of the lifetime of tokens has passed. */
function remainingMs(tokens: Stored, part: number): number {
  return tokens.receivedAt + tokens.expires_in * 1000 * part - Date.now();
}
