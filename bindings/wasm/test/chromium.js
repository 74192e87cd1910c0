import { readFile } from "node:fs/promises";
import { extname, join } from "node:path";
import { once } from "node:events";
import { createServer } from "node:http";

import { chromium } from "playwright-core";

/** Like some static hosts, this has no type for `.wasm`. @type {Record<string, string>} */
const TYPES = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css" };

/** Starts a browser that reaches no other host. */
export function launch() {
  const args = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"];
  return chromium.launch({ executablePath: process.env["PHOTONDB_CHROMIUM"], args });
}

/** Opens a port on the loopback address. @param {import("node:net").Server} server */
export async function listen(server) {
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return /** @type {import("node:net").AddressInfo} */ (server.address()).port;
}

/** Serves a folder, with an empty page for missing files. Returns its URL. @param {string} folder */
export async function serve(folder) {
  const server = createServer(async (request, response) => {
    const { pathname } = new URL(request.url ?? "", "http://127.0.0.1");
    const content = await readFile(join(folder, pathname)).catch(() => undefined);
    response.setHeader("content-security-policy", "script-src 'self' 'wasm-unsafe-eval'");
    response.setHeader("content-type", TYPES[content ? extname(pathname) : ".html"] ?? "application/octet-stream");
    response.end(content ?? "<!doctype html>");
  });
  return `http://127.0.0.1:${await listen(server)}`;
}
