// Calls of the addon. `bindings/embedded` defines the operations.

import { Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { isMainThread } from "node:worker_threads";

import { binaryPath } from "./binaries";
import { Cursor } from "./cursor";
import { type ErrorCode, PhotonError } from "./error";
import { decode } from "./values";

/** The process, a session, a tree or a cursor. */
export type Handle = { readonly native: "handle" };
/** JSON, or a new handle. */
export type Reply = string | Handle;
type NativeInbox = { readonly native: "inbox" };

interface Addon {
  process(): Handle;
  call(handle: Handle, operation: string, text: string, json: string): Reply;
  inbox(): [NativeInbox, number];
  start(inbox: NativeInbox, number: number, handle: Handle, operation: string, text: string, json: string): Reply | null;
  take(inbox: NativeInbox): [number, Reply][];
}

/** After so many replies that needed no waiting, timers and sockets get a turn. */
const IMMEDIATE_REPLIES_MAX = 128;

const addon: Addon = require(binaryPath("photondb.node"));

/** The handle that opens databases. */
export const root = addon.process();

// Tools for hot reloading evaluate this module many times.
const EXIT_HOOK = Symbol.for("photondb.exitHook");
if (isMainThread && !Reflect.has(process, EXIT_HOOK)) {
  Reflect.set(process, EXIT_HOOK, true);
  process.on("exit", () => addon.call(root, "exit", "", ""));
}

function checked<T extends Reply>(reply: Reply): T {
  if (typeof reply !== "string" || reply[0] !== "!") return reply as T;
  const space = reply.indexOf(" ");
  const [code, reason] = reply.slice(1, space).split(":");
  throw new PhotonError(code as ErrorCode, reply.slice(space + 1), { reason });
}

function checkText(text: unknown): string {
  if (typeof text === "string") return text;
  const hint = typeof text === "function" ? " A driver's term runs with `term.run(await db.connect(r))`." : "";
  throw new TypeError(`Expected a string, but found ${typeof text}.${hint}`);
}

/** Runs an operation, and blocks until it has ended. */
export function call<T extends Reply = string>(handle: Handle, operation: string, text: string, json = ""): T {
  return checked(addon.call(handle, operation, checkText(text), json));
}

/** Receives the replies for this thread. Its socket keeps the process alive only while some are pending. */
class Inbox {
  readonly #native: NativeInbox;
  readonly #socket: Socket;
  readonly #pending = new Map<number, (reply: Reply) => void>();
  #number = 0;
  #immediateReplies = 0;

  constructor() {
    const [native, fd] = addon.inbox();
    this.#native = native;
    this.#socket = new Socket({ fd, readable: true, writable: false }).on("data", () => this.#deliver()).unref();
  }

  start(handle: Handle, operation: string, text: string, json: string): Reply | Promise<Reply> {
    do this.#number = (this.#number + 1) >>> 0;
    while (this.#pending.has(this.#number));
    const reply = addon.start(this.#native, this.#number, handle, operation, text, json);
    if (reply !== null) return ++this.#immediateReplies % IMMEDIATE_REPLIES_MAX === 0 ? setImmediate(reply) : reply;
    this.#socket.ref();
    return new Promise((resolve) => this.#pending.set(this.#number, resolve));
  }

  #deliver(): void {
    for (const [number, reply] of addon.take(this.#native)) {
      this.#pending.get(number)?.(reply);
      this.#pending.delete(number);
    }
    if (this.#pending.size === 0) this.#socket.unref();
  }
}

let inbox: Inbox | undefined;

/** Runs an operation without blocking the event loop. */
export async function callAsync<T extends Reply = string>(
  handle: Handle,
  operation: string,
  text: string,
  json = "",
): Promise<T> {
  inbox ??= new Inbox();
  return checked<T>(await inbox.start(handle, operation, checkText(text), json));
}

/** Reads the rows behind a handle. */
export function openCursor<T>(handle: Handle): Cursor<T> {
  return new Cursor({
    next: async () => decode<T[] | null>(await callAsync(handle, "next", "")),
    close: () => call(handle, "close", ""),
  });
}
