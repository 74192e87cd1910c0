// Adds the addon and the server's program to `dist`. They are compiled, unless PHOTONDB_ARTIFACTS names their folder.
// The package's manifest is at the root of the repository, because npm installs nothing else from a git URL.

import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync } from "node:fs";
import { join } from "node:path";

function compile() {
  const options = { cwd: import.meta.dirname, stdio: ["ignore", "pipe", "inherit"], maxBuffer: Infinity };
  const cargo = (words) => execFileSync("cargo", words.split(" "), options);
  cargo("build --release --locked -p photondb -p photondb-node --features photondb/sql");
  const { target_directory } = JSON.parse(cargo("metadata --no-deps --format-version 1"));
  return join(target_directory, "release");
}

try {
  const artifacts = process.env.PHOTONDB_ARTIFACTS || compile();
  const library = `libphotondb_node.${process.platform === "darwin" ? "dylib" : "so"}`;
  for (const [built, packed] of [[library, "photondb.node"], ["photondb", "photondb"]]) {
    if (!existsSync(join(artifacts, built))) throw new Error(`${join(artifacts, built)} does not exist`);
    copyFileSync(join(artifacts, built), join(import.meta.dirname, "dist", packed));
  }
} catch (error) {
  console.error(`Cannot build PhotonDB: ${error.message}`);
  console.error("It needs Rust, a C compiler and make, or the absolute path of built files in PHOTONDB_ARTIFACTS.");
  process.exitCode = 1;
}
