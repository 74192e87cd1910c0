import { beforeAll, expect, onTestFinished, test } from "vitest";
import { storageOf } from "../src/session.js";
import { startProvider } from "./provider.js";
import { clientOf, failureOf, relayTo, useServer, watch } from "./support.js";

const server = useServer();
const setRules = (table: string, rules: string) => server.run(`r.table('${table}').config().update({rules: r.literal(${rules})})`);

beforeAll(async () => {
  await server.run("r.tableCreate('notes')", "r.tableCreate('news')", "r.table('news').insert([{id: 1, public: true}, {id: 2}])");
  await setRules("notes", "{owner: 'author'}");
  await server.request("PATCH", "auth/settings", { signup: true, guests: true });
});

/** Returns a storage whose tokens can be made old. */
function agingStorage() {
  const storage = storageOf("localStorage");
  let name = "";
  const age = () => storage.setItem(name, JSON.stringify({ ...JSON.parse(storage.getItem(name)!), receivedAt: 1 }));
  return { ...storage, setItem: (key: string, value: string) => storage.setItem((name = key), value), age };
}

test("users sign up, log out and log in, and live queries follow them", async () => {
  const r = clientOf(server);
  const users: unknown[] = [];
  r.auth.subscribe((user) => users.push(user?.email));
  const ida = await r.auth.signUp("ida@example.com", "a long password");
  const { shows, live } = watch(r.table("notes"));
  await r.table("notes").insert({ id: "first" }).run();
  await shows([{ id: "first", author: ida.uid }]);
  await r.auth.logInAsGuest();
  expect(live.state.data).toBeUndefined();
  await shows([]);
  await r.auth.logOut();
  // This server has no password, so a connection without a credential would be `admin`.
  await shows(undefined, "failed");
  expect((await failureOf(r.table("notes").run())).kind).toBe("Unauthorized");
  expect(await failureOf(r.auth.logIn("ida@example.com", "a wrong password"))).toMatchObject({ status: 401 });
  const { code } = await server.request("POST", `auth/accounts/${ida.uid}/reset-code`, {});
  expect(await r.auth.resetPassword(code, "another password")).toEqual(ida);
  await shows([{ id: "first", author: ida.uid }]);
  expect(users).toEqual([undefined, "ida@example.com", null, undefined, "ida@example.com"]);
});

test("a key serves visitors, and a wrong one is refused", async () => {
  await setRules("news", "{read: [{field: 'public', value: true}]}");
  const { key } = await server.request("POST", "auth/keys", { user: "app", scope: "readonly" });
  expect(await clientOf(server, { key }).table("news")("id").run()).toEqual([1]);
  expect((await failureOf(clientOf(server, { key: `${key}x` }).table("news").run())).kind).toBe("Unauthorized");
  expect((await failureOf(clientOf(server, { key: "" }).table("news").run())).kind).toBe("Unauthorized");
});

test("new rules swap the rows in one step, and a closed table clears them", async () => {
  await setRules("news", "{read: [{field: 'public', value: true}]}");
  const r = clientOf(server);
  await r.auth.logInAsGuest();
  const { shows, states, live } = watch(r.table("news")("id"));
  await shows([1]);
  await setRules("news", "{read: [{field: 'id', value: 2}]}");
  await shows([2]);
  expect(states.map(({ status }) => status)).toEqual(["loading", ...states.slice(1).map(() => "live")]);
  await setRules("news", "");
  await shows(undefined, "failed");
  expect(live.state.error?.kind).toBe("ReqlPermissionsError");
  await setRules("news", "{read: [{field: 'id', value: 1}]}");
  live.retry();
  await shows([1]);
});

test("live queries outlast a pause of their table", async () => {
  await setRules("news", "{read: [{field: 'id', value: 1}]}");
  const r = clientOf(server);
  await r.auth.logInAsGuest();
  const lists = [watch(r.table("news").pluck("id")), watch(r.sql`SELECT id FROM news`)];
  for (const { shows } of lists) await shows([{ id: 1 }]);

  await setRules("news", "{paused: true}");
  for (const { shows } of lists) await shows([{ id: 1 }], "stale");
  expect((await failureOf(r.table("news").run())).body).toMatchObject({ kind: "ReqlOpFailedError" });
  expect((await failureOf(r.sql`SELECT id FROM news`.run({ readOnly: true }))).body).toMatchObject({ code: "TABLE_PAUSED", sqlstate: "55006" });

  await setRules("news", "{read: [{field: 'id', value: 2}]}");
  for (const { shows } of lists) await shows([{ id: 2 }]);
});

