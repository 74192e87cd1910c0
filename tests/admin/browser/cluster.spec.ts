import type { APIRequestContext } from "@playwright/test";
import { backupCards, beginRestore, takeBackup } from "./backup-page";
import { tryMishaps } from "./mishaps";
import { type Server, clusterTest as test } from "./servers";
import { createTable, expect, expectComplaint, expectSound, open, press, query } from "./support";

const ELECTION = { timeout: 60_000 };
const LEADER = 'r.db("rethinkdb").table("replication").filter({state: "leader"})("name").nth(0)';

async function createPartitioned(request: APIRequestContext, name: string): Promise<void> {
  await query(request, `r.tableCreate("${name}", {partition: "key", shards: 2, replicas: 3})`);
  await query(request, `r.table("${name}").wait()`);
  expect(await query(request, `r.table("${name}").insert(r.range(100).map(id => ({id: id})))("inserted")`)).toBe(100);
}

/** Waits until another server than the first one leads. */
async function awaitSuccessor(asked: Server): Promise<void> {
  await expect.poll(async () => String(await asked.query(LEADER)), ELECTION).toMatch(/^(two|three)$/);
}

test("a partitioned table is restored with its replicas, and its reads are counted", async ({ page, request }) => {
  await createPartitioned(request, "orders");
  await takeBackup(page);
  await (await beginRestore(page, "test.orders", "test.copy")).click();
  await expect(page.getByText("100 documents are in test.copy now.")).toBeVisible(ELECTION);
  await open(page, "tables/test/copy/shards");
  await expect(page.getByRole("region", { name: "Groups" }).getByRole("listitem")).toHaveCount(6, ELECTION);

  await open(page, "tables");
  const reads = page.getByRole("row", { name: /^orders/ }).locator(".rate").first();
  for (const read of ["getAll(1, 2, 3)", "limit(5)", 'filter(row => row("id").mod(2).eq(0))']) {
    await expect(reads).toHaveText("0", ELECTION);
    await expect(async () => {
      await query(request, `r.table("orders").${read}`);
      expect(parseFloat(await reads.innerText()), read).toBeGreaterThan(0);
    }).toPass({ intervals: [50], timeout: 20_000 });
  }
});

test("a frozen leader is not called healthy, and its backups and events stay listed", async ({ page, request, cluster: [first, second] }) => {
  await createTable(request, "before", "{id: 1}");
  await takeBackup(page);
  await open(page, "dashboard");
  const leader = page.getByRole("region", { name: "Servers" }).getByText("Leader", { exact: true });
  await expect(leader).toBeVisible();

  first.freeze();
  await expect(page.getByText("Unknown", { exact: true })).toBeVisible({ timeout: 15_000 });
  await expect(leader).toHaveCount(0);
  await expectSound(page, "frozen");
  await awaitSuccessor(second);

  expectComplaint(new RegExp(`^asked ${second.url}/|status of 50\\d`));
  await page.goto(`${second.url}/_admin/#/backups`);
  await expect(page.getByText("There may be further backups at one, which cannot be reached.")).toBeVisible(ELECTION);
  first.thaw();
  await expect(page.getByRole("region", { name: "Backups at one" })).toContainText(first.directory, ELECTION);
  await expect(page.getByText("No backups yet.")).toHaveCount(0);
  await expect(backupCards(page)).toHaveCount(0);
  await expectSound(page, "elsewhere");

  await second.query('r.tableCreate("after")');
  await page.goto(`${second.url}/_admin/#/logs/audit`);
  const events = page.getByRole("row").filter({ hasText: /test\.(before|after)/ });
  await expect(events).toHaveText([/(two|three).*test\.after/, /one.*test\.before/]);
  await expectSound(page, "audit");
  await page.getByRole("link", { name: "Messages" }).click();
  await expect(page.getByRole("columnheader", { name: "Server" })).toBeVisible();
  await expect(page.getByRole("cell", { name: "one", exact: true }).first()).toBeVisible();
});

test("Jobs lists the queries of all servers, and stops them", async ({ page, cluster: [, second, third] }) => {
  // The leader runs what a follower receives, unless it may be outdated.
  const endless = (mark: string, table: string): string => `r.do("${mark}", () => ${table}.count().do(() => r.range(1e15).sum()))`;
  await second.query('r.tableCreate("work")');
  await second.query('r.table("work").wait()');
  const ended = [second.query(endless("passed on", 'r.table("work")')), third.query(endless("local", 'r.table("work", {readMode: "outdated"})'))];
  await open(page, "jobs");
  await expect(page.getByRole("columnheader", { name: "Server" })).toBeVisible();
  for (const mark of ["passed on", "local"]) {
    const job = page.getByRole("row").filter({ hasText: mark });
    await expect(job.getByRole("cell").nth(1)).toHaveText(/^(one|two|three)$/);
    await press(job, "Stop");
    await expect(job).toHaveCount(0);
  }
  expect(await Promise.all(ended)).toMatchObject([{ message: expect.stringContaining("terminated") }, { message: expect.stringContaining("terminated") }]);
});

test("the form for partitioning survives mishaps", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "moved",
    prepare: (name) => createTable(request, name, "{id: 1}"),
    fill: async (name) => {
      await open(page, `tables/test/${name}/shards`);
      await press(page, "Change partitioning");
      await page.getByRole("combobox", { name: /^Partition/ }).selectOption("key");
      return page.getByRole("button", { name: "Apply" });
    },
    count: (name) => query(request, `r.branch(r.table("${name}").config().hasFields("partition"), 1, 0)`),
    rival: { act: (name) => query(request, `r.tableDrop("${name}")`), refusal: /does not exist/ },
  });
});
