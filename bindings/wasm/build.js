// Adds the module to `dist`. It is compiled, unless PHOTONDB_WASM names its file.

import { execFileSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";

/** @param {string[]} words */
function cargo(...words) {
  return String(execFileSync("cargo", words, { cwd: import.meta.dirname, stdio: ["ignore", "pipe", "inherit"], maxBuffer: Infinity }));
}

function compile() {
  cargo("wasm");
  const { target_directory } = JSON.parse(cargo("metadata", "--no-deps", "--format-version=1"));
  return join(target_directory, "wasm32-unknown-unknown/wasm/photondb_wasm.wasm");
}

try {
  copyFileSync(process.env["PHOTONDB_WASM"] || compile(), join(import.meta.dirname, "dist/wasm/lib/photondb.wasm"));
} catch (error) {
  console.error(`Cannot build the module: ${error}`);
  console.error("It needs Rust, and `rustup target add wasm32-unknown-unknown`.");
  process.exitCode = 1;
}
