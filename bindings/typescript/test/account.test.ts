import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type Client, type User, VERIFICATION_REQUIRED } from "../src/index.js";
import { storageOf } from "../src/session.js";
import { createReplica } from "../src/sync.js";
import { Mailbox } from "./mailbox.js";
import { Server } from "./servers.js";
import { clientOf, failureOf, watch } from "./support.js";

const PAGE = "http://127.0.0.1:1/app";
const PASSWORD = "a long password";
const NEW_PASSWORD = "another long password";
const mailbox = new Mailbox();
const server = new Server();

beforeAll(async () => {
  await server.start(...(await mailbox.start()).flags);
  await server.run("r.tableCreate('notes')", "r.table('notes').config().update({rules: {owner: 'author'}})");
  await server.request("PATCH", "auth/settings", { signup: true, guests: true, redirect_urls: [PAGE] });
});

afterAll(async () => {
  await server.remove();
  await mailbox.stop();
});

async function codeFor(r: Client, email: string, action: "verify" | "reset"): Promise<string> {
  const link = r.auth.takeMailLink(await mailbox.link(email, action));
  expect(link?.action).toBe(action);
  return link!.code;
}

/** Signs up, confirms the address, and logs in. */
async function join(r: Client, email: string): Promise<User> {
  await failureOf(r.auth.signUp(email, PASSWORD));
  await r.auth.verifyEmail(await mailbox.code(email), PASSWORD);
  return r.auth.logIn(email, PASSWORD);
}

/** Holds back the answers of a route, as a slow network would. Returns a function that delivers them. */
function holdAnswers(route: string): { isAnswered: Promise<void>; deliver(): void } {
  const { fetch } = globalThis;
  let deliver = (): void => {};
  const delivered = new Promise<void>((resolve) => (deliver = resolve));
  const isAnswered = new Promise<void>((resolve) => {
    vi.stubGlobal("fetch", async (url: string | URL, init?: RequestInit) => {
      const response = await fetch(url, init);
      if (!String(url).endsWith(route)) return response;
      resolve();
      await delivered;
      return response;
    });
  });
  onTestFinished(() => void vi.unstubAllGlobals());
  return { isAnswered, deliver };
}

test("only the links of mails are taken for such", () => {
  const { takeMailLink } = clientOf(server).auth;
  expect(takeMailLink(`${PAGE}?a=1#photondb_action=reset&code=a%2Bb`)).toEqual({ action: "reset", code: "a+b" });
  const others = [undefined, "", PAGE, `${PAGE}#list`, `${PAGE}?photondb_action=reset&code=a`, `${PAGE}#photondb_action=reset`, `${PAGE}#photondb_action=x&code=a`];
  expect(others.map((url) => takeMailLink(url))).toEqual(others.map(() => null));
});

test("an address is verified and changed, and a forgotten password is reset", async () => {
  const r = clientOf(server);
  expect((await failureOf(r.auth.signUp("ida@example.com", PASSWORD, `${PAGE}/unlisted`))).status).toBe(400);
  await server.request("POST", "auth/accounts", { email: "ida@example.com", password: PASSWORD });
  const { uid } = await r.auth.logIn("ida@example.com", PASSWORD);
  await r.auth.sendVerification();
  const code = await mailbox.code("ida@example.com");
  expect(r.auth.user?.email_verified).toBeUndefined();
  expect(await r.auth.verifyEmail(code)).toBe("ida@example.com");
  expect(r.auth.user?.email_verified).toBe(true);
  expect((await failureOf(r.auth.verifyEmail(code))).status).toBe(401);
  expect((await failureOf(r.auth.sendVerification())).status).toBe(409);

  expect((await failureOf(r.auth.changeEmail("ida@example.org", "a wrong password", PAGE))).status).toBe(403);
  expect(await r.auth.changeEmail("ida@example.org", PASSWORD, PAGE)).toBeNull();
  const phone = clientOf(server);
  const moving = await codeFor(phone, "ida@example.org", "verify");
  expect((await failureOf(phone.auth.verifyEmail(moving))).status).toBe(403);
  await phone.auth.verifyEmail(moving, PASSWORD);
  expect([phone.auth.user, r.auth.user?.email]).toEqual([null, "ida@example.com"]);
  expect((await r.auth.reloadUser())?.email).toBe("ida@example.org");

  await phone.auth.sendPasswordReset("ida@example.org", PAGE);
  expect((await phone.auth.resetPassword(await codeFor(phone, "ida@example.org", "reset"), NEW_PASSWORD)).uid).toBe(uid);
  expect(await r.auth.reloadUser()).toBeNull();
});

