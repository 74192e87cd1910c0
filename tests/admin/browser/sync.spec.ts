import { createTable, expect, expectSound, open, query, test } from "./support";

test("a change log is turned on, limited and turned off", async ({ page, request }) => {
  const setting = (): Promise<unknown> => query(request, 'r.table("orders").config()("change_log").default(null)');
  await createTable(request, "orders", "{id: 0}");
  await open(page, "tables/test/orders/settings");
  const log = page.getByRole("form", { name: "Change log" });
  await log.getByRole("button", { name: "Turn on" }).click();
  await expect(log).toContainText("0 changes");
  expect(await setting()).toEqual({ keep_seconds: 604_800, keep_bytes: 2 ** 30 });

  await query(request, 'r.table("orders").insert([{id: 1}, {id: 2}])');
  await expect(log).toContainText("2 changes");
  await expect(log).toContainText("Oldest change");
  await expect(log).toContainText((await query(request, 'r.table("orders").status()("change_log")("latest")')) as string);
  await expectSound(page, "log");

  await log.getByLabel("Days to keep").fill("0");
  await log.getByRole("button", { name: "Set the limits" }).click();
  await expect(log.getByRole("alert")).toContainText("above 0");
  await log.getByLabel("Days to keep").fill("0.5");
  await log.getByLabel("MiB to keep").fill("2");
  await log.getByRole("button", { name: "Set the limits" }).click();
  await expect(page.getByText("The limits are set.")).toBeVisible();
  // Neither new limits nor other settings empty the log.
  await page.getByLabel("Durability").selectOption("hard");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await expect(page.getByText("Saved.")).toBeVisible();
  await page.reload();
  await expect(log).toContainText("2 changes");
  await expect(log.getByLabel("Days to keep")).toHaveValue("0.5");

  await log.getByRole("button", { name: "Turn off" }).click();
  expect(await setting()).toEqual({ keep_seconds: 43_200, keep_bytes: 2 ** 21 });
  await page.getByRole("button", { name: "Delete the log" }).click();
  await expect(log.getByRole("button", { name: "Turn on" })).toBeVisible();
  await expect(page.getByRole("dialog")).toHaveCount(0);
  expect(await setting()).toBeNull();
});

test("a replica is listed while it is connected", async ({ page, request }) => {
  await createTable(request, "tasks", "[{id: 1}, {id: 2}, {id: 3}]");
  await open(page, "jobs/replicas");
  const replicas = page.getByRole("table", { name: "Replicas" });
  await expect(replicas).toContainText("No replica is connected.");

  const connection = await page.evaluateHandle(async () => {
    const socket = new WebSocket(`ws://${location.host}/api/sync`);
    await new Promise((resolve) => socket.addEventListener("open", resolve));
    const TABLE = 15;
    const shapes = ["tasks", "missing"].map((name) => ({ query: JSON.stringify([TABLE, [name]]), digests: "0".repeat(16) }));
    // The second key is taken.
    const mutations = [4, 1].map((id) => ({ id: String(id), writes: [{ db: "test", table: "tasks", key: id, old: null, new: { id } }] }));
    socket.send(JSON.stringify({ type: "follow", shapes }));
    socket.send(JSON.stringify({ type: "push", mutations }));
    return socket;
  });
  await expect(replicas.getByRole("cell")).toHaveText([/admin/, "live", "test.tasks 1 shape refused", "127.0.0.1", "photon", "4", "2", "1", /\d/]);
  await expectSound(page, "replicas");

  await connection.evaluate((socket) => socket.close());
  await expect(replicas).toContainText("No replica is connected.");
});
