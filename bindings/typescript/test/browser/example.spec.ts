import { expect, test } from "@playwright/test";
import { Cluster } from "../servers.js";
import { add, goOffline, inspect, lists, PASSWORD, signUp, start, stop, stored, tasks } from "./example.js";

test.afterEach(stop);

test("two users, two tabs, and no network", async ({ browser }) => {
  const url = await start();
  const ida = await signUp(browser, url, "ida@example.com");
  const tab = await ida.context().newPage();
  await tab.goto(url);

  await test.step("two tabs stay in sync", async () => {
    await add(ida, "New list", "Weekend trip");
    for (const text of ["Book the cabin", "Buy <b>ferry</b> tickets"]) await add(ida, "New task", text);
    await expect(tasks(tab)).toHaveText(["Book the cabin", "Buy <b>ferry</b> tickets"]);
    await tab.getByLabel("Book the cabin", { exact: true }).click();
    await expect(ida.getByLabel("Book the cabin", { exact: true })).toBeChecked();
    await tab.getByRole("button", { name: "Delete Buy" }).click();
    await expect(tasks(ida)).toHaveText(["Book the cabin"]);
    await add(tab, "New list", "Work");
  });

  const max = await signUp(browser, ida.url(), "max@example.com");
  await test.step("a list is private until it is shared", async () => {
    await max.getByRole("button", { name: "Join the list" }).click();
    await expect(max.getByRole("heading")).toHaveText("This list is not available");
    await ida.getByLabel("Shared").click();
    await expect(lists(max)).toHaveText(["Weekend trip Shared"]);
    await add(max, "New task", "Pack the rain jackets");
    await expect(tasks(ida)).toHaveText(["Book the cabin", "Pack the rain jackets"]);
    await inspect(ida, "lists");
  });

  await test.step("a list that is private again disappears, and an offline write to it is rejected", async () => {
    await goOffline(max);
    await add(max, "New task", "Bring a map");
    await ida.getByLabel("Shared").click();
    await expect(ida.getByLabel("Shared")).not.toBeChecked();
    await expect(ida.getByRole("status")).toHaveText("Up to date");
    await max.context().setOffline(false);
    await expect(lists(max)).toHaveCount(0);
    expect(await stored(max)).not.toMatch(/Weekend trip|cabin/);
    await max.reload();
    await expect(max.getByRole("alert")).toContainText("“Bring a map” was not saved.");
    await inspect(max, "rejected");
    await max.getByRole("button", { name: "Dismiss" }).click();
    await expect(max.getByRole("alert")).toHaveCount(0);
  });

  await test.step("both tabs write offline, also after a reload", async () => {
    await goOffline(ida);
    await add(ida, "New task", "Charge the camera");
    await expect(tasks(ida)).toHaveCount(3);
    await ida.reload();
    await lists(tab).first().click();
    await expect(tasks(tab)).toHaveCount(3);
    await add(tab, "New task", "Water the plants");
    await expect(tasks(ida)).toHaveText(["Book the cabin", "Pack the rain jackets", "Charge the camera", "Water the plants"]);
    await expect(ida.getByRole("status")).toHaveText("Offline · 2 pending");
    await expect(ida.getByText("Pending", { exact: true })).toHaveCount(2);
    await inspect(ida, "offline");
  });

  await test.step("a logout deletes the rows in all tabs, and the writes wait for the user's return", async () => {
    await tab.getByRole("button", { name: "Log out" }).click();
    await expect(ida.getByRole("heading")).toHaveText("Log in to your lists");
    await expect.poll(() => stored(ida)).not.toMatch(/Weekend trip|cabin/);
    expect(await stored(ida, "own")).toContain("Charge the camera");
    await ida.context().setOffline(false);
    await inspect(ida, "login");
    await ida.getByLabel("Email").fill("ida@example.com");
    await ida.getByLabel("Password").fill(PASSWORD);
    await ida.keyboard.press("Enter");
    await expect(lists(tab)).toHaveText(["Weekend trip", "Work"]);
    await expect(tab.getByRole("status")).toHaveText("Up to date");
    await expect(tasks(tab)).toHaveCount(4);
    ida.once("dialog", (dialog) => dialog.accept());
    await ida.getByRole("button", { name: "Delete list" }).click();
    await expect(lists(tab)).toHaveText(["Work"]);
  });

  await test.step("the rules accept a task in a list that was also created offline", async () => {
    await goOffline(max);
    await add(max, "New list", "Garden");
    await add(max, "New task", "Mow the lawn");
    await expect(max.getByRole("status")).toHaveText("Offline · 2 pending");
    await max.context().setOffline(false);
    await expect(max.getByRole("status")).toHaveText("Up to date");
    await expect(tasks(max)).toHaveText(["Mow the lawn"]);
  });
});

test("the leader of three servers is killed", async ({ browser }) => {
  const cluster = new Cluster();
  try {
    const leader = await (await cluster.start()).leader();
    const url = await start({ PHOTONDB_URLS: [leader, ...cluster.servers.filter((server) => server !== leader)].map((server) => server.url).join(",") });
    const ida = await signUp(browser, url, "ida@example.com");
    await add(ida, "New list", "Secret plans");
    await add(ida, "New task", "Secret present");
    await add(ida, "New list", "Errands");
    await add(ida, "New task", "Before");
    await ida.getByLabel("Shared").click();
    const max = await signUp(browser, ida.url(), "max@example.com");
    let received = "";
    max.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => (received += String(payload))));
    const socket = max.waitForEvent("websocket");
    await max.reload();
    expect(new URL((await socket).url()).port).toBe(new URL(leader.url).port);
    await max.getByRole("button", { name: "Join the list" }).click();
    await expect(tasks(max)).toHaveText(["Before"]);
    await goOffline(max);
    await max.getByLabel("Before", { exact: true }).click();
    await add(max, "New task", "Offline");
    await expect(max.getByRole("status")).toHaveText("Offline · 2 pending");
    await max.reload();
    await leader.kill();
    await add(ida, "New task", "During");
    await max.context().setOffline(false);
    for (const page of [ida, max]) {
      await expect(tasks(page)).toHaveText(["Before", "Offline", "During"]);
      await expect(page.getByLabel("Before", { exact: true })).toBeChecked();
      await expect(page.getByRole("status")).toHaveText("Up to date");
    }
    const survivor = cluster.servers.find((server) => server !== leader)!;
    expect(await survivor.run("r.table('tasks').orderBy('created')('text')")).toEqual(["Secret present", "Before", "Offline", "During"]);
    expect(received).toContain("During");
    expect(received + (await stored(max))).not.toContain("Secret");
    await inspect(max, "failover");
  } finally {
    await cluster.remove();
  }
});
