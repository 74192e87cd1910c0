// Apollo Client at a follower and at a proxy, and `graphql-ws` at the leader, which is killed.

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { ApolloClient, ApolloLink, HttpLink, InMemoryCache, gql } = require("@apollo/client");
const { GraphQLWsLink } = require("@apollo/client/link/subscriptions");
const { configure, connect, eventually, follow, keyOf, sql, times } = require("./support");

const { PHOTONDB_HTTP_PORT, PHOTONDB_PROXY_PORT, PHOTONDB_LEADER_PORT, PHOTONDB_PID } = process.env;
const LIST = "{ notes(orderBy: {id: ASC}) { nodes { id } } }";
const ADD = gql("mutation ($id: Int!, $at: DateTime) { insertNotes(rows: {id: $id, at: $at}) { rows { id at } } }");
const AT = "2030-01-01T00:00:00.000001Z";
const urlOf = (scheme, port) => `${scheme}://127.0.0.1:${port}/api/graphql/test`;
const idsOf = ({ nodes }) => nodes.map(({ id }) => id);

test("clients continue after the leader fails", async (context) => {
  await sql("CREATE TABLE notes (id int PRIMARY KEY, author text, at timestamptz); INSERT INTO notes VALUES (-1, 'bob')");
  await configure("notes", { graphql: {}, rules: { owner: "author" } });
  const token = await keyOf("ann");
  const lists = [];
  const clients = [PHOTONDB_HTTP_PORT, PHOTONDB_PROXY_PORT].map((port, position) => {
    const http = new HttpLink({ uri: urlOf("http", port), headers: { authorization: `Bearer ${token}` } });
    const socket = new GraphQLWsLink(connect(context, token, { url: urlOf("ws", port), retryAttempts: 10 }));
    const link = ApolloLink.split(({ operationType }) => operationType === "subscription", socket, http);
    const client = new ApolloClient({ link, cache: new InMemoryCache(), devtools: { enabled: false } });
    client.subscribe({ query: gql(`subscription ${LIST}`) }).subscribe(({ data, error }) => (lists[position] = error ?? idsOf(data.notes)));
    return client;
  });
  let port = PHOTONDB_LEADER_PORT;
  const moved = await follow(connect(context, token, { url: () => urlOf("ws", port), retryAttempts: 10, shouldRetry: () => true }), `subscription ${LIST}`);
  const changes = await follow(connect(context, token), "subscription { notesChanges { new { id } } }");
  for (let id = 0; id < 8; id++) {
    if (id === 4) {
      port = PHOTONDB_HTTP_PORT;
      process.kill(Number(PHOTONDB_PID), "SIGKILL");
    }
    const client = clients[id % 2];
    // A read waits for the next leader.
    const { data } = await eventually(() => client.query({ query: gql(LIST), fetchPolicy: "network-only" }));
    assert.deepEqual(idsOf(data.notes), times(id, Number));
    const written = await client.mutate({ mutation: ADD, variables: { id, at: AT } });
    assert.equal(written.data.insertNotes.rows[0].at, AT);
    await eventually(() => assert.deepEqual(lists, clients.map(() => times(id + 1, Number))));
  }
  await moved.reaches({ nodes: times(8, (id) => ({ id })) });
  await changes.reaches({ new: { id: 7 } });
  assert.deepEqual(changes.values.map((change) => change.new.id), times(8, Number));
});
