import type { APIRequestContext, Page } from "@playwright/test";
import { expect, expectComplaint, open, openRow, query, settle, test, type } from "./support";

/** Where the pictures go; the test crate names it. */
const FOLDER = process.env["PHOTONDB_SCREENSHOTS"] ?? "pictures";
const CITIES = '["Oslo", "Lisbon", "Kyoto", "Nairobi", "Lima", "Toronto", "Perth", "Riga"]';
const PLACES = "[[10.75, 59.91], [-9.14, 38.72], [135.77, 35.01], [36.82, -1.29], [-77.04, -12.05], [-79.38, 43.65], [115.86, -31.95], [24.1, 56.95]]";

const QUERY = `// What did each city spend?
r.db("shop").table("orders")
  .eqJoin("customer", r.db("shop").table("customers"))
  .zip()
  .group("city")
  .sum("total")`;

test.describe.configure({ mode: "serial" });

test("first steps", async ({ page }) => {
  await open(page, "tables");
  await expect(page.getByText("Load the sample data")).toBeVisible();
  await shoot(page, "first-steps-light");
});

test("fill a shop", async ({ request }) => {
  await query(request, 'r.dbCreate("shop")');
  for (const table of ["customers", "orders", "branches"]) await query(request, `r.db("shop").tableCreate("${table}")`);
  await query(request, 'r.db("shop").tableCreate("visits", {durability: "soft", ttl: {field: "at", seconds: 86400}})');
  await query(
    request,
    `r.range(400).forEach(n => r.db("shop").table("customers").insert({id: r.expr("customer-").add(n.coerceTo("string")),
      city: r.expr(${CITIES}).nth(n.mod(8)), joined: r.epochTime(n.mul(86400).add(1700000000)), newsletter: n.mod(3).eq(0)}))`,
  );
  await query(
    request,
    `r.range(12000).forEach(n => r.db("shop").table("orders").insert({id: n, customer: r.expr("customer-").add(n.mul(37).mod(400).coerceTo("string")),
      total: n.mul(7919).mod(40000).div(100).mul(n.mul(37).mod(8).add(3)).round(), state: r.expr(["new", "paid", "sent", "sent", "returned"]).nth(n.mod(5)),
      placed: r.epochTime(n.mul(1000).add(1750000000)), lines: [{article: "lamp", pieces: n.mod(4).add(1)}]}, {durability: "soft"}))`,
  );
  await query(request, `r.range(8).forEach(n => r.db("shop").table("branches").insert({id: n, name: r.expr(${CITIES}).nth(n),
    at: r.expr(${PLACES}).nth(n).do(place => r.point(place.nth(0), place.nth(1)))}))`);
  for (const index of ["customer", "placed", "total"]) await query(request, `r.db("shop").table("orders").indexCreate("${index}")`);
});

/** Reads and writes enough for a picture of them. */
async function work(request: APIRequestContext, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    const writes = 40 + Math.round(30 * Math.sin(round / 5)) + (round % 7) * 4;
    await query(request, `r.range(${writes}).forEach(n => r.db("shop").table("visits").insert({at: r.now(), n: n}, {durability: "soft"}))`);
    await query(request, `r.db("shop").table("orders").limit(${120 + Math.round(80 * Math.cos(round / 8))}).coerceTo("array").count()`);
    await new Promise((resolve) => setTimeout(resolve, 350));
  }
}

/** Takes a backup to its end. */
async function backUp(request: APIRequestContext): Promise<void> {
  expect((await request.post("/api/backups", { data: { mode: "automatic" } })).status()).toBe(202);
  await expect(async () => expect((await request.get("/api/backups/running")).status()).toBe(404)).toPass();
}

async function shoot(page: Page, name: string): Promise<void> {
  await settle(page);
  await page.screenshot({ path: `${FOLDER}/${name}.png`, animations: "disabled" });
}

test("dashboard", async ({ page, request }) => {
  await open(page, "dashboard");
  await work(request, 60);
  await shoot(page, "dashboard-light");
});

test.describe("dark", () => {
  test.use({ colorScheme: "dark" });

  test("explorer", async ({ page }) => {
    await open(page, "explorer");
    await type(page, "ReQL query", QUERY);
    await page.keyboard.press("ControlOrMeta+Enter");
    await expect(page.getByRole("status").filter({ hasText: "8 groups" })).toBeVisible();
    await page.getByRole("tab", { name: "Chart" }).click();
    await expect(page.getByRole("region", { name: "Chart" }).getByRole("listitem")).toHaveCount(8);
    await page.getByRole("textbox", { name: "ReQL query" }).click();
    await page.keyboard.press("ControlOrMeta+End");
    await page.keyboard.type(".ung");
    await expect(page.getByRole("listbox")).toBeVisible();
    await shoot(page, "explorer-dark");
  });
});

