import type { APIRequestContext } from "@playwright/test";
import { dialogButton, tryMishaps } from "./mishaps";
import { createTable, expect, open, press, query, test, type } from "./support";

const config = (name: string): string => `r.table("${name}").config()`;
const once = (request: APIRequestContext, condition: string): Promise<unknown> => query(request, `r.branch(${condition}.default(false), 1, 0)`);

/** The parts of a form that works on a table of its own, which a second user drops. */
function onTable(request: APIRequestContext) {
  return {
    prepare: (name: string) => createTable(request, name, '{id: 1, city: "Oslo"}'),
    rival: { act: (name: string) => query(request, `r.tableDrop("${name}")`), refusal: /does not exist/ },
  };
}

test("a new database", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "base",
    fill: async (name) => {
      await open(page, "tables");
      await press(page, "Database");
      await page.getByRole("dialog").getByLabel("Name").fill(name);
      return dialogButton(page, "Create");
    },
    count: (name) => query(request, `r.dbList().count("${name}")`),
    rival: { act: (name) => query(request, `r.dbCreate("${name}")`), refusal: /Database base_rival already exists/ },
  });
});

test("dropping a table", async ({ page, request }) => {
  await tryMishaps(page, {
    ...onTable(request),
    prefix: "dropped",
    fill: async (name) => {
      await open(page, "tables");
      await press(page, `Drop table ${name}`);
      await page.getByLabel("to confirm").fill(name);
      return dialogButton(page, `Drop ${name}`);
    },
    count: (name) => once(request, `r.tableList().contains("${name}").not()`),
  });
});

test("the settings of a table", async ({ page, request }) => {
  await tryMishaps(page, {
    ...onTable(request),
    prefix: "settings",
    fill: async (name) => {
      await open(page, `tables/test/${name}/settings`);
      await page.getByLabel("Write acknowledgements").selectOption("single");
      return page.getByRole("button", { name: "Save", exact: true });
    },
    count: (name) => once(request, `${config(name)}("write_acks").eq("single")`),
    rival: {
      act: (name) => query(request, `${config(name)}.update({durability: "hard", ttl: {field: "at"}})`),
      expectKept: async (name) => expect(await query(request, config(name))).toMatchObject({ durability: "hard", ttl: { field: "at" } }),
    },
  });
});

test("a write hook", async ({ page, request }) => {
  const hasHook = (name: string, mark: string): Promise<unknown> => once(request, `${config(name)}("write_hook")("query").match("${mark}").ne(null)`);
  const hook = (mark: string): string => `(context, before, after) => after.merge({${mark}: true})`;
  await tryMishaps(page, {
    ...onTable(request),
    prefix: "hook",
    fill: async (name) => {
      await open(page, `tables/test/${name}/settings`);
      await type(page, "Write hook", hook("mine"));
      return page.getByRole("button", { name: "Save the hook" });
    },
    count: (name) => hasHook(name, "mine"),
    rival: {
      act: (name) => query(request, `r.table("${name}").setWriteHook(${hook("theirs")})`),
      refusal: /Someone else/,
      expectKept: async (name) => expect(await hasHook(name, "theirs")).toBe(1),
    },
  });
  await press(page, "Overwrite");
  await expect.poll(() => hasHook("hook_rival", "mine")).toBe(1);
});

test("a change log", async ({ page, request }) => {
  await tryMishaps(page, {
    ...onTable(request),
    prefix: "logged",
    fill: async (name) => {
      await open(page, `tables/test/${name}/settings`);
      return page.getByRole("button", { name: "Turn on" });
    },
    count: (name) => once(request, `${config(name)}.hasFields("change_log")`),
  });
});

for (const form of ["quick", "full"]) {
  test(`the ${form} form for an index`, async ({ page, request }) => {
    await tryMishaps(page, {
      ...onTable(request),
      prefix: form,
      fill: async (name) => {
        await open(page, `tables/test/${name}/indexes`);
        if (form === "full") await press(page, "Text, vector or other index");
        await (form === "full" ? page.getByRole("dialog").getByLabel(/^Field/) : page.getByLabel("Field of a new index")).fill("city");
        return form === "full" ? dialogButton(page, "Create") : page.getByRole("button", { name: "Create index" });
      },
      count: (name) => query(request, `r.table("${name}").indexList().count()`),
      rival: { act: (name) => query(request, `r.table("${name}").indexCreate("city")`), refusal: /already exists/ },
    });
  });
}

test("dropping an index", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "unindexed",
    prepare: (name) => query(request, `r.tableCreate("${name}").do(() => r.table("${name}").indexCreate("city"))`),
    fill: async (name) => {
      await open(page, `tables/test/${name}/indexes`);
      await press(page, "Drop index city");
      return dialogButton(page, "Drop index");
    },
    count: (name) => once(request, `r.table("${name}").indexList().isEmpty()`),
    rival: { act: (name) => query(request, `r.table("${name}").indexDrop("city")`), refusal: /does not exist/ },
  });
});

test("a new view", async ({ page, request }) => {
  const views = (name: string): string => `${config(name)}("views").default([])("into")`;
  await tryMishaps(page, {
    ...onTable(request),
    prefix: "source",
    fill: async (name) => {
      await open(page, `tables/test/${name}/views`);
      await press(page, "New view");
      return dialogButton(page, "Create");
    },
    count: (name) => query(request, `${views(name)}.count("${name}_by_city")`),
    rival: {
      act: (name) => query(request, `${config(name)}.update({views: [{into: "theirs", query: "r.table('${name}').count()"}]})`),
      expectKept: async (name) => expect(await query(request, views(name))).toContain("theirs"),
    },
  });
});

test("row rules", async ({ page, request }) => {
  await tryMishaps(page, {
    ...onTable(request),
    prefix: "ruled",
    fill: async (name) => {
      await open(page, `tables/test/${name}/rules`);
      await press(page, "Tenant");
      return page.getByRole("button", { name: "Save" });
    },
    count: (name) => once(request, `${config(name)}("rules").hasFields("read")`),
    rival: {
      act: (name) => query(request, `${config(name)}.update({rules: {owner: "editor"}})`),
      refusal: /Someone else/,
      expectKept: async (name) => expect(await query(request, `${config(name)}("rules")("owner")`)).toBe("editor"),
    },
  });
});
