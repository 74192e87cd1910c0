// The entry point for browsers. Bundlers recognise the two `new URL` expressions, and copy their files.

import { type Open, openOn, type Platform } from "./open.js";

export * from "./exports.js";

const platform: Platform = {
  defaultUrl: () => new URL("./photondb.wasm", import.meta.url),

  async compile(url) {
    const response = await fetch(url);
    const type = response.headers.get("content-type");
    if (!response.ok) throw new Error(`The server has answered with status ${response.status}.`);
    if (type?.startsWith("text/html")) throw new Error("The server has answered with an HTML page.");
    if (type === "application/wasm") return WebAssembly.compileStreaming(response);
    return WebAssembly.compile(await response.arrayBuffer());
  },

  start(onReply, onFailure) {
    const worker = new Worker(new URL("./browser-worker.js", import.meta.url), { type: "module", name: "photondb" });
    worker.addEventListener("message", (event) => onReply(event.data));
    worker.addEventListener("error", (event) => onFailure(event.message || "its script is missing or blocked."));
    return worker;
  },
};

/** Starts an empty database, or one with the bytes that `export` has returned. */
export const open: Open = (bytes, options) => openOn(platform, bytes, options);
