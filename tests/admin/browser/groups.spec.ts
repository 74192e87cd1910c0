import type { Page } from "@playwright/test";
import { createTable, expect, expectComplaint, expectSound, open, query, test } from "./support";

// These tests run at the leader of a cluster of three.

async function apply(page: Page, partition: string, shards: number): Promise<void> {
  await page.getByRole("button", { name: "Change partitioning" }).click();
  const choice = page.getByRole("combobox", { name: /^Partition/ });
  await choice.selectOption({ index: ["none", "key", "prefix"].indexOf(partition) });
  await page.getByRole("spinbutton", { name: /^Shards/ }).fill(String(shards));
  await page.getByRole("button", { name: "Apply" }).click();
}

test("a table moves into groups and back", async ({ page, request }) => {
  await createTable(request, "orders", "r.range(200).map(id => ({id: id}))");
  await open(page, "tables/test/orders/shards");
  await apply(page, "key", 2);
  const groups = page.getByRole("region", { name: "Groups" });
  await expect(groups.getByText("Ready", { exact: true })).toHaveCount(2);
  await expect(groups.getByText("leader", { exact: true })).toHaveCount(2);
  await expect(groups.getByRole("listitem")).toHaveCount(6);
  await expect.poll(async () => (await groups.locator("td.number").allTextContents()).reduce((sum, rows) => sum + Number(rows), 0)).toBe(200);
  await expectSound(page, "groups");

  await open(page, "");
  await expect(page.getByRole("region", { name: "Servers" })).toContainText("A partitioned table also needs");
  await expect(groups.getByText("test.orders")).toHaveCount(2);
  await expect(page.getByText("drivers at 127.0.0.1:")).toContainText("3 servers");
  await expectSound(page, "dashboard");

  await open(page, "tables/test/orders/shards");
  await apply(page, "none", 1);
  await expect(page.getByText("This table has one shard")).toBeVisible();
  await expect(groups).toHaveCount(0);
  expect(await query(request, 'r.table("orders").count()')).toBe(200);
});

test("a refusal is shown in the form", async ({ page, request }) => {
  expectComplaint(/Failed to load resource/);
  await query(request, 'r.tableCreate("logged", {ttl: {field: "at", seconds: 60}})');
  await query(request, 'r.table("logged").config().update({change_log: {}})');
  await open(page, "tables/test/logged/shards");
  await apply(page, "key", 2);
  await expect(page.getByRole("dialog").getByRole("alert")).toContainText("not possible across partitions");
  await expectSound(page, "form");
});

test("a move is shown, and can be cancelled", async ({ page, request }) => {
  await createTable(request, "stuck", "[{id: 1}]");
  const table = 'r.table("stuck")';
  const follower = process.env["PHOTONDB_FOLLOWER_NAME"];
  const pid = Number(process.env["PHOTONDB_FOLLOWER_PID"]);
  const settings = JSON.stringify({ partition: "key", shards: [{ primary_replica: follower, replicas: [follower] }] });
  for (const place of ["jobs", "tables/test/stuck/shards"]) {
    await expect.poll(() => query(request, 'r.db("rethinkdb").table("server_config").count()')).toBe(3);
    // A move to a frozen server cannot end.
    process.kill(pid, "SIGSTOP");
    try {
      expect(await query(request, `${table}.config().update(${settings})`)).toMatchObject({ replaced: 1 });
      await open(page, place);
      await expect(page.getByText(place === "jobs" ? "Moving test.stuck" : "The table is moving")).toBeVisible();
      await expectSound(page, "move");
      const cancel = page.getByRole("button", { name: "Cancel move" });
      await cancel.click();
      await expect(page.getByText("The move is being cancelled.").last()).toBeVisible();
      await expect(cancel).toHaveCount(0);
      expect(await query(request, `${table}.config().hasFields("partition")`)).toBe(false);
    } finally {
      process.kill(pid, "SIGCONT");
    }
  }
});