test("a sign-up logs nobody in", async () => {
  const r = clientOf(server);
  expect(await failureOf(r.auth.signUp("max@example.com", PASSWORD, PAGE))).toMatchObject({ kind: VERIFICATION_REQUIRED, status: 202 });
  await r.auth.verifyEmail(await codeFor(r, "max@example.com", "verify"), PASSWORD);
  expect(r.auth.user).toBeNull();
  expect((await r.auth.logIn("max@example.com", PASSWORD)).email_verified).toBe(true);
});

test("a contested address is confirmed by the session or the password that has asked for it", async () => {
  for (const [email, password] of [["uma@example.com", undefined], ["val@example.com", PASSWORD]] as const) {
    const [owner, rival] = [clientOf(server), clientOf(server)];
    const { uid } = await owner.auth.logInAsGuest();
    await owner.auth.upgradeGuest(email, PASSWORD);
    const own = await mailbox.code(email);
    await rival.auth.logInAsGuest();
    await rival.auth.upgradeGuest(email, NEW_PASSWORD);

    const device = password ? clientOf(server) : owner;
    expect((await failureOf(device.auth.verifyEmail(await mailbox.code(email), password))).status).toBe(403);
    await device.auth.verifyEmail(own, password);
    expect(await owner.auth.reloadUser()).toMatchObject({ uid, email });
  }
});

test("a user logs in by a link, chooses a language, and invites another", async () => {
  const [r, other] = [clientOf(server), clientOf(server)];
  expect((await failureOf(r.auth.sendLoginLink("ada@example.com", PAGE))).status).toBe(403);
  await server.request("PATCH", "auth/settings", { login_links: true, invitations: true });
  await r.auth.setLanguage("de");
  await r.auth.sendLoginLink("ada@example.com", PAGE);
  const url = await mailbox.link("ada@example.com", "login");
  const { email, code } = r.auth.takeLoginLink(url)!;
  expect([r.auth.takeMailLink(url), other.auth.takeLoginLink(url)]).toEqual([null, { code, email: null }]);
  const { uid } = await r.auth.logInWithCode(email!, code);
  expect(await server.request("GET", `auth/accounts/${uid}`)).toMatchObject({ email, language: "de" });
  await r.auth.setLanguage("fr");
  expect(await server.request("GET", `auth/accounts/${uid}`)).toMatchObject({ language: "fr" });

  await r.auth.invite("joe@example.com", { redirectUri: PAGE, message: "Join us" });
  const link = other.auth.takeMailLink(await mailbox.link("joe@example.com", "reset"))!;
  expect(link.invited).toBe(true);
  expect((await other.auth.resetPassword(link.code, PASSWORD)).claims).toEqual({ email: "joe@example.com" });
});

test("a guest who becomes a member keeps the replica and its pending writes", async () => {
  const r = clientOf(server);
  const { uid } = await r.auth.logInAsGuest();
  const local = createReplica(r, { follow: [r.table("notes")], writable: true });
  await local.sync.wait();
  await local.sync.pause();
  await local.table("notes").insert({ id: "of a guest" }).run();
  await r.auth.upgradeGuest("eva@example.com", PASSWORD);
  await r.auth.verifyEmail(await mailbox.code("eva@example.com"));
  expect(r.auth.user).toMatchObject({ uid, provider: "password", email: "eva@example.com" });
  expect((await local.sync.status()).pending).toBe(1);
  await local.sync.resume();
  await local.sync.wait();
  expect(await r.table("notes").run()).toEqual([{ id: "of a guest", author: uid }]);
});

test("a connected guest learns that the sign-up was confirmed on another device", async () => {
  const r = clientOf(server);
  const { uid } = await r.auth.logInAsGuest();
  const { shows } = watch(r.table("notes")("id"));
  await shows([]);
  expect(await r.auth.upgradeGuest("tom@example.com", PASSWORD, PAGE)).toBeNull();
  await clientOf(server).auth.verifyEmail(await codeFor(r, "tom@example.com", "verify"), PASSWORD);
  await expect.poll(() => r.auth.user).toMatchObject({ uid, email: "tom@example.com", email_verified: true });
  await r.table("notes").insert({ id: "after" }).run();
  await shows(["after"]);
});

