// The interface of Elkyn's embedded store, on the default tree.

import { createHmac } from "node:crypto";

import type { Subscription } from "./cursor";
import { type Database, open, type Session } from "./database";
import { PhotonError, refuseOptions } from "./error";
import type { TreeSyncOptions } from "./sync";
import type { Tree, TreeEvent } from "./tree";

type Token = string | null | undefined;

/** Where a store keeps its tree. `clusterUrl`, `token`, `paths` and `ca` belong to the mode `embedded`. */
export interface ElkynOptions extends Omit<TreeSyncOptions, "treeUrl"> {
  dataDir?: string;
  /** `embedded` keeps a copy of a server's tree, and sends writes there. */
  mode?: "standalone" | "embedded";
  /** The server's tree port, such as `tcp://host:9000`. */
  clusterUrl?: string;
}

/** A write to a store. */
export interface ElkynEvent {
  type: "change" | "delete";
  /** From the root. */
  path: string;
  value: unknown;
  /** When it was received, in milliseconds since 1970. */
  timestamp: number;
}

/** The writes at and below a path. */
export interface ElkynObservable {
  subscribe(onEvent: (event: ElkynEvent) => void, onError?: (error: unknown) => void): Subscription;
}

const STANDALONE_DIRECTORY = "./data";
const TOKEN_SECONDS = 3600;
const OWNER = "auth !== null && auth.uid === $uid";
const DEFAULT_RULES = { rules: { users: { $uid: { ".read": OWNER, ".write": OWNER } } } };
/** Programs compare these messages. */
const MESSAGES: Record<string, string> = { Denied: "Access denied", Credential: "Authentication failed" };

function toEvents(base: string, { type, path, data }: TreeEvent): ElkynEvent[] {
  const writes: [string, unknown][] = type === "put" ? [["", data]] : Object.entries(data as object);
  return writes.map(([child, value]) => ({
    type: value === null ? "delete" : "change",
    path: `/${`${base}/${path}/${child}`.split("/").filter(Boolean).join("/")}`,
    value,
    timestamp: Date.now(),
  }));
}

function sign(claims: object, secret: string): string {
  const parts = [{ alg: "HS256", typ: "JWT" }, claims];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
}

function checkFilled(name: string, text: unknown): string {
  if (typeof text === "string" && text !== "") return text;
  throw new PhotonError("Invalid", `A ${name} must be a string that is not empty.`);
}

/** A tree whose calls take a token. Until rules are enabled on this object, all calls are allowed. */
export class ElkynStore {
  /** The database that contains the tree. */
  readonly database: Database;
  readonly #tree: Tree;
  readonly #namespace: string | undefined;
  #secret: string | undefined;
  #hasRules = false;

  /** In the mode `standalone`, the directory is `./data` by default, as in Elkyn. Otherwise, the default is memory. */
  constructor(place: string | ElkynOptions = {}) {
    const { dataDir, mode, ...others }: ElkynOptions = typeof place === "string" ? { dataDir: place } : place;
    if (mode === "embedded") {
      const { clusterUrl, token, paths, ca, ...unknown } = others;
      refuseOptions(unknown);
      this.database = open(dataDir, { sync: { treeUrl: checkFilled("clusterUrl", clusterUrl), token, paths, ca } });
    } else if (mode === undefined || mode === "standalone") {
      refuseOptions(others);
      this.database = open(dataDir ?? (mode && STANDALONE_DIRECTORY));
    } else {
      throw new PhotonError("Invalid", "The modes are `standalone` and `embedded`.");
    }
    this.#namespace = new URLSearchParams(others.clusterUrl?.split("?")[1]).get("ns") ?? undefined;
    this.#tree = this.database.tree(this.#namespace);
  }

  /** Further calls accept only tokens that are signed with HS256 and this secret, which is not stored. */
  enableAuth(secret: string): boolean {
    this.#secret = checkFilled("secret", secret);
    return true;
  }

  /** Stores rules, and applies them to all further calls. */
  enableRules(rules: string | { rules: object }): boolean {
    for (const warning of this.#tree.setRules(rules)) process.emitWarning(warning, "RulesWarning");
    return (this.#hasRules = true);
  }

  /** Enables rules that allow each user `/users/<uid>`, and nothing else. */
  setupDefaultRules(): boolean {
    return this.enableRules(DEFAULT_RULES);
  }

  /** Signs a token that is valid for an hour. */
  createToken(uid: string, email?: string | null): string {
    if (!this.#secret) throw new PhotonError("Invalid", "Call `enableAuth` before `createToken`.");
    const now = Math.floor(Date.now() / 1000);
    const claims = { uid: checkFilled("uid", uid), email: email ?? undefined, iat: now, exp: now + TOKEN_SECONDS };
    return sign(claims, this.#secret);
  }

  /** The value at a path, or null. */
  get<T = unknown>(path: string, token?: Token): T | null {
    return this.#as(token, (tree) => tree.get<T>(path));
  }

  /** Like {@link get}, but returns other values than strings as JSON. */
  getString(path: string, token?: Token): string | null {
    const value = this.get(path, token);
    return value === null || typeof value === "string" ? value : JSON.stringify(value);
  }

  /** Replaces the value at a path. */
  set(path: string, value: unknown, token?: Token): boolean {
    this.#as(token, (tree) => tree.set(path, value));
    return true;
  }

  /** Stores a string at a path. */
  setString(path: string, value: string, token?: Token): boolean {
    return this.set(path, value, token);
  }

  /** Removes the value at a path. */
  delete(path: string, token?: Token): boolean {
    return this.set(path, null, token);
  }

  /** Observes the writes at and below a path, which may end in a star. */
  watch(pattern: string, token?: Token): ElkynObservable {
    const base = pattern.replace(/(^|\/)\*{1,2}$/, "");
    if (base.split("/").includes("*")) throw new PhotonError("Invalid", "A star must be the last key of a pattern.");
    return {
      subscribe: (onEvent, onError) => {
        let isInitial = true;
        return this.#as(token, (tree) => tree.watch(base)).subscribe((event) => {
          if (!isInitial) for (const converted of toEvents(base, event)) onEvent(converted);
          isInitial = false;
        }, onError);
      },
    };
  }

  /** Ends the subscriptions, and closes the database. */
  close(): void {
    this.database.close();
  }

  #session(token: Token): Session {
    return token && this.#secret ? this.database.asSigned(token, this.#secret) : this.database.as(token || null);
  }

  #as<T>(token: Token, work: (tree: Tree) => T): T {
    try {
      // A token must be valid even if there are no rules.
      const restricted = token || this.#hasRules ? this.#session(token).tree(this.#namespace) : this.#tree;
      return work(this.#hasRules ? restricted : this.#tree);
    } catch (error) {
      const message = error instanceof PhotonError && MESSAGES[error.code];
      throw message ? new PhotonError((error as PhotonError).code, message, { cause: error }) : error;
    }
  }
}
