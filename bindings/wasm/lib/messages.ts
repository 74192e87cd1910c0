// The messages between a database and its worker.

import type { ErrorCode } from "../../node/lib/error.js";

export type Bytes = Uint8Array<ArrayBuffer>;

export interface Settings {
  module: WebAssembly.Module;
  memoryLimitMb: number;
  timeoutMs: number;
}

/** The operations are the module's exports. All requests of a query have the same id. */
export type Request = { id: number } & (
  | { operation: "open"; settings: Settings; bytes: Bytes | undefined }
  | { operation: "run" | "send"; input: string }
  | { operation: "save" }
);

export interface Reply {
  id: number;
  /** Set if the request has failed. */
  code?: ErrorCode;
  /** A {@link Response}. */
  json: string;
  bytes?: Bytes;
}

/** A response of the driver protocol: its type, its rows or error message, and the notes of a feed. */
export interface Response<Row> {
  t: number;
  r: Row[];
  n?: number[];
}

export const ATOM = 1;
export const PARTIAL = 3;
export const RUNTIME_ERROR = 18;
export const CONTINUE = "[2]";
export const STOP = "[3]";