test("a new password logs out other devices, but no client of the same storage, however late the answer is", async () => {
  const storage = storageOf("localStorage");
  const r = clientOf(server, { storage });
  const user = await join(r, "kim@example.com");
  const tab = clientOf(server, { storage });
  const phone = clientOf(server);
  await phone.auth.logIn("kim@example.com", PASSWORD);
  const users: unknown[] = [];
  for (const client of [r, tab]) client.auth.subscribe((seen) => users.push(seen));
  const queries = [r, tab, phone].map((client) => watch(client.table("notes")("id")));
  for (const { shows } of queries) await shows([]);
  expect((await failureOf(r.auth.changePassword("a wrong password", NEW_PASSWORD))).status).toBe(403);

  const { isAnswered, deliver } = holdAnswers("me/password");
  const changing = r.auth.changePassword(PASSWORD, NEW_PASSWORD);
  await isAnswered;
  for (const { shows } of queries.slice(0, 2)) await shows([], "stale");
  await queries[2]!.shows(undefined, "failed");
  // The other two have sent their refused tokens by the time that this one has an answer.
  await phone.auth.logIn("kim@example.com", NEW_PASSWORD);
  deliver();
  expect(await changing).toEqual(user);
  await tab.table("notes").insert({ id: "still here" }).run();
  for (const { shows } of queries) await shows(["still here"]);
  expect(users).toEqual([user, user]);
});

test("a new password does not undo a logout", async () => {
  const r = clientOf(server);
  await join(r, "lou@example.com");
  const { isAnswered, deliver } = holdAnswers("me/password");
  const changing = r.auth.changePassword(PASSWORD, NEW_PASSWORD);
  await isAnswered;
  await r.auth.logOut();
  deliver();
  await changing;
  expect(r.auth.user).toBeNull();
});

test("sessions are listed and ended", async () => {
  const [r, phone, tablet] = [clientOf(server), clientOf(server), clientOf(server)];
  expect(await failureOf(r.auth.sessions())).toMatchObject({ kind: "Unauthorized", sent: false });
  await join(r, "ben@example.com");
  for (const other of [phone, tablet]) await other.auth.logIn("ben@example.com", PASSWORD);
  const ownOf = async ({ auth }: Client) => (await auth.sessions()).find(({ current }) => current)!;
  const time = expect.stringMatching(/^\d{4}-\d\d-\d\dT/);
  expect(await ownOf(r)).toEqual({ id: expect.any(String), current: true, user_agent: "node", created_at: time, last_used_at: time, expires_at: time });
  for (const id of ["", "."]) expect((await failureOf(r.auth.endSession(id))).kind).toBe("ReqlDriverError");
  await r.auth.endSession((await ownOf(phone)).id);
  expect([await phone.auth.reloadUser(), (await r.auth.sessions()).length]).toEqual([null, 2]);
  await r.auth.endOtherSessions();
  expect([(await failureOf(tablet.auth.sessions())).kind, tablet.auth.user]).toEqual(["Unauthorized", null]);
  await r.auth.endSession((await ownOf(r)).id);
  expect(r.auth.user).toBeNull();
});

test("a deletion erases the rows and the pending writes, and a wrong password nothing", async () => {
  const storage = storageOf("localStorage");
  const r = clientOf(server, { storage, name: "zoe" });
  const { uid } = await join(r, "zoe@example.com");
  await r.table("notes").insert({ id: "erased" }).run();
  const local = createReplica(r, { follow: [r.table("notes")], writable: true });
  await local.sync.wait();
  await local.sync.pause();
  await local.table("notes").insert({ id: "pending" }).run();
  expect((await failureOf(r.auth.deleteAccount("a wrong password"))).status).toBe(403);
  expect([r.auth.user?.uid, (await local.sync.status()).pending]).toEqual([uid, 1]);
  const tokens = storage.getItem("photondb zoe")!;
  await r.auth.deleteAccount(PASSWORD);
  expect([r.auth.user, await server.run("r.table('notes').get('erased')")]).toEqual([null, null]);

  // With the old tokens, the replica shows what it has kept of the user, until the server refuses them.
  storage.setItem("photondb zoe", tokens);
  const { isAnswered, deliver } = holdAnswers("auth/token");
  const reloading = r.auth.reloadUser();
  await isAnswered;
  expect([r.auth.user?.uid, (await local.sync.status()).pending]).toEqual([uid, 0]);
  deliver();
  expect(await reloading).toBeNull();
});

test("a deletion is not sent for the next user", async () => {
  const r = clientOf(server);
  await r.auth.logInAsGuest();
  const { isAnswered, deliver } = holdAnswers("auth/jwks");
  const failure = failureOf(r.auth.deleteAccount());
  await isAnswered;
  vi.unstubAllGlobals();
  const next = await r.auth.logInAsGuest();
  deliver();
  expect([(await failure).kind, await r.auth.reloadUser()]).toEqual(["UserChanged", next]);
});
