// The work of a worker: answers requests, times background steps, and replaces an instance that has failed.

import { PhotonError } from "../../node/lib/error.js";
import { Instance } from "./instance.js";
import { type Bytes, type Reply, type Request, RUNTIME_ERROR, type Settings } from "./messages.js";

/** After a failed step, queries get this long to remove its cause. */
const RETRY_MS = 10_000;
/** Longer timers would fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

type Post = (reply: Reply, transfer: ArrayBuffer[]) => void;

function explain(thrown: unknown): PhotonError {
  if (thrown instanceof PhotonError) return thrown;
  // Engines differ in the class of this error.
  if (/call stack|recursion/i.test(String(thrown))) {
    return new PhotonError("ReqlResourceLimitError", "The query or a value is nested too deep for the call stack.");
  }
  if (thrown instanceof RangeError) return new PhotonError("ReqlResourceLimitError", `Out of memory: ${thrown.message}.`);
  return new PhotonError("Panic", `PhotonDB has failed, which is a bug: ${thrown}.`);
}

function join(pieces: Bytes[]): Bytes {
  const bytes = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
  let offset = 0;
  for (const piece of pieces) {
    bytes.set(piece, offset);
    offset += piece.length;
  }
  return bytes;
}

export class Host {
  readonly #post: Post;
  /** The requests without a reply. */
  readonly #waiting = new Set<number>();
  #settings!: Settings;
  /** The running database, the bytes from which the next call loads it, or why it is lost. */
  #state: Instance | Bytes[] | PhotonError = [];
  #timer: ReturnType<typeof setTimeout> | undefined;
  #timerDue = Infinity;
  #retryDue = 0;

  constructor(post: Post) {
    this.#post = post;
  }

  receive(request: Request): void {
    const { id } = request;
    this.#waiting.add(id);
    try {
      if (request.operation === "open") {
        this.#settings = request.settings;
        this.#state = request.bytes ? [request.bytes] : [];
        this.#reply(this.#call(() => [{ id, json: "" }]));
      } else if (request.operation === "save") {
        const pieces = Array.isArray(this.#state) ? this.#state : this.#call((instance) => instance.save());
        this.#reply([{ id, json: "", bytes: join(pieces) }]);
      } else {
        this.#reply(this.#call((instance) => instance.query(request.operation, id, request.input)));
      }
    } catch (thrown) {
      if (this.#waiting.has(id)) this.#fail(id, explain(thrown));
    }
  }

  #call<T>(work: (instance: Instance) => T): T {
    if (this.#state instanceof PhotonError) throw this.#state;
    if (Array.isArray(this.#state)) this.#state = new Instance(this.#settings, this.#state);
    const instance = this.#state;
    try {
      const result = work(instance);
      this.#schedule(instance.pauseMs);
      return result;
    } catch (thrown) {
      const error = this.#rescue(instance, explain(thrown));
      for (const id of this.#waiting) this.#fail(id, error);
      throw error;
    }
  }

  #rescue(instance: Instance, { code, message }: PhotonError): PhotonError {
    try {
      this.#state = instance.rescue();
      return new PhotonError(code, `${message} That work was undone, and open cursors and transactions have ended.`);
    } catch (thrown) {
      return (this.#state = new PhotonError("Failed", `${message} The data is lost: ${explain(thrown).message}`));
    }
  }

  /** Only moves the timer forward, so that frequent queries do not keep it from firing. */
  #schedule(pauseMs: number): void {
    const due = Math.max(performance.now() + pauseMs, this.#retryDue);
    if (due >= this.#timerDue) return;
    clearTimeout(this.#timer);
    this.#timerDue = due;
    this.#timer = setTimeout(() => this.#step(), Math.min(Math.max(due - performance.now(), 0) + 1, TIMER_MS_MAX));
  }

  #step(): void {
    this.#timerDue = Infinity;
    try {
      this.#reply(this.#call((instance) => instance.step()));
    } catch (thrown) {
      console.error(`PhotonDB's background work has failed. ${explain(thrown).message}`);
      this.#retryDue = performance.now() + RETRY_MS;
    }
  }

  #fail(id: number, { code, message }: PhotonError): void {
    this.#reply([{ id, code, json: JSON.stringify({ t: RUNTIME_ERROR, r: [message] }) }]);
  }

  #reply(replies: Reply[]): void {
    for (const reply of replies) {
      this.#waiting.delete(reply.id);
      this.#post(reply, reply.bytes ? [reply.bytes.buffer] : []);
    }
  }
}
