// The installed package.

import { execFileSync } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";

import type * as Package from "@photondb/wasm";
import { onTestFinished } from "vitest";

export const project = process.env["PHOTONDB_PROJECT"] as string;
export const installed = createRequire(join(project, "package.json"));

/** Opens a database until the test ends. */
export const open: typeof Package.open = async (bytes, options) => {
  const db = await installed("@photondb/wasm").open(bytes, options);
  onTestFinished(() => db.close());
  return db;
};

/** A database with an empty table `t`. */
export async function withTable(options?: Package.OpenOptions): Promise<Package.Database> {
  const db = await open(null, options);
  await db.run("r.tableCreate('t')");
  return db;
}

/** Returns the output of a program, which must end by itself. */
export function node(source: string, ...flags: string[]): string {
  return String(execFileSync("node", [...flags, "--input-type=module", "--eval", source], { cwd: project, timeout: 240_000 }));
}
