// An instance of the module. `src/abi` is the other side.

import { type ErrorCode, PhotonError } from "../../node/lib/error.js";
import type { Bytes, Reply, Settings } from "./messages.js";

interface Exports {
  memory: WebAssembly.Memory;
  __stack_pointer: WebAssembly.Global;
  open(memoryMb: number, timeoutMs: number, hasInput: number): void;
  run(id: number, length: number): void;
  send(id: number, length: number): void;
  step(): void;
  save(): void;
  rescue(): void;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** After an exception, only {@link rescue} may be called. */
export class Instance {
  /** The time from the last call to the next {@link step}, or infinity. */
  pauseMs = Infinity;
  readonly #exports: Exports;
  readonly #stackStart: number;
  #input: Bytes[];
  #output: Bytes[] = [];
  #replies: Reply[] = [];

  /** Creates a database, or loads one from pieces of bytes. */
  constructor({ module, memoryLimitMb, timeoutMs }: Settings, pieces: Bytes[]) {
    this.#exports = new WebAssembly.Instance(module, { host: this.#imports() }).exports as unknown as Exports;
    this.#stackStart = this.#exports["__stack_pointer"].value;
    this.#input = [...pieces];
    this.#exports.open(memoryLimitMb, timeoutMs, pieces.length);
  }

  query(operation: "run" | "send", id: number, input: string): Reply[] {
    const bytes = encoder.encode(input);
    this.#input = [bytes];
    this.#exports[operation](id, bytes.length);
    return this.#replies.splice(0);
  }

  step(): Reply[] {
    this.#exports.step();
    return this.#replies.splice(0);
  }

  save(): Bytes[] {
    this.#exports.save();
    return this.#output.splice(0);
  }

  /** The data before the call that has failed. */
  rescue(): Bytes[] {
    this.#exports["__stack_pointer"].value = this.#stackStart;
    this.#output = [];
    this.#exports.rescue();
    return this.#output.splice(0);
  }

  #imports(): WebAssembly.ModuleImports {
    // Addresses above 2 GiB arrive as negative numbers, and the buffer changes when the memory grows.
    const view = (start: number, length: number) => new Uint8Array(this.#exports.memory.buffer, start >>> 0, length);
    const text = (start: number, length: number) => decoder.decode(view(start, length));
    return {
      unix_ms: () => Date.now(),
      monotonic_ms: () => performance.now(),
      random: (start: number, length: number) => crypto.getRandomValues(view(start, length)),
      schedule: (pauseMs: number) => (this.pauseMs = pauseMs),
      input: (start: number, length: number) => this.#read(view(start, length)),
      output: (start: number, length: number) => this.#output.push(view(start, length).slice()),
      respond: (id: number, code: number, codeLength: number, json: number, length: number) => {
        const failure = codeLength > 0 && { code: text(code, codeLength) as ErrorCode };
        this.#replies.push({ id, json: text(json, length), ...failure });
      },
      throw: (code: number, codeLength: number, message: number, length: number) => {
        throw new PhotonError(text(code, codeLength) as ErrorCode, text(message, length));
      },
    };
  }

  #read(target: Bytes): number {
    const piece = this.#input.shift();
    if (!piece) return 0;
    target.set(piece.subarray(0, target.length));
    if (piece.length > target.length) this.#input.unshift(piece.subarray(target.length));
    return Math.min(piece.length, target.length);
  }
}
