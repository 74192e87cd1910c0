import { expect, expectAccessible, expectFits, fillPeople, open, query, test } from "./support";

const PEOPLE = 50_000;

test("a slow query is found, and its index is created", async ({ page, request }) => {
  await fillPeople(request, PEOPLE);
  // Queries that differ only in their values are one entry.
  for (const age of [71, 75]) {
    await query(request, `r.db("test").table("people").filter({city: "Perth", age: ${age}}).map(person => r.range(3000).map(n => n.add(person("age"))).sum()).sum()`);
  }
  await open(page, "jobs");
  await page.getByRole("link", { name: "Slow queries" }).click();
  const entry = page.getByRole("listitem").filter({ hasText: 'filter({"age"' }).first();
  await expect(entry).toContainText("2 runs");
  await entry.getByRole("button", { expanded: false }).click();
  await expect(entry.getByRole("list", { name: "Steps" })).toContainText("reads every row");
  await expect(entry).toContainText("by admin from 127.0.0.1");
  await expectAccessible(page, "slow queries");
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "slow queries at 360 px");
  await entry.getByRole("button", { name: "Create index “age”" }).click();
  await expect(page.getByText("The index “age” is ready.")).toBeVisible();
  await expect(entry.getByRole("list", { name: "Steps" })).toContainText("the index `age` finds");
  await expect(entry.getByRole("button", { name: /^Create index/ })).toHaveCount(0);
  await entry.getByRole("button", { name: "Forget" }).click();
  await expect(entry).toHaveCount(0);
});

test("the dashboard shows the last day", async ({ page }) => {
  const now_s = Math.floor(Date.now() / 1000);
  // The server measures once a minute, which would take too long here.
  await page.route("**/api/query", async (route) => {
    if (!route.request().postData()?.includes("stats_history")) return route.fallback();
    const rows = Array.from({ length: 600 }, (_, minute) => [now_s - (600 - minute) * 60, minute % 50, null]);
    return route.fulfill({ json: { kind: "sequence", result: rows, rows: rows.length, more: false, time_ms: 1 } });
  });
  await open(page, "dashboard");
  const load = page.getByRole("region", { name: "Load" });
  await load.getByRole("button", { name: "Last day" }).click();
  await expect(load.getByRole("img", { name: "Queries of the last day" })).toBeVisible();
  await expectAccessible(page, "last day");
  await load.getByRole("button", { name: "Latency" }).click();
  await load.getByRole("img", { name: "Latency of the last day" }).hover();
  await expect(load.getByText("Median")).toHaveCount(2);
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "last day at 360 px");
  await load.getByRole("button", { name: "Now" }).click();
  await expect(load.getByRole("heading")).toHaveText("Documents per second");
});

test("a new server has no measurements yet", async ({ page }) => {
  await open(page, "dashboard");
  const load = page.getByRole("region", { name: "Load" });
  await load.getByRole("button", { name: "Last day" }).click();
  await expect(load.getByText("The server measures once a minute").or(load.getByRole("img"))).toBeVisible();
});

test("the dashboard shows the servers of a cluster", async ({ page }) => {
  const member = (name: string, state: string, behind: number) => ({ id: name, name, state, behind, address: `${name}:29015`, round_trip_sec: null });
  let members = [member("ann", "leader", 0), member("bob", "ready", 0), member("eve", "ready", 0)];
  // The server of these tests belongs to no cluster.
  await page.route("**/api/query", async (route) => {
    if (!route.request().postData()?.includes("replication")) return route.fallback();
    const json = await (await route.fetch()).json();
    return route.fulfill({ json: { ...json, result: { ...json.result, members } } });
  });
  await open(page, "dashboard");
  const servers = page.getByRole("region", { name: "Servers" });
  await expect(servers).toContainText("survives the failure of 1 server");
  members = [...members.slice(0, 2), member("eve", "unreachable", 120)];
  await expect(servers.getByRole("row", { name: "eve" })).toContainText(/Unreachable\s*120/);
  await expect(servers).toContainText("If another server fails");
  await expectAccessible(page, "servers");
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "servers at 360 px");
  members = members.slice(0, 1);
  await expect(servers).toContainText("a single copy");
  await page.unrouteAll({ behavior: "ignoreErrors" });
});
