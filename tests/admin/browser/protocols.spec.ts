import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, open, query, test } from "./support";

const BLOCKS = readFileSync(process.env["PHOTONDB_PAGE"] ?? "", "utf8").split("```");
const block = (start: string): string => BLOCKS.find((text) => text.startsWith(start))?.replace(/^\w+\n/, "") ?? "";

test("the page's changefeed sees what its SQL and Redis commands write", async ({ page, request }) => {
  await query(request, 'r.tableCreate("films")');
  await query(request, 'r.table("films").insert({id: 1, title: "Alien"})');
  await open(page, "tables");
  const logged: string[] = [];
  page.on("console", (message) => logged.push(message.text()));
  await page.evaluate(`${block("js\n")}; new Promise((resolve) => feed.addEventListener("open", () => resolve(0)))`);
  const lines = block("sh\npsql").trim().split("\n");
  expect(lines.length).toBeGreaterThan(2);
  for (const line of lines) {
    const command = line.replace("5432", process.env["PHOTONDB_TEST_POSTGRES_PORT"] ?? "").replace("6379", process.env["PHOTONDB_TEST_RESP_PORT"] ?? "");
    expect(execFileSync("bash", ["-c", command], { encoding: "utf8" }).trim(), line).toBe(line.split("  # ")[1]);
  }
  await expect.poll(() => logged).toContain("Dune");
});
