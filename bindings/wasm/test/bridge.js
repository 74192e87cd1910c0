// A driver port for a database in Chromium, on which `tests/webassembly` replays the recorded answers.
// Prints the port, and ends with its standard input.

import { createHmac, pbkdf2Sync } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";

import { launch, listen, serve } from "./chromium.js";

const MAGIC_BYTES = 4;
const HEADER_BYTES = 12;
const SERVER_KEY = createHmac("sha256", pbkdf2Sync("", "salt", 1, 32, "sha256")).update("Server Key").digest();

/** Where the replies to each query go. @type {Map<number, (json: string) => void>} */
const routes = new Map();
const browser = await launch();
const page = await browser.newPage();
await page.goto(await serve("dist"));
const session = await page.context().newCDPSession(page);
await session.send("Runtime.enable");
await session.send("Runtime.addBinding", { name: "reply" });
session.on("Runtime.bindingCalled", ({ payload }) => {
  const { id, json } = JSON.parse(payload);
  routes.get(id)?.(json);
});
await page.evaluate(`(async () => {
  const module = await WebAssembly.compile(await (await fetch("/wasm/lib/photondb.wasm")).arrayBuffer());
  self.worker = new Worker("/wasm/lib/browser-worker.js", { type: "module" });
  worker.postMessage({ id: -1, operation: "open", settings: { module, memoryLimitMb: 1024, timeoutMs: 60000 } });
  await new Promise((resolve) => (worker.onmessage = resolve));
  worker.onmessage = (event) => reply(JSON.stringify(event.data));
})()`);

/** @param {number} id @param {string} input */
function send(id, input) {
  const expression = `worker.postMessage(${JSON.stringify({ id, operation: "send", input })})`;
  // This fails once the browser is closed.
  session.send("Runtime.evaluate", { expression }).catch(() => {});
}

/** @param {import("node:net").Socket} socket @param {number} length @returns {Promise<Buffer>} */
async function read(socket, length) {
  for (;;) {
    const bytes = socket.read(length);
    if (bytes) return bytes;
    await once(socket, "readable");
  }
}

/** Plays the server of SCRAM with an empty password. @param {import("node:net").Socket} socket */
async function logIn(socket) {
  const answer = (authentication = "") => socket.write(`${JSON.stringify({ success: true, authentication })}\0`);
  const receive = async () => {
    let text = "";
    while (!text.endsWith("\0")) text += await read(socket, 1);
    return JSON.parse(text.slice(0, -1)).authentication;
  };
  await read(socket, MAGIC_BYTES);
  answer();
  const first = (await receive()).slice("n,,".length);
  const challenge = `${first.split(",")[1]},s=${btoa("salt")},i=1`;
  answer(challenge);
  const [last] = (await receive()).split(",p=");
  answer(`v=${createHmac("sha256", SERVER_KEY).update(`${first},${challenge},${last}`).digest("base64")}`);
}

const server = createServer({ noDelay: true }, async (socket) => {
  /** @type {Map<bigint, number>} */
  const ids = new Map();
  socket.on("close", () => ids.forEach((id) => send(id, "[3]")));
  try {
    await logIn(socket);
    for (;;) {
      const header = await read(socket, HEADER_BYTES);
      const query = String(await read(socket, header.readUInt32LE(8)));
      const id = ids.get(header.readBigUInt64LE()) ?? routes.size;
      ids.set(header.readBigUInt64LE(), id);
      routes.set(id, (json) => {
        if (!json.startsWith('{"t":3,')) ids.delete(header.readBigUInt64LE());
        header.writeUInt32LE(Buffer.byteLength(json), 8);
        if (socket.writable) socket.write(Buffer.concat([header, Buffer.from(json)]));
      });
      // The worker runs queries in their order, so `NOREPLY_WAIT` has nothing to wait for.
      if (query === "[4]") routes.get(id)?.('{"t":4,"r":[]}');
      else send(id, query);
    }
  } catch {
    socket.destroy();
  }
});
console.log(await listen(server));
await once(process.stdin.resume(), "end");
await browser.close();
