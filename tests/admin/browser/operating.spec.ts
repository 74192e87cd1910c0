import { loseNextAnswer, outcomes, stopServer } from "./mishaps";
import { createTable, expect, open, press, query, test, type } from "./support";

const USERS = 'r.db("rethinkdb").table("users")';

test("a permission shows what the server has, whatever became of the change", async ({ page, request }) => {
  await query(request, `${USERS}.insert({id: "ann", password: "one"})`);
  await query(request, 'r.grant("ann", {read: true})');
  await open(page, "users");
  const read = page.getByLabel("read of ann on everything");
  await expect(read).toHaveValue("allow");

  const restart = await stopServer(page);
  await read.selectOption("deny");
  await expect(outcomes(page, "unknown")).toBeVisible();
  await expect(read).toHaveValue("allow");
  await restart();

  await loseNextAnswer(page);
  await read.selectOption("deny");
  await expect(read).toHaveAttribute("aria-busy", "false");
  await expect(read).toHaveValue("deny");
});

test("a write that gets no answer in time ends as unknown", async ({ page }) => {
  await page.clock.install();
  await page.route("**/api/query", (route) => (route.request().postData()?.includes("dbCreate") ? undefined : route.fallback()));
  await open(page, "tables");
  await press(page, "Database");
  await page.getByRole("dialog").getByLabel("Name").fill("late");
  await press(page, "Create");
  await page.clock.fastForward(30_000);
  await expect(outcomes(page, "unknown")).toContainText("it is unknown whether this was carried out");
});

test("a new user needs a free name without spaces around it, and no error shows the password", async ({ page, request }) => {
  await query(request, `${USERS}.insert({id: "bob", password: "one"})`);
  await open(page, "users");
  await press(page, "User");
  const name = page.getByRole("dialog").getByLabel("Name");
  await name.fill("bob");
  for (const input of await page.getByRole("dialog").getByLabel(/password/i).all()) await input.fill("hunter2");
  await press(page, "Create");
  await expect(outcomes(page, "failed")).toHaveText("There is a user bob already.");

  await name.fill("bob ");
  await press(page, "Create");
  await expect(name).toHaveJSProperty("validity.patternMismatch", true);
  expect(await query(request, `${USERS}.get("bob ")`)).toBeNull();
});

test("rules are written as in the guide, and overwriting others' rules has its own button", async ({ page, request }) => {
  const stored = (): Promise<unknown> => query(request, 'r.table("notes").config()("rules")');
  await createTable(request, "notes", "{id: 1}");
  await open(page, "tables/test/notes/rules");
  await type(page, "Rules as JSON", '{owner: "author"}');
  await query(request, 'r.table("notes").config().update({rules: {owner: "editor"}})');
  await page.getByRole("button", { name: "Save" }).dblclick();
  await expect(outcomes(page, "failed")).toContainText("Someone else has changed the rules");
  expect(await stored()).toMatchObject({ owner: "editor" });
  await press(page, "Overwrite");
  await expect.poll(stored).toMatchObject({ owner: "author" });
});

test("a double click on a button that opens a dialog leaves it open", async ({ page }) => {
  await open(page, "users");
  await page.getByRole("button", { name: "User", exact: true }).dblclick();
  await expect(page.getByRole("dialog", { name: "New user" })).toBeVisible();
});
