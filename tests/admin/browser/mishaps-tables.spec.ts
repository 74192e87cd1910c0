import { tryMishaps } from "./mishaps";
import { open, press, query, test } from "./support";

test("a new database", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "base",
    fill: async (name) => {
      await open(page, "tables");
      await press(page, "Database");
      await page.getByRole("dialog").getByLabel("Name").fill(name);
      return page.getByRole("dialog").getByRole("button", { name: /^Create/ });
    },
    count: (name) => query(request, `r.dbList().count("${name}")`),
    rival: { act: (name) => query(request, `r.dbCreate("${name}")`), refusal: /Database base_rival already exists/ },
  });
});
