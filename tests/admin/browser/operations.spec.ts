import { createTable, expect, expectAccessible, expectFits, fillPeople, open, query, test } from "./support";

const PEOPLE = 50_000;

test("a slow query is found, and its index is created", async ({ page, request }) => {
  await fillPeople(request, PEOPLE);
  // Queries that differ only in their values are one entry.
  for (const age of [71, 75]) {
    await query(request, `r.db("test").table("people").filter({age: ${age}}).map(person => r.range(3000).map(n => n.add(person("age"))).sum()).sum()`);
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
  await page.getByRole("dialog").getByRole("button", { name: "Create index" }).click();
  await expect(page.getByText("The index “age” is ready.")).toBeVisible();
  await expect(entry.getByRole("list", { name: "Steps" })).toContainText("the index age finds");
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

test("the dashboard loads although the browser's language is no valid tag", async ({ page }) => {
  await page.addInitScript(() => Object.defineProperty(Navigator.prototype, "language", { get: () => "en-US@posix" }));
  await open(page, "dashboard");
  await expect(page.getByRole("region", { name: "Issues" })).toBeVisible();
});

test("the dashboard shows the servers of a cluster", async ({ page }) => {
  const member = (name: string, state: string, behind: number, shards = 0) => ({ id: name, name, state, behind, shards, address: `${name}:29015`, round_trip_sec: null });
  let members = [member("ann", "leader", 0), member("bob", "ready", 0), member("eve", "ready", 0)];
  let sharding = { ready_min: null as number | null, unavailable: false };
  // The server of these tests belongs to no cluster.
  await page.route("**/api/query", async (route) => {
    if (!route.request().postData()?.includes("replication")) return route.fallback();
    const json = await (await route.fetch()).json();
    return route.fulfill({ json: { ...json, result: { ...json.result, members, sharding } } });
  });
  await open(page, "dashboard");
  const servers = page.getByRole("region", { name: "Servers" });
  await expect(servers).toContainText("survives the failure of 1 server");
  await expect(servers.getByRole("columnheader", { name: "Shards" })).toHaveCount(0);
  members = [member("ann", "leader", 0, 2), member("bob", "ready", 0, 1), member("eve", "ready", 0, 1)];
  sharding = { ready_min: 1, unavailable: false };
  await expect(servers).toContainText("Some shards have only one ready replica");
  await expect(servers).not.toContainText("The cluster survives");
  await expect(servers.getByRole("columnheader", { name: "Shards" })).toBeVisible();
  members = [...members.slice(0, 2), member("eve", "unreachable", 120, 1)];
  await expect(servers.getByRole("row", { name: "eve" })).toContainText(/Unreachable\s*1\s*120/);
  await expect(servers).toContainText("If another server fails");
  await expectAccessible(page, "servers");
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "servers at 360 px");
  members = members.slice(0, 1);
  await expect(servers).toContainText("a single copy");
  members = [member("ann", "ready", 0), member("bob", "unreachable", 0), member("eve", "unreachable", 0)];
  await expect(servers).toContainText("The cluster has no leader");
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("a table with several shards lists them", async ({ page, request }) => {
  await query(request, 'r.db("test").tableCreate("whole")');
  await query(request, 'r.db("test").tableCreate("divided", {shards: 2})');
  await open(page, "tables/test/divided");
  await page.getByRole("link", { name: "Shards" }).click();
  const rows = page.getByRole("table", { name: "Shards" }).getByRole("row");
  await expect(rows).toHaveText([/Estimated documents/, /1\s*0\s*photon\s*ready\s*primary/, /2\s*0\s*photon\s*ready\s*primary/]);
  await expectAccessible(page, "shards");
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "shards at 360 px");
  const checked = page.waitForResponse((response) => response.request().postData()?.includes('\\"whole\\").status()') ?? false);
  await open(page, "tables/test/whole");
  await checked;
  await expect(page.getByRole("heading", { name: "whole" })).toBeVisible();
  await expect(page.getByRole("link", { name: "Shards" })).toHaveCount(0);
});

test("backfills and builds show their progress, and timers their failures", async ({ page }) => {
  const failure = { key: "<b>7</b>", attempts: 3, error: "division by zero", retry_in_sec: 4 };
  const table = { db: "test", table: "people" };
  const result = [
    { id: ["backfill", "1"], type: "backfill", duration_sec: 4, servers: ["ann", "bob"], info: { ...table, source_server: "ann", destination_server: "bob", progress: 0.25 } },
    { id: ["index_construction", "2"], type: "index_construction", duration_sec: 2, servers: ["ann"], info: { ...table, index: "age", progress: 0.5 } },
    { id: ["view_construction", "3"], type: "view_construction", duration_sec: null, servers: ["ann"], info: { ...table, progress: 0.75 } },
    { id: ["timers", "4"], type: "timers", duration_sec: null, servers: ["ann"], info: { ...table, function: "greet", next_at: null, failing: 1, failures: [failure] } },
  ];
  await page.route("**/api/query", (route) => {
    if (!route.request().postData()?.includes("photondb-admin-jobs")) return route.fallback();
    return route.fulfill({ json: { kind: "atom", result, rows: 1, more: false, time_ms: 1 } });
  });
  await open(page, "jobs");
  const backfill = page.getByRole("row", { name: "Copying test.people from ann to bob" });
  await expect(backfill.getByRole("progressbar")).toHaveJSProperty("value", 0.25);
  await expect(backfill.getByRole("button")).toHaveCount(0);
  await expect(page.getByRole("row", { name: "Building index age" }).getByRole("progressbar")).toHaveJSProperty("value", 0.5);
  await expect(page.getByRole("row", { name: "Building view test.people" }).getByRole("progressbar")).toHaveJSProperty("value", 0.75);
  await expect(page.getByRole("row", { name: "Timers of test.people call greet" })).toContainText(/Row "<b>7<\/b>": 3 attempts.*division by zero/s);
  await expectAccessible(page, "backfills");
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "backfills at 360 px");
});

test("an open transaction is listed and rolled back", async ({ page, request }) => {
  await createTable(request, "accounts", "[]");
  await open(page, "jobs");
  const id = await query(request, 'r.db("rethinkdb").table("transactions").insert({})("generated_keys")(0)');
  const insert = { query: 'r.table("accounts").insert([{id: 1}, {id: 2}])', options: { read_mode: { transaction: id } } };
  expect((await request.post("/api/query", { data: insert })).ok()).toBe(true);
  const row = page.getByRole("row", { name: `Open transaction ${id}` });
  await expect(row).toContainText(/1 query, 2 uncommitted changes, idle for .*admin\s+127\.0\.0\.1/s);
  await expectAccessible(page, "transactions");
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "transactions at 360 px");
  await row.getByRole("button", { name: "Roll back" }).click();
  await expect(page.getByText("The transaction is being rolled back.")).toBeVisible();
  await expect(row).toHaveCount(0);
  expect((await request.post("/api/query", { data: insert })).ok()).toBe(false);
  expect(await query(request, 'r.table("accounts").count()')).toBe(0);
});
