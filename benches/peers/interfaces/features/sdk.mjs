// Calls features through the SDK, as `queries.py` and `routes.py` do through the other interfaces.
// Each line of the input has the name of a feature and the arguments of some calls, and gets a line with their answers.

import { createInterface } from "node:readline";

import { createClient } from "@photondb/sdk";
import { createReplica } from "@photondb/sdk/sync";

const RESULTS = 10;
const LOAD_TIMEOUT_MS = 600_000;

const urls = process.argv[2];
const r = createClient({ urls });
const readings = r.table("readings");

async function withNewClient(work) {
  const client = createClient({ urls });
  try {
    return await work(client);
  } finally {
    client.close();
  }
}

async function firstLoad(client) {
  const local = createReplica(client, { follow: [client.table("readings")] });
  await local.sync.wait({ timeoutMs: LOAD_TIMEOUT_MS });
  const count = await local.table("readings").count().run();
  local.close();
  return count;
}

const FEATURES = {
  text: (words) => r.table("articles").getNearest(words, { index: "words", maxResults: RESULTS })("doc").run(),
  vector: (vector) => r.table("points").getNearest(vector, { index: "near", maxResults: RESULTS })("doc").without("embedding").run(),
  series: ({ start, end, window }) =>
    readings
      .between(r.epochTime(start), r.epochTime(end), { index: "at" })
      .group((row) => row("at").toEpochTime().div(window).floor())
      .avg("value")
      .ungroup()
      .run(),
  count: () => readings.count().run(),
  "index-count": (device) => readings.getAll(device, { index: "device" }).count().run(),
  update: (key) => readings.get(key).update((row) => ({ checks: row("checks").add(1) })).run(),
  delete: (key) => readings.get(key).delete().run(),
  function: async (key) => (await r.sql`SELECT value_of(${key}) AS value`.run())[0].value,
  login: ({ user, password }) => withNewClient(async ({ auth }) => (await auth.logInAsUser(user, password)).uid === user),
  replica: () => withNewClient(firstLoad),
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, values] = JSON.parse(line);
  const answers = [];
  for (const value of values) answers.push(await FEATURES[name](value));
  console.log(JSON.stringify(answers));
}
r.close();
