/** The second factor of accounts and of database users, as its guide describes it. */

import { readFileSync, writeFileSync } from "node:fs";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { createReplica } from "../src/sync.js";
import { accountWithFactor, appOf, logIn, PASSWORD } from "./authenticator.js";
import { bearer, define, routesOf } from "./routes.js";
import { BINARY, execute } from "./servers.js";
import { clientOf, failureOf, newServer, useServer, watch } from "./support.js";

const page = readFileSync(new URL("../../../docs/guide/second-factor.md", import.meta.url), "utf8");
const examples = (language: string) => [...page.matchAll(new RegExp("```" + language + "\n([^]*?)```", "g"))].map((found) => found[1]!);
const basic = (user: string, password = PASSWORD) => ({ Authorization: `Basic ${btoa(`${user}:${password}`)}` });
const SALARY = { id: 1, pay: 7 };
const server = useServer();

function runExample(text: string, variables: Record<string, unknown>): Promise<unknown> {
  return new Function(...Object.keys(variables), `return (async () => { ${text} })()`)(...Object.values(variables));
}

beforeAll(async () => {
  await server.run(...examples("js"), `r.table('salaries').insert(${JSON.stringify(SALARY)})`);
  await define(server, examples("sql")[0]!);
});

test("the examples of the guide work, and the rules hold on each interface", async () => {
  const [email, [setUp, login]] = ["ann@example.com", examples("ts")];
  const { uid } = await server.request("POST", "auth/accounts", { email, password: PASSWORD });
  const r = await logIn(server, email);
  await r.table("notes").insert({ id: 1, author: uid }).run();
  const seenBy = async (headers: Record<string, string>) => {
    const { reql, sql, send } = routesOf(server, headers);
    return [
      (await reql("[r.table('salaries').count(), r.table('notes').count()]")).body.result,
      (await send("GET", "tables/salaries/documents/1?json_key=true")).status,
      JSON.stringify((await sql("SELECT 'a salary' FROM salaries")).body).includes("a salary"),
      (await sql("SELECT pay_out()")).status,
      (await reql("r.table('salaries').update({pay: 7})('unchanged')")).body.result,
    ];
  };
  const token = async (client = r) => bearer((await client.auth.accessToken())!);
  const [RAISED, UNRAISED] = [[[1, 1], 200, true, 200, 1], [[0, 0], 404, false, 400, 0]];
  expect(await seenBy(await token())).toEqual([[0, 1], ...UNRAISED.slice(1)]);

  let nextCode = () => "";
  const earlierToken = await token();
  await runExample(setUp!, { r, password: PASSWORD, showQrCodeAndAskForCode: (uri: string) => (nextCode = appOf(uri))() });
  expect([r.auth.user?.second_factor, await seenBy(earlierToken)]).toEqual([true, RAISED]);
  expect(await seenBy(await token(await logIn(server, email)))).toEqual(UNRAISED);

  const code = nextCode();
  expect((await routesOf(server, basic(email)).send("POST", "auth/me/second-factor/verify", { code })).status).toBe(403);
  const other = clientOf(server);
  await runExample(login!, { r: other, email, password: PASSWORD, askForCode: () => code });
  expect([await seenBy(await token(other)), await seenBy(basic(email))]).toEqual([RAISED, UNRAISED]);
  expect((await routesOf(server, await token(other)).send("GET", "auth/me")).body).toMatchObject({ second_factor: true, claims: {} });
});

test("open live queries follow a code and the removal of the factor", async () => {
  const { uid, recoveryCodes } = await accountWithFactor(server, "bob@example.com");
  const r = await logIn(server, "bob@example.com");
  const [salaries, throughSql] = [watch(r.table("salaries")), watch(r.sql`SUBSCRIBE TO salaries`)];
  await Promise.all([salaries.shows([]), throughSql.shows([])]);
  expect((await failureOf(r.auth.sessions())).kind).toBe("SecondFactorRequired");

  expect(await r.auth.verifySecondFactor(recoveryCodes[0]!)).toEqual({ enabled: true, recovery_codes_left: 9 });
  await Promise.all([salaries.shows([SALARY]), throughSql.shows([expect.objectContaining({ pay: 7 })])]);

  await server.request("DELETE", `auth/accounts/${uid}/second-factor`);
  await server.run("r.table('salaries').insert({id: 2, pay: 'later'})", "r.table('salaries').get(2).delete()");
  await Promise.all([salaries.shows([]), throughSql.shows([])]);
  expect(JSON.stringify([salaries.states, throughSql.states])).not.toContain("later");
  await expect.poll(() => r.auth.user?.second_factor).toBeUndefined();
});

