/** What an application relies on holds in a server that was restored from a backup or a dump. */

import { rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { bearer, define, restrictedKey, routesOf } from "./routes.js";
import { BINARY, execute, type Server } from "./servers.js";
import { clientOf, newServer } from "./support.js";

test("rules for fields, former columns, keys and presence mean the same after a restore", async () => {
  const [original, fromBackup, fromDump] = [await newServer(), await newServer(), await newServer()];
  const server = await original.start();
  await define(server, `CREATE TABLE staff (id serial PRIMARY KEY, title text, pay int DEFAULT 7); ALTER TABLE staff RENAME title TO name;
    CREATE TABLE viewers (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), _connection text); CREATE INDEX ON viewers (_connection)`);
  await server.run("r.table('staff').config().update({rules: {read: true, insert: true, fields: {pay: {read: false}}}})");
  const key = await restrictedKey(server, "ann");
  const hire = (on: Server) => routesOf(on, { ...bearer(key), "Idempotency-Key": "first" }).reql("r.table('staff').insert({name: 'Bo'})");
  const answer = await hire(server);
  const presence = clientOf(server).table("viewers").present({});
  await expect.poll(() => presence.state.status).toBe("present");

  const [backups, dump] = [`${server.directory}-backups`, `${server.directory}-dump.tar.gz`];
  onTestFinished(() => [backups, dump].forEach((path) => rmSync(path, { recursive: true, force: true })));
  await execute(BINARY, ["backup", "--into", backups, ...original.connect]);
  await execute(BINARY, ["dump", "-e", "test", "-f", dump, ...original.connect]);
  await execute(BINARY, ["restore", backups, "--data-dir", fromBackup.server.directory]);
  await Promise.all([fromBackup.start(), fromDump.start()]);
  const otherKey = await restrictedKey(fromDump.server, "ann");
  await execute(BINARY, ["restore", dump, ...fromDump.connect]);

  // A dump has no receipts.
  expect(await hire(fromBackup.server)).toEqual(answer);
  for (const [restored, ownKey] of [[fromBackup.server, key], [fromDump.server, otherKey]] as const) {
    const { reql } = routesOf(restored, bearer(ownKey));
    expect((await reql("r.table('staff')")).body.result).toEqual([{ id: 1, name: "Bo" }]);
    expect((await reql("r.table('staff').insert({extra: 1})")).body.result.first_error).toContain("has no column `extra`");
    await expect(restored.run("r.table('staff').insert({title: 'Cy'})")).rejects.toThrow("renamed or removed");
    await expect.poll(() => restored.run("r.table('viewers').count()"), { interval: 200 }).toBe(0);
  }
  expect(await server.run("r.table('viewers').count()")).toBe(1);
});