test("feed", async ({ page, request }) => {
  await open(page, "explorer");
  await type(page, "ReQL query", 'r.db("shop").table("orders").filter({ state: "paid" }).changes()');
  await page.keyboard.press("ControlOrMeta+Enter");
  await expect(page.getByText("Live", { exact: true })).toBeVisible();
  for (let n = 0; n < 9; n++) await query(request, `r.db("shop").table("orders").get(${n * 55 + 1}).update({total: r.row("total").add(1)})`);
  await expect(page.getByRole("status").filter({ hasText: "9 messages" })).toBeVisible();
  await shoot(page, "feed-light");
});

test("tables", async ({ page }) => {
  await open(page, "tables/shop/orders/schema");
  await expect(page.getByText(/fields in a sample/)).toBeVisible();
  await shoot(page, "schema-light");
  await page.getByRole("link", { name: /^paid/ }).click();
  await page.getByRole("button", { name: "Menu of total" }).click();
  await page.getByRole("menuitem", { name: "Sort descending" }).click();
  await expect(page.getByText("Sorted by total")).toBeVisible();
  await expect(page.getByText("2,400 found")).toBeVisible();
  await page.getByRole("gridcell", { name: /^customer-/ }).nth(3).click();
  await shoot(page, "documents-light");
  await open(page, "tables/shop/branches/map");
  await expect(page.getByRole("application", { name: /^Map of 8 places/ })).toHaveAttribute("aria-busy", "false");
  await shoot(page, "map-light");
});

test("design and diagram", async ({ page, request }) => {
  const column = (name: string, type: string, more = {}): object => ({ name, type, ...more });
  const [id, required] = [column("id", "serial"), { nullable: false }];
  const refers = (name: string, table: string, on_delete = "restrict"): object => ({ columns: [name], table, on_delete });
  const tables = {
    authors: { columns: [id, column("name", "text", required), column("born", "date")] },
    shelves: { columns: [id, column("label", "varchar(20)"), column("parent", "integer")], foreign_keys: [refers("parent", "shelves")] },
    members: { columns: [id, column("mail", "text", required), column("joined", "timestamptz")], unique_keys: [{ columns: ["mail"] }] },
    books: { columns: [id, column("title", "text", required), column("author", "integer"), column("shelf", "integer")], foreign_keys: [refers("author", "authors"), refers("shelf", "shelves", "set_null")] },
    loans: {
      primary_key: "_key",
      key_columns: ["book", "member"],
      columns: [column("book", "integer"), column("member", "integer"), column("due", "date", required), column("fee", "numeric(6, 2)", { default: 0 })],
      foreign_keys: [refers("book", "books"), refers("member", "members", "cascade")],
    },
  };
  await query(request, 'r.dbCreate("library")');
  for (const [name, options] of Object.entries(tables)) await query(request, `r.db("library").tableCreate("${name}", ${JSON.stringify(options)})`);
  await page.setViewportSize({ width: 1200, height: 620 });
  await open(page, "tables/library?view=diagram&table=books");
  await expect(page.getByRole("link", { name: "books" })).toBeFocused();
  await shoot(page, "diagram-light");

  // A build without SQL refuses the statement that looks for it.
  expectComplaint(/400/);
  await page.setViewportSize({ width: 1200, height: 900 });
  await open(page, "tables/library/books/design");
  await page.getByRole("button", { name: "Add column" }).click();
  await page.keyboard.type("isbn");
  await page.getByRole("button", { name: "Add unique key" }).click();
  await page.getByLabel("Add a column to the key").selectOption({ label: "isbn" });
  await shoot(page, "design-light");
  await page.getByRole("button", { name: "Reset" }).click();
  await expect(page.getByText("Nothing has changed.")).toBeVisible();
  await query(request, 'r.dbDrop("library")');
});

test("slow queries", async ({ page, request }) => {
  const orders = 'r.db("shop").table("orders")';
  const work = '.map(order => r.range(200).map(n => n.add(order("total"))).sum()).sum()';
  for (const state of ["new", "paid", "sent"]) await query(request, `${orders}.filter({ state: "${state}" })${work}`);
  await query(request, `${orders}.orderBy("state")${work}`);
  await open(page, "jobs/slow");
  await page.getByRole("button", { name: /filter/ }).first().click();
  await expect(page.getByRole("button", { name: "Create index “state”" }).first()).toBeVisible();
  await shoot(page, "slow-queries-light");
});

