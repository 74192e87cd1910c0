// Requests to a worker, and their replies.

import { PhotonError } from "../../node/lib/error.js";
import type { Reply, Request } from "./messages.js";

/** A worker of a browser or of Node.js. */
export interface Thread {
  postMessage(request: Request, transfer: ArrayBuffer[]): void;
  terminate(): unknown;
  ref?(): void;
  unref?(): void;
}

export type StartThread = (onReply: (reply: Reply) => void, onFailure: (reason: string) => void) => Thread;

/** Keeps a process alive only while replies are pending. */
export class Channel {
  readonly #thread: Thread;
  readonly #pending = new Map<number, (reply: Reply | PhotonError) => void>();
  #lastId = 0;
  #end: PhotonError | undefined;

  constructor(start: StartThread) {
    this.#thread = start(
      (reply) => this.#deliver(reply),
      (reason) => this.close(new PhotonError("Failed", `The database's worker has failed: ${reason}`)),
    );
  }

  newId(): number {
    return (this.#lastId = (this.#lastId + 1) | 0);
  }

  /** Rejects if the reply is an error. */
  async request(request: Request, transfer: ArrayBuffer[] = []): Promise<Reply> {
    if (this.#end) throw this.#end;
    this.post(request, transfer);
    this.#thread.ref?.();
    const reply = await new Promise<Reply | PhotonError>((resolve) => this.#pending.set(request.id, resolve));
    if (reply instanceof PhotonError) throw reply;
    if (reply.code) {
      const response = JSON.parse(reply.json);
      throw new PhotonError(reply.code, response.r[0], { reason: response.reason });
    }
    return reply;
  }

  /** Its reply goes to a pending request with the same id, if any. */
  post(request: Request, transfer: ArrayBuffer[] = []): void {
    if (!this.#end) this.#thread.postMessage(request, transfer);
  }

  close(reason = new PhotonError("Closed", "The database is closed.")): void {
    this.#end ??= reason;
    this.#thread.terminate();
    for (const resolve of this.#pending.values()) resolve(reason);
    this.#pending.clear();
  }

  #deliver(reply: Reply): void {
    this.#pending.get(reply.id)?.(reply);
    this.#pending.delete(reply.id);
    if (this.#pending.size === 0) this.#thread.unref?.();
  }
}
