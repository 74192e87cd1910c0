import type { Cursor } from "./cursor";
import { call, type Handle, openCursor } from "./native";
import { encodeJson } from "./values";

type Bound = string | number | boolean | null;

/** Selects children, like the parameters of Firebase's REST interface. */
export interface TreeQuery {
  /** `$key`, `$value`, `$priority`, or the path of a field. The other parameters need it. */
  orderBy?: string;
  startAt?: Bound;
  startAfter?: Bound;
  endAt?: Bound;
  endBefore?: Bound;
  equalTo?: Bound;
  limitToFirst?: number;
  limitToLast?: number;
}

/** A write at or below a watched path. */
export interface TreeEvent {
  /** `put` replaces the node, and `patch` the children that `data` names. */
  type: "put" | "patch";
  /** Relative to the watched path. */
  path: string;
  data: unknown;
}

function encodeQuery(query: TreeQuery): string {
  // Without it, the query would select all children.
  if ("equalTo" in query && query.equalTo === undefined) throw new TypeError("`equalTo` is undefined.");
  return encodeJson(query);
}

/** A JSON tree, as one user sees it. Writes block until they are durable. */
export class Tree {
  readonly #handle: Handle;

  constructor(handle: Handle) {
    this.#handle = handle;
  }

  /** The value at a path, or null. */
  get<T = unknown>(path = "/", query: TreeQuery = {}): T | null {
    return JSON.parse(call(this.#handle, "get", path, encodeQuery(query)));
  }

  /** Replaces the value at a path. */
  set(path: string, value: unknown): void {
    call(this.#handle, "set", path, encodeJson(value));
  }

  /** Replaces several children at once. Their names may be paths. */
  update(path: string, children: Record<string, unknown>): void {
    call(this.#handle, "update", path, encodeJson(children));
  }

  /** Adds a child, and returns its key. Later keys sort after earlier ones. */
  push(path: string, value: unknown): string {
    return JSON.parse(call(this.#handle, "push", path, encodeJson(value)));
  }

  /** Removes the value at a path. */
  remove(path: string): void {
    this.set(path, null);
  }

  /** A `put` with the current value, and then an event for each write. */
  watch(path = "/", query: TreeQuery = {}): Cursor<TreeEvent> {
    return openCursor(call<Handle>(this.#handle, "watch", path, encodeQuery(query)));
  }

  /** The whole value, now and after each write. */
  values<T = unknown>(path = "/", query: TreeQuery = {}): Cursor<T | null> {
    return openCursor(call<Handle>(this.#handle, "values", path, encodeQuery(query)));
  }

  /** The text of the rules. */
  rules(): string {
    return JSON.parse(call(this.#handle, "rules", ""));
  }

  /** Stores rules, and returns the warnings about them. */
  setRules(rules: string | { rules: object }): string[] {
    return JSON.parse(call(this.#handle, "set_rules", typeof rules === "string" ? rules : encodeJson(rules)));
  }

  /** Signs a token for `Database.as`. It is valid for an hour, and only for this tree. */
  createToken(uid: string, email?: string | null): string {
    return JSON.parse(call(this.#handle, "token", uid, encodeJson(email ?? null)));
  }
}
