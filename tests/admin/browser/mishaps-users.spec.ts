import type { APIRequestContext, Page } from "@playwright/test";
import { dialogButton, tryMishaps } from "./mishaps";
import { open, press, query, test } from "./support";

const USERS = 'r.db("rethinkdb").table("users")';

const createUser = (request: APIRequestContext, name: string): Promise<unknown> => query(request, `${USERS}.insert({id: "${name}", password: false})`);
const countUsers = (request: APIRequestContext, name: string, condition: string): Promise<unknown> => query(request, `${USERS}.filter({id: "${name}"}).filter(${condition}).count()`);

/** The parts of a form that changes a user, whom a second user drops. */
function onUser(request: APIRequestContext) {
  return {
    prepare: (name: string) => createUser(request, name),
    rival: { act: (name: string) => query(request, `${USERS}.get("${name}").delete()`), refusal: /does not exist|not found/ },
  };
}

async function openForm(page: Page, name: string, button: string): Promise<void> {
  await open(page, "users");
  await press(page.getByRole("region", { name: `User ${name}` }), button);
}

async function typePassword(page: Page): Promise<void> {
  await page.getByLabel("Password", { exact: true }).fill("correct horse");
  await page.getByLabel("Repeat the password").fill("correct horse");
}

test("a new user", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "new",
    fill: async (name) => {
      await open(page, "users");
      await press(page, "User");
      await page.getByRole("dialog").getByLabel("Name").fill(name);
      await typePassword(page);
      return dialogButton(page, "Create");
    },
    count: (name) => countUsers(request, name, "{password: true}"),
    rival: { act: (name) => createUser(request, name), refusal: /There is a user new_rival already/ },
  });
});

test("a password", async ({ page, request }) => {
  await tryMishaps(page, {
    ...onUser(request),
    prefix: "password",
    fill: async (name) => {
      await openForm(page, name, "Password");
      await typePassword(page);
      return dialogButton(page, "Set password");
    },
    count: (name) => countUsers(request, name, "{password: true}"),
  });
});

test("a role", async ({ page, request }) => {
  await tryMishaps(page, {
    ...onUser(request),
    prefix: "role",
    fill: async (name) => {
      await openForm(page, name, "Role");
      await page.getByRole("dialog").getByRole("combobox").selectOption("service");
      return dialogButton(page, "Save");
    },
    count: (name) => countUsers(request, name, '{role: "service"}'),
  });
});

test("more access", async ({ page, request }) => {
  await tryMishaps(page, {
    ...onUser(request),
    prefix: "access",
    fill: async (name) => {
      await openForm(page, name, "Access");
      return dialogButton(page, "Add");
    },
    count: (name) => query(request, `r.db("rethinkdb").table("permissions").filter({user: "${name}"}).count()`),
  });
});

test("deleting a user", async ({ page, request }) => {
  await tryMishaps(page, {
    ...onUser(request),
    prefix: "deleted",
    fill: async (name) => {
      await openForm(page, name, `Delete user ${name}`);
      return dialogButton(page, "Delete user");
    },
    count: (name) => countUsers(request, name, 'user => user.hasFields("deleted_at")'),
  });
});