test("document", async ({ page }) => {
  await open(page, "tables/shop/customers");
  await openRow(page, "customer-1");
  await expect(page.getByRole("group", { name: "joined" })).toBeVisible();
  await shoot(page, "document-light");
});

test("changes", async ({ page, request }) => {
  await open(page, "tables/shop/orders/changes");
  await expect(page.getByText("Live", { exact: true })).toBeVisible();
  for (let n = 0; n < 12; n++) {
    await query(request, `r.db("shop").table("orders").get(${n * 31}).update({state: r.expr(["paid", "sent", "returned"]).nth(${n % 3}), seen: r.now()})`);
  }
  await expect(page.getByText("12 changes since you opened this page")).toBeVisible();
  await shoot(page, "changes-light");
});

test("backups", async ({ page, request }) => {
  await backUp(request);
  await query(request, 'r.db("shop").table("orders").limit(300).update({seen: r.now()})');
  await backUp(request);
  await open(page, "backups");
  const set = page.getByRole("region", { name: /^Backup / }).first();
  await set.getByRole("button", { name: "Verify" }).click();
  await expect(page.getByText(/found no damage/)).toBeVisible();
  await set.getByRole("button", { name: /files$/ }).click();
  // The folder of a test is not worth showing.
  await page.evaluate(() => {
    for (const code of document.querySelectorAll("code")) code.textContent = (code.textContent ?? "").replace(/\/\S*\/backups/, "/var/lib/photondb/backups");
  });
  await shoot(page, "backups-light");
});

test("rules", async ({ page, request }) => {
  const rules = '{owner: "customer", read: [{field: "state", value: "sent", where: "(auth, row) => auth(\'role\').eq(\'courier\')"}]}';
  await query(request, `r.db("shop").table("orders").config().update({rules: ${rules}})`);
  await open(page, "tables/shop/orders/rules");
  await page.getByLabel("Run as").fill("customer-37");
  await type(page, "Query to try", '[r.table("orders").get(1), r.table("orders").get(2)]');
  await page.getByRole("button", { name: "Run", exact: true }).click();
  await expect(page.getByRole("region", { name: "Decisions of the rules" })).toContainText("1 denied");
  await shoot(page, "rules-light");
});

const CHAT_RULES = `{
  "rules": {
    "rooms": {
      "$room": {
        // Only members see a room.
        ".read": "data.child('members').hasChild(auth.uid)",
        "messages": {
          ".indexOn": "at",
          "$id": {
            ".write": "!data.exists() && auth != null",
            "from": {".validate": "newData.val() == auth.uid"},
            "at": {".validate": "newData.val() <= now"}
          }
        }
      }
    }
  }
}`;

test("trees", async ({ page, request }) => {
  await request.put("/api/trees/chat/rules", { data: { text: CHAT_RULES } });
  const room = { title: "Lobby", members: { alice: true, bob: true } };
  await request.put("/api/trees/chat/value?path=/", { data: { rooms: { lobby: room, support: room }, users: { alice: { online: true }, bob: { online: false } } } });
  for (const [from, text] of [["alice", "Is the new shop online?"], ["bob", "Since this morning."], ["alice", "Well done!"]]) {
    await request.post("/api/trees/chat/value?path=/rooms/lobby/messages", { data: { from, text, at: { ".sv": "timestamp" } } });
  }
  await open(page, "trees/chat");
  for (const key of [/^rooms/, /^lobby/, /^members/, /^messages/, /^-/]) await page.getByRole("treeitem", { name: key }).first().click();
  await page.getByRole("treeitem", { name: /^text/ }).click();
  // The port of a test is not worth showing.
  const usePort = () => page.locator(".address code").evaluate((code) => (code.textContent = "http://localhost:9000?ns=chat"));
  await usePort();
  await shoot(page, "tree-light");

  await page.emulateMedia({ colorScheme: "dark" });
  await page.getByRole("link", { name: "Rules" }).click();
  await page.getByRole("button", { name: "Set", exact: true }).click();
  await page.getByLabel("Path").fill("/rooms/lobby/messages/m4");
  await page.getByRole("textbox", { name: /^User/ }).fill("bob");
  await type(page, "Value as JSON", '{"from": "alice", "text": "Bob deserves a raise."}');
  await page.getByRole("button", { name: "Try" }).click();
  await expect(page.getByRole("region", { name: "Outcome" })).toContainText("Denied");
  await shoot(page, "tree-rules-dark");
});
