// What the tests of GraphQL share. PHOTONDB_HTTP_PORT is that of a server whose `admin` has no password.

const assert = require("node:assert/strict");
const { setTimeout: sleep } = require("node:timers/promises");
const { createClient } = require("graphql-ws");
const WebSocket = require("ws");

const ORIGIN = `http://127.0.0.1:${process.env.PHOTONDB_HTTP_PORT}`;
const ENDPOINT = `${ORIGIN}/api/graphql/test`;
const PATIENCE_MS = 120_000;

async function post(url, body, token) {
  const headers = { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }) };
  return (await fetch(url, { method: "POST", headers, body: JSON.stringify(body) })).json();
}

async function reql(query) {
  const answer = await post(`${ORIGIN}/api/query`, { query });
  const error = answer.error?.message ?? answer.result?.first_error;
  if (error) throw new Error(error);
  return answer.result;
}

async function sql(text) {
  const answer = await post(`${ORIGIN}/v1/api/sql`, { sql: text });
  if (answer.error) throw new Error(answer.error.message);
}

const configure = (table, settings) => reql(`r.table("${table}").config().update(${JSON.stringify(settings)})`);

async function expose(...tables) {
  for (const table of tables) await configure(table, { graphql: {} });
}

/** An API key of a restricted user. */
const keyOf = async (uid) => (await post(`${ORIGIN}/api/auth/keys`, { user: "app", scope: "read_write_delete", auth: { uid } })).key;

const request = (query, variables, token) => post(ENDPOINT, { query, variables }, token);

/** The value of the first field of an operation that must succeed. */
async function value(query, variables, token) {
  const { data, errors } = await request(query, variables, token);
  assert.equal(JSON.stringify(errors), undefined);
  return Object.values(data)[0];
}

/** The pattern is matched with the code and the message. */
async function refused(pattern, query, variables, token) {
  const { data, errors } = await request(query, variables, token);
  assert.ok(!data, `accepted: ${query.slice(0, 200)}`);
  assert.match(`${errors[0].extensions.code}: ${errors[0].message}`, pattern);
}

/** Repeats assertions until they hold. */
async function eventually(check) {
  const end = Date.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > end) throw error;
      await sleep(20);
    }
  }
}

function connect(context, token, options = {}) {
  const client = createClient({ url: ENDPOINT.replace("http", "ws"), webSocketImpl: WebSocket, connectionParams: { token }, retryAttempts: 0, ...options });
  context.after(() => client.dispose());
  return client;
}

/** Collects the values of a subscription, which is open when this returns. */
async function follow(client, query, variables) {
  const feed = { values: [], error: undefined };
  const next = ({ data }) => feed.values.push(Object.values(data)[0]);
  feed.stop = client.subscribe({ query, variables }, { next, error: (error) => (feed.error = error), complete() {} });
  await client.iterate({ query: "{ __typename }" }).next();
  feed.reaches = (expected) => eventually(() => assert.deepEqual(feed.error ?? feed.values.at(-1), feed.error ?? expected)).then(() => assert.equal(feed.error, undefined));
  feed.ended = () => eventually(() => feed.error[0].message);
  return feed;
}

async function metric(name) {
  const lines = (await (await fetch(`${ORIGIN}/_metrics`)).text()).split("\n").filter((line) => line.startsWith(name));
  assert.ok(lines.length > 0, name);
  return lines.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}

const times = (length, make) => Array.from({ length }, (_, position) => make(position));

module.exports = { ENDPOINT, ORIGIN, configure, connect, eventually, expose, follow, keyOf, metric, post, refused, reql, request, sql, times, value };
