import { expect, onTestFinished, test } from "vitest";
import { Cluster, type Server } from "./servers.js";
import { clientOf, relayTo, useServer } from "./support.js";

const server = useServer();
const SWEEP_MS = { timeout: 60_000 };

async function createViewers(on: Server, name: string): Promise<() => Promise<unknown>> {
  await clientOf(on).sql(`CREATE TABLE ${name} (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), who text, page int, _connection text);
    CREATE INDEX ON ${name} (_connection)`).run();
  await on.run(`r.table('${name}').config().update({rules: {owner: 'who'}})`);
  return () => on.run(`r.table('${name}').orderBy('page')('page')`);
}

test("a row lasts as long as its connection, and returns with it", async () => {
  const pages = await createViewers(server, "viewers");
  await server.request("PATCH", "auth/settings", { guests: true });
  await server.run("r.table('viewers').insert({page: 0, _connection: 'wifi'})");
  const relay = await relayTo(server);
  const r = clientOf(relay);
  await r.auth.logInAsGuest();

  const [first, second] = [r.table("viewers").present({ page: 1 }), r.table("viewers").present({ page: 2 })];
  for (const page of [3, 4, 5]) second.update({ page });
  await expect.poll(pages).toEqual([0, 1, 5]);
  first.end();
  await expect.poll(pages).toEqual([0, 5]);

  relay.cut();
  await expect.poll(pages).toEqual([0]);
  expect(second.state.status).toBe("joining");
  relay.isDown = false;
  await expect.poll(pages).toEqual([0, 5]);

  const refused = r.table("viewers").present({ who: "another", page: 6 });
  await expect.poll(() => refused.state).toMatchObject({ status: "failed", error: { kind: "WriteFailed" } });
  await r.auth.logOut();
  await expect.poll(pages).toEqual([0]);
  expect(second.state.status).toBe("ended");
});

test("a table without the index is refused", async () => {
  await server.run("r.tableCreate('plain')");
  const presence = clientOf(server).table("plain").present({});
  await expect.poll(() => presence.state.error?.message).toContain("needs an index on the field `_connection`");
});

test("the rows of a killed leader end, and those of the other servers stay", async () => {
  const cluster = await new Cluster().start();
  onTestFinished(() => cluster.remove());
  const leader = await cluster.leader();
  const follower = cluster.servers.find((member) => member !== leader)!;
  const pages = await createViewers(follower, "viewers");
  clientOf(leader).table("viewers").present({ page: 1 });
  clientOf(follower).table("viewers").present({ page: 2 });
  await expect.poll(pages).toEqual([1, 2]);

  await leader.kill();
  await expect.poll(pages, SWEEP_MS).toEqual([2]);
});
