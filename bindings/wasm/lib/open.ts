import { PhotonError, refuseOptions } from "../../node/lib/error.js";
import { Channel, type StartThread } from "./channel.js";
import { Database } from "./database.js";
import { bytesOf } from "./values.js";

export interface OpenOptions {
  /** MiB for data and queries, from 128 to 3,072. Data can fill half. The default is 1,024. */
  memoryLimitMb?: number;
  /** The longest time for a query, or for a batch of a cursor. The default is 60,000. */
  timeoutMs?: number;
  /** Where `photondb.wasm` is, if not beside the package's scripts. In Node.js, this is a file. */
  wasmUrl?: string | URL;
}

export type Open = (bytes?: Uint8Array | ArrayBuffer | null, options?: OpenOptions) => Promise<Database>;

/** What differs between browsers and Node.js. */
export interface Platform {
  defaultUrl(): URL;
  compile(url: string | URL): Promise<WebAssembly.Module>;
  start: StartThread;
}

/** Databases share compiled code. */
const modules = new Map<string, Promise<WebAssembly.Module>>();

async function loadModule(platform: Platform, url: string | URL): Promise<WebAssembly.Module> {
  const module = modules.get(String(url)) ?? platform.compile(url);
  modules.set(String(url), module);
  try {
    return await module;
  } catch (cause) {
    modules.delete(String(url));
    throw new PhotonError("Failed", `Cannot load PhotonDB's module from ${url} (\`wasmUrl\`). ${cause}`, { cause });
  }
}

function checkRange(name: string, value: number, least: number, most: number): void {
  if (Number.isInteger(value) && value >= least && value <= most) return;
  throw new PhotonError("Invalid", `\`${name}\` must be an integer from ${least} to ${most}.`);
}

export async function openOn(platform: Platform, saved: unknown, options: OpenOptions = {}): Promise<Database> {
  const { memoryLimitMb = 1024, timeoutMs = 60_000, wasmUrl = platform.defaultUrl(), ...unknown } = options;
  refuseOptions(unknown);
  checkRange("memoryLimitMb", memoryLimitMb, 128, 3072);
  checkRange("timeoutMs", timeoutMs, 1, 2 ** 31 - 1);
  // The worker takes a copy, so the caller's buffer stays usable.
  const bytes = bytesOf(saved)?.slice();
  if (!bytes && saved !== undefined && saved !== null) {
    throw new PhotonError("Invalid", "`open` takes the result of `export` as a Uint8Array or ArrayBuffer, and then options.");
  }
  const settings = { module: await loadModule(platform, wasmUrl), memoryLimitMb, timeoutMs };
  const channel = new Channel(platform.start);
  try {
    await channel.request({ id: channel.newId(), operation: "open", settings, bytes }, bytes ? [bytes.buffer] : []);
  } catch (error) {
    channel.close();
    throw error;
  }
  return new Database(channel);
}
