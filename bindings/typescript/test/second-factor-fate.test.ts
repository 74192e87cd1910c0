/** Second factors hold at all servers of a cluster, through a failover, and after a restore. */

import { rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { accountWithFactor, logIn } from "./authenticator.js";
import { bearer, routesOf } from "./routes.js";
import { BINARY, Cluster, execute, type Server } from "./servers.js";
import { failureOf, newServer } from "./support.js";

const EMAIL = "ann@example.com";
const TABLE = ["r.tableCreate('pay')", "r.table('pay').insert({})", "r.table('pay').config().update({rules: {read: [{auth: 'second_factor', value: true}]}})"];
const rowsAt = async (server: Server, token: string) => (await routesOf(server, bearer(token)).reql("r.table('pay').count()")).body.result;
const verifyAt = async (server: Server, token: string, code: string) => (await routesOf(server, bearer(token)).send("POST", "auth/me/second-factor/verify", { code })).status;

test("a cluster counts codes once, and keeps them through a failover", async () => {
  const cluster = new Cluster();
  onTestFinished(() => cluster.remove());
  const { servers } = await cluster.start();
  await servers[1]!.run(...TABLE);
  const { uid, nextCode, recoveryCodes } = await accountWithFactor(servers[1]!, EMAIL);
  const tokens = await Promise.all(servers.map(async (server) => (await (await logIn(server, EMAIL)).auth.accessToken())!));
  const rowsEverywhere = (token: string) => Promise.all(servers.map((server) => rowsAt(server, token)));
  for (const token of tokens) expect(await rowsEverywhere(token)).toEqual([0, 0, 0]);

  const code = nextCode();
  const statuses = await Promise.all(servers.map((server, number) => verifyAt(server, tokens[number]!, code)));
  expect(statuses.toSorted()).toEqual([200, 403, 403]);
  const [raised, other] = [tokens[statuses.indexOf(200)]!, tokens[statuses.indexOf(403)]!];
  expect([await rowsEverywhere(raised), await rowsEverywhere(other)]).toEqual([[1, 1, 1], [0, 0, 0]]);

  for (const server of servers) expect(await verifyAt(server, other, "wrong")).toBe(403);
  await (await cluster.leader()).restart();
  await cluster.leader();
  const guesses = await Promise.all([...servers, ...servers].map((server) => verifyAt(server, other, "wrong")));
  expect(guesses.toSorted()).toEqual([403, 403, 429, 429, 429, 429]);
  expect(await verifyAt(servers[2]!, other, recoveryCodes[0]!)).toBe(200);
  expect([await rowsEverywhere(raised), await rowsEverywhere(other)]).toEqual([[1, 1, 1], [1, 1, 1]]);

  await servers[2]!.request("DELETE", `auth/accounts/${uid}/second-factor`);
  expect(await rowsEverywhere(raised)).toEqual([0, 0, 0]);
}, 600_000);

test("a backup and a dump bring back the factor and its sessions", async () => {
  const [original, fromBackup, fromDump] = [await newServer(), await newServer(), await newServer()];
  const server = await original.start();
  await server.run(...TABLE);
  const { r, nextCode, recoveryCodes } = await accountWithFactor(server, EMAIL);
  await r.auth.verifySecondFactor(recoveryCodes[0]!);

  const [backups, dump] = [`${server.directory}-backups`, `${server.directory}-dump.tar.gz`];
  onTestFinished(() => [backups, dump].forEach((path) => rmSync(path, { recursive: true, force: true })));
  await execute(BINARY, ["backup", "--into", backups, ...original.connect]);
  await execute(BINARY, ["dump", "-f", dump, ...original.connect]);
  await execute(BINARY, ["restore", backups, "--data-dir", fromBackup.server.directory]);
  await Promise.all([fromBackup.start(), fromDump.start()]);
  await execute(BINARY, ["restore", dump, ...fromDump.connect]);

  const code = nextCode();
  for (const restored of [fromBackup.server, fromDump.server]) {
    expect(await rowsAt(restored, (await r.auth.accessToken())!)).toBe(1);
    const again = await logIn(restored, EMAIL);
    expect([again.auth.user?.second_factor, await again.table("pay").count().run()]).toEqual([false, 0]);
    expect((await failureOf(again.auth.verifySecondFactor(recoveryCodes[0]!))).status).toBe(403);
    await again.auth.verifySecondFactor(code);
    expect(await again.table("pay").count().run()).toBe(1);
  }
}, 300_000);