test("a write that the rules refuse is undone", async () => {
  const r = clientOf(server, { optimistic: true });
  await r.auth.logInAsGuest();
  const { shows, live } = watch(r.table("notes"));
  await shows([]);
  const note = { id: "forged", author: "somebody else" };
  const failure = failureOf(r.table("notes").insert(note).run());
  expect(live.state.data).toEqual([note]);
  expect(await failure).toMatchObject({ kind: "WriteFailed", message: expect.stringContaining("The rule `"), values: note });
  expect(live.state.data).toEqual([]);
});

test("tokens are refreshed before they expire", async () => {
  await server.request("PATCH", "auth/settings", { token_lifetime_sec: 3 });
  onTestFinished(() => server.request("PATCH", "auth/settings", { token_lifetime_sec: 900 }));
  const storage = storageOf("localStorage");
  const saved = new Set<string>();
  const r = clientOf(server, { storage: { ...storage, setItem: (name, value) => (saved.add(JSON.parse(value).refresh_token), storage.setItem(name, value)) } });
  const { uid } = await r.auth.logInAsGuest();
  const { shows } = watch(r.table("notes")("author"));
  await expect.poll(() => saved.size).toBeGreaterThan(2);
  await server.run(`r.table('notes').insert({author: '${uid}'})`);
  await shows([uid]);
});

test("old tokens outlast an outage, and are refreshed after it", async () => {
  const [relay, storage] = [await relayTo(server), agingStorage()];
  const first = clientOf(relay, { storage });
  const user = await first.auth.logInAsGuest();
  const token = await first.auth.accessToken();
  first.close();
  storage.age();
  relay.cut();
  const r = clientOf(relay, { storage });
  expect([(await failureOf(r.table("notes").run())).kind, r.auth.user]).toEqual(["Unreachable", user]);
  relay.isDown = false;
  expect(await r.table("notes").run()).toEqual([]);
  expect(await r.auth.accessToken()).not.toBe(token);
});

test("a refresh that ends after a logout does not log in again", async () => {
  const storage = agingStorage();
  await clientOf(server, { storage }).auth.logInAsGuest();
  storage.age();
  const r = clientOf(server, { storage });
  const [token] = await Promise.all([r.auth.accessToken(), r.auth.logOut()]);
  expect([token, r.auth.user, clientOf(server, { storage }).auth.user]).toEqual([null, null, null]);
});

test("new claims arrive, and a revoked session logs the user out", async () => {
  const r = clientOf(server);
  const { uid } = await r.auth.logInAsGuest();
  await setRules("news", "{read: [{field: 'id', auth: 'edition'}]}");
  const { shows } = watch(r.table("news")("id"));
  await shows([]);
  await server.request("PATCH", `auth/accounts/${uid}`, { claims: { edition: 2 } });
  await shows([2]);
  await server.request("DELETE", `auth/accounts/${uid}/sessions`);
  await shows(undefined, "failed");
  await expect.poll(() => r.auth.user).toBeNull();
});

test("a write that waits for its turn is not sent for the next user", async () => {
  const relay = await relayTo(server);
  const { key } = await server.request("POST", "auth/keys", { user: "admin", scope: "read_write" });
  const r = clientOf(relay, { key, optimistic: true });
  await r.auth.logInAsGuest();
  await r.table("notes").insert({ id: "queued", step: 0 }).run();
  relay.hold();
  const failures = [1, 2].map((step) => failureOf(r.table("notes").get("queued").update({ step }).run()));
  relay.isDown = true;
  void r.auth.logOut().catch(() => {});
  expect((await Promise.all(failures)).map(({ kind }) => kind)).toEqual(["OutcomeUnknown", "UserChanged"]);
});

test("a provider logs users in by redirect, and by ID token", async () => {
  const page = "http://127.0.0.1:1/return";
  const provider = await startProvider(server, page);
  onTestFinished(provider.stop);
  const r = clientOf(server);
  let url = await r.auth.logInWithProvider("mock", page);
  while (!url.startsWith(page)) url = (await fetch(url, { redirect: "manual" })).headers.get("Location")!;
  expect(await clientOf(server).auth.finishLogin(url), "another client has not begun this login").toBeNull();
  const [user, again] = await Promise.all([r.auth.finishLogin(url), r.auth.finishLogin(url)]);
  expect([user?.uid, again]).toEqual(["mock:ida", user]);
  expect(await r.table("notes").run()).toEqual([]);
  expect((await clientOf(server).auth.logInWithIdToken("mock", provider.idToken())).uid).toBe("mock:ida");
});
