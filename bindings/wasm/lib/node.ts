// The entry point for Node.js.

import { readFile } from "node:fs/promises";
// Test environments replace the global class.
import { URL } from "node:url";
import { Worker } from "node:worker_threads";

import { type Open, openOn, type Platform } from "./open.js";

export * from "./exports.js";

const platform: Platform = {
  defaultUrl: () => new URL("./photondb.wasm", import.meta.url) as globalThis.URL,

  async compile(url) {
    const location = String(url);
    return WebAssembly.compile(await readFile(location.startsWith("file:") ? new URL(location) : location));
  },

  start(onReply, onFailure) {
    // Flags such as `--input-type` do not suit the worker. Its call stack must fill before the module's own stack.
    const options = { execArgv: [], resourceLimits: { stackSizeMb: 1 } };
    return new Worker(new URL("./node-worker.js", import.meta.url), options)
      .on("message", onReply)
      .on("error", (error) => onFailure(error.message));
  },
};

/** Starts an empty database, or one with the bytes that `export` has returned. */
export const open: Open = (bytes, options) => openOn(platform, bytes, options);