test.each(["insert", "delete"])("an offline %s waits for the code after a new login", async (id) => {
  const email = `${id}@example.com`;
  const { r, uid, nextCode } = await accountWithFactor(server, email);
  if (id === "delete") await r.table("notes").insert({ id, author: uid }).run();
  const local = createReplica(r, { follow: [r.table("notes")], writable: true });
  onTestFinished(() => local.close());
  await local.sync.wait({ timeoutMs: 120_000 });
  await local.sync.pause();
  await (id === "delete" ? local.table("notes").get(id).delete().run() : local.table("notes").insert({ id, author: uid }).run());

  await r.auth.logIn(email, PASSWORD);
  await local.sync.resume();
  await failureOf(local.sync.wait({ timeoutMs: 1500 }));
  await r.auth.verifySecondFactor(nextCode());
  await local.sync.wait({ timeoutMs: 120_000 });
  expect([await local.sync.rejected(), await server.run(`r.table('notes').get('${id}').eq(null)`)]).toEqual([[], id === "delete"]);
});

test("a team decides whether it needs a code, and no key has one", async () => {
  const { r, uid } = await accountWithFactor(server, "eli@example.com");
  await server.run(`r.table('teams').insert(r.expr([true, false]).map(it => ({id: it, strict: it, members: ['${uid}']})))`, "r.table('plans').insert([{team: true}, {team: false}])");
  const unraised = await logIn(server, "eli@example.com");
  expect([await r.table("plans").count().run(), await unraised.table("plans").pluck("team").run()]).toEqual([2, [{ team: false }]]);
  await expect(server.request("POST", "auth/keys", { user: "app", scope: "readonly", auth: { uid, second_factor: true } })).rejects.toThrow("only a code sets");
});

test("an erased account leaves no factor", async () => {
  const { r, uid } = await accountWithFactor(server, "di@example.com");
  expect((await r.auth.renewRecoveryCodes()).recovery_codes).toHaveLength(10);
  await server.request("DELETE", `auth/accounts/${uid}?purge=true`);
  expect(await server.run(`r.db('photondb_auth').table('factors').get('${uid}')`)).toBeNull();
});

test("the HTTP port refuses the password of a database user with a factor", async () => {
  const { start, connect } = await newServer();
  const own = await start();
  const users = "r.db('rethinkdb').table('users')";
  const createEve = `${users}.insert({id: 'eve', password: '${PASSWORD}', role: 'system'})`;
  const [admin, eve, anybody] = [routesOf(own, basic("admin")), routesOf(own, basic("eve")), routesOf(own)];
  await own.run(createEve);
  expect((await eve.send("POST", "auth/me/second-factor", { password: PASSWORD })).status, "while admin has no password").toBe(409);
  await own.run(`${users}.get('admin').update({password: '${PASSWORD}'})`);

  const tokenFor = (code?: string) => anybody.send("POST", "../v1/api/auth/login", { user: "eve", password: PASSWORD, code });
  const cookieFor = async (code?: string) => {
    const body = JSON.stringify({ user: "eve", password: PASSWORD, code });
    const answer = await fetch(`${own.url}/api/login`, { method: "POST", headers: { "Content-Type": "application/json" }, body });
    return { Cookie: answer.headers.getSetCookie().map((line) => line.split(";")[0]).join("; ") };
  };
  const statusWith = async (headers: Record<string, string>) => (await routesOf(own, headers).send("GET", "auth/accounts")).status;
  const earlier = [basic("eve"), await cookieFor(), bearer((await tokenFor()).body.access_token)];
  expect(await Promise.all(earlier.map(statusWith))).toEqual([200, 200, 200]);

  expect((await eve.send("POST", "auth/me/second-factor", { password: "a guess" })).status).toBe(403);
  const nextCode = appOf((await eve.send("POST", "auth/me/second-factor", { password: PASSWORD })).body.uri);
  const { recovery_codes } = (await eve.send("POST", "auth/me/second-factor/verify", { code: nextCode() })).body;
  expect(await Promise.all([...earlier, await cookieFor(), await cookieFor("0")].map(statusWith))).toEqual([403, 401, 401, 401, 401]);
  expect((await tokenFor()).body.error.kind).toBe("SecondFactorRequired");
  const oldAndNew = { Cookie: `${(earlier[1] as { Cookie: string }).Cookie}; ${(await cookieFor(nextCode())).Cookie}` };
  expect(await Promise.all([oldAndNew, bearer((await tokenFor(recovery_codes[0])).body.access_token)].map(statusWith))).toEqual([200, 200]);

  const [, recovery] = /'(.*)'/.exec(examples("console")[0]!.replaceAll("NAME", "eve"))!;
  const file = `${own.directory}/password.txt`;
  writeFileSync(file, PASSWORD);
  const asAdmin = (...words: string[]) => execute(BINARY, [...words, ...connect], { env: { ...process.env, PHOTONDB_PASSWORD_FILE: file } });
  await asAdmin("query", recovery!);
  expect(await statusWith(basic("eve"))).toBe(200);

  await admin.send("POST", "auth/accounts", { email: "ann@example.com", email_verified: true, password: PASSWORD });
  expect((await asAdmin("account", "list", "-o", "csv")).stdout).toContain(",ann@example.com,password,");

  await eve.send("POST", "auth/me/second-factor/verify", { code: appOf((await eve.send("POST", "auth/me/second-factor", { password: PASSWORD })).body.uri)() });
  for (const query of [`${users}.get('eve').delete()`, createEve]) await admin.reql(query);
  expect(await statusWith(basic("eve")), "a namesake").toBe(200);
});
