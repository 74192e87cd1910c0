// Packs the package, and installs it with the example in a project outside the checkout.

import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export default function install(): () => void {
  const project = mkdtempSync(join(tmpdir(), "photondb ü "));
  execFileSync("npm", ["pack", "--silent", "--pack-destination", project], { stdio: "inherit" });
  const [archive] = readdirSync(project);
  writeFileSync(join(project, "package.json"), '{"type": "module"}');
  execFileSync("npm", ["install", "--offline", "--no-audit", "--no-fund", `./${archive}`], { cwd: project });
  cpSync("example", project, { recursive: true });
  process.env["PHOTONDB_PROJECT"] = project;
  return () => rmSync(project, { recursive: true });
}
