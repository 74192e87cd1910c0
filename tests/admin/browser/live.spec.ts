import type { Locator, WebSocketRoute } from "@playwright/test";
import { createTable, expect, expectAccessible, expectFits, explore, query, test } from "./support";

const ORDERS = '[{id: 1, city: "Oslo", total: 10}, {id: 2, city: "Rome", total: 20}]';

/** Returns the height at which the line ends, from 0 at the bottom of its canvas to 1 at the top. */
function heightOfEnd(plot: Locator): Promise<number> {
  return plot.locator("canvas").evaluate((canvas: HTMLCanvasElement) => {
    // Chromium warns when the pixels of one canvas are read repeatedly, so read a copy.
    const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext("2d")!;
    copy.drawImage(canvas, 0, 0);
    const { data } = copy.getImageData(0, 0, canvas.width, canvas.height);
    for (let x = canvas.width - 1; x >= 0; x -= 1) {
      for (let y = 0; y < canvas.height; y += 1) {
        const at = (y * canvas.width + x) * 4;
        // The axes are grey, and the area below the line is almost transparent.
        if (data[at + 3]! > 200 && data[at + 2]! - data[at]! > 80) return 1 - y / canvas.height;
      }
    }
    return NaN;
  });
}

test("a live sum is a line that moves", async ({ page, request }) => {
  await createTable(request, "orders", ORDERS);
  await explore(page, 'r.table("orders").sum("total").changes({includeInitial: true})', "Chart");
  const result = page.getByRole("tabpanel", { name: "Chart" });
  await expect(result).toContainText("sum of total 30");
  const plot = page.getByRole("img", { name: "sum of total over time" });
  // Values of the same second are one point.
  const shown_ms = await page.evaluate(() => Date.now());
  await page.waitForFunction((since_ms) => Date.now() > since_ms + 1000, shown_ms);
  await query(request, 'r.table("orders").insert({id: 3, total: -1030.5})');
  await expect(result).toContainText("sum of total -1,000.5");
  await expect.poll(() => heightOfEnd(plot)).toBeLessThan(0.4);
  await expectAccessible(page, "live line");
  await page.getByRole("button", { name: "Values" }).click();
  await expect(result.getByRole("row")).toHaveText([/Since\s*Value/, /-1,000\.5$/, /30$/]);
  await expectAccessible(page, "live values");
});

test("live groups are bars that change in place", async ({ page, request }) => {
  await createTable(request, "sales", ORDERS);
  await explore(page, 'r.table("sales").group("city").sum("total").changes({includeInitial: true})', "Chart");
  const chart = page.getByRole("region", { name: "Chart" });
  const bars = chart.getByRole("listitem");
  await expect(bars).toHaveText(["Oslo 10", "Rome 20"]);
  await query(request, 'r.table("sales").insert([{id: 3, city: "Oslo", total: 15}, {id: 4, city: "<b>Lima</b>", total: -40}])');
  await expect(bars).toHaveText(["<b>Lima</b> -40", "Oslo 25", "Rome 20"]);
  await expect(page.getByRole("button", { name: "Save as view" })).toBeVisible();
  await page.getByRole("button", { name: "Pause" }).click();
  await query(request, 'r.table("sales").get(2).delete()');
  await expect(page.getByRole("button", { name: "Resume (1)" })).toBeVisible();
  await expect(bars).toHaveCount(3);
  await page.getByRole("button", { name: "Resume" }).click();
  await expect(bars).toHaveText(["<b>Lima</b> -40", "Oslo 25"]);
  // These are more messages than the other views of the result keep.
  await query(request, 'r.table("sales").insert(r.range(1500).map(n => ({city: n, total: 1})))');
  await expect(page.getByRole("note")).toHaveText("Only the 40 largest of 1,502 groups are shown.");
  await expect(bars.last()).toHaveText("Oslo 25");
  await page.setViewportSize({ width: 360, height: 740 });
  await page.emulateMedia({ colorScheme: "dark" });
  await expectFits(page, "live bars at 360 px");
  await expectAccessible(page, "live bars");
  await page.getByRole("button", { name: "Values" }).click();
  await expect(chart.getByRole("row", { name: "<b>Lima</b> -40" })).toBeVisible();
});

test("a feed that begins again forgets the groups that are gone", async ({ page, request }) => {
  await createTable(request, "visits", ORDERS);
  const sockets: WebSocketRoute[] = [];
  let deletion: Promise<unknown> | undefined;
  await page.routeWebSocket(/\/api\/ws$/, (socket) => {
    sockets.push(socket);
    const server = socket.connectToServer();
    socket.onMessage(async (text) => {
      const message = JSON.parse(String(text));
      if (message.resume) await deletion;
      // With the token of a feed that it does not have, the server starts a new one.
      server.send(JSON.stringify(message.resume ? { ...message, resume: message.resume.replace(/^./, (first: string) => (first === "0" ? "1" : "0")) } : message));
    });
  });
  await explore(page, 'r.table("visits").group("city").count().changes({includeInitial: true})', "Chart");
  const bars = page.getByRole("region", { name: "Chart" }).getByRole("listitem");
  await expect(bars).toHaveText(["Oslo 1", "Rome 1"]);
  deletion = sockets[0]?.close().then(() => query(request, 'r.table("visits").get(1).delete()'));
  await deletion;
  await expect(page.getByText("changes in between are missing")).toBeVisible();
  await expect(bars).toHaveText(["Rome 1"]);
});
