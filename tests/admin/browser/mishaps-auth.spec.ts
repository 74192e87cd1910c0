import type { APIRequestContext } from "@playwright/test";
import { dialogButton, tryMishaps } from "./mishaps";
import { expect, open, press, test, type } from "./support";

const PASSWORD = "a long password";
const addressOf = (name: string): string => `${name}@example.com`;

async function call(request: APIRequestContext, method: string, path: string, data?: object): Promise<any> {
  const response = await request.fetch(`/api/auth/${path}`, { method, data });
  expect(response.ok(), await response.text()).toBe(true);
  return response.status() === 204 ? null : response.json();
}

/** Counts the items of a list that contain a text. */
async function countIn(request: APIRequestContext, list: string, text: string): Promise<number> {
  const { items } = await call(request, "GET", list);
  return items.filter((item: unknown) => JSON.stringify(item).includes(text)).length;
}

const createAccount = (request: APIRequestContext, name: string) => call(request, "POST", "accounts", { email: addressOf(name), password: PASSWORD });

test("a new account", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "new",
    fill: async (name) => {
      await open(page, "auth");
      await press(page, "Account");
      await page.getByRole("dialog").getByLabel("E-mail address").fill(addressOf(name));
      await page.getByLabel("Password").fill(PASSWORD);
      return dialogButton(page, "Create");
    },
    count: (name) => countIn(request, "accounts", name),
    rival: { act: (name) => createAccount(request, name), refusal: /exists|already|taken/ },
  });
});

test("changing an account", async ({ page, request }) => {
  let uid = "";
  await tryMishaps(page, {
    prefix: "changed",
    prepare: async (name) => ({ uid } = await createAccount(request, name)),
    fill: async (name) => {
      await open(page, "auth");
      await press(page, `Edit ${addressOf(name)}`);
      await type(page, "Claims", `{mark: "claim_${name}"}`);
      return dialogButton(page, "Save");
    },
    count: (name) => countIn(request, "accounts", `claim_${name}`),
    rival: {
      act: () => call(request, "PATCH", `accounts/${uid}`, { email: addressOf("theirs") }),
      expectKept: async () => expect(await countIn(request, "accounts", "theirs")).toBe(1),
    },
  });
});

test("a new key", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "key",
    fill: async (name) => {
      await open(page, "auth/keys");
      await press(page, "Key");
      await page.getByRole("dialog").getByLabel("Name").fill(name);
      return dialogButton(page, "Create");
    },
    count: (name) => countIn(request, "keys", name),
    rival: { act: () => call(request, "POST", "keys", { user: "app", scope: "readonly" }) },
  });
});

test("an invitation", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "invited",
    fill: async (name) => {
      await open(page, "auth/invitations");
      await press(page, "Invitation");
      await page.getByRole("dialog").getByLabel("E-mail address").fill(addressOf(name));
      return dialogButton(page, "Invite");
    },
    count: (name) => countIn(request, "invitations", name),
    rival: { act: (name) => call(request, "POST", "invitations", { email: addressOf(name) }) },
  });
});

test("changing a provider", async ({ page, request, baseURL }) => {
  const store = (name: string, client_id: string) => call(request, "PUT", `providers/${name}`, { kind: "oidc", issuer: `${baseURL}/${name}`, audience: "shop", client_id });
  await tryMishaps(page, {
    prefix: "provider",
    prepare: (name) => store(name, "first"),
    fill: async (name) => {
      await open(page, "auth/providers");
      await press(page, `Edit provider ${name}`);
      await page.getByLabel("Client id").first().fill(`id_${name}`);
      return dialogButton(page, "Save");
    },
    count: (name) => countIn(request, "providers", `id_${name}`),
    rival: {
      act: (name) => store(name, "theirs"),
      refusal: /Someone else/,
      expectKept: async () => expect(await countIn(request, "providers", "theirs")).toBe(1),
    },
  });
});

test("a template", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "subject",
    fill: async (name) => {
      await open(page, "auth/templates");
      await page.getByRole("textbox", { name: "Subject" }).fill(name);
      return page.getByRole("button", { name: "Save" });
    },
    count: (name) => countIn(request, "mail/templates", name),
    rival: {
      act: () => call(request, "PUT", "mail/templates/reset/en", { subject: "theirs", text: "{{link}} {{code}}" }),
      refusal: /Someone else/,
      expectKept: async () => expect(await countIn(request, "mail/templates", "theirs")).toBe(1),
    },
  });
  await press(page, "Overwrite");
  await expect.poll(() => countIn(request, "mail/templates", "subject_rival")).toBe(1);
});

test("the settings", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "page",
    fill: async (name) => {
      await open(page, "auth/settings");
      await page.getByLabel("Return URLs").fill(`app://${name}`);
      return page.getByRole("button", { name: "Save" });
    },
    count: async (name) => (await call(request, "GET", "settings")).redirect_urls.filter((url: string) => url.includes(name)).length,
    rival: {
      act: () => call(request, "PATCH", "settings", { guests: true }),
      expectKept: async () => expect(await call(request, "GET", "settings")).toMatchObject({ guests: true }),
    },
  });
});
