"use strict";
// Two Socket.IO servers, connected by sharded pub/sub or by a stream.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { createShardedAdapter } = require("@socket.io/redis-adapter");
const { createAdapter: createStreamsAdapter } = require("@socket.io/redis-streams-adapter");
const Ioredis = require("ioredis");
const { createClient } = require("redis");
const { Server } = require("socket.io");
const { io } = require("socket.io-client");
const { PATIENCE_MS, connection, fail, run, waitUntil } = require("./support");

const connect = () => createClient({ socket: { ...connection }, commandOptions: { timeout: PATIENCE_MS } }).connect();

async function serve(options) {
  const http = createServer().listen(0, "127.0.0.1");
  await once(http, "listening");
  const server = new Server(http, options);
  server.on("connection", (socket) => socket.join("lobby"));
  return server;
}

// Connects a visitor to the second server, and reaches it from the first.
async function visit(first, second) {
  const url = `http://127.0.0.1:${second.httpServer.address().port}`;
  const socket = io(url, { transports: ["websocket"], reconnection: false });
  await once(socket, "connect");
  // The adapters do not tell when they have begun to listen.
  let isReached = false;
  socket.once("probe", () => (isReached = true));
  await waitUntil(async () => {
    first.to("lobby").emit("probe");
    return (await first.sockets.adapter.serverCount()) === 2 && isReached;
  });

  const [sent, received] = [["hello", { number: 1 }, Buffer.from([255, 0])], []];
  socket.on("news", (message) => received.push(message));
  first.to("kitchen").emit("news", "for others");
  for (const message of sent) first.to("lobby").emit("news", message);
  await waitUntil(() => received.length >= sent.length);
  assert.deepEqual(received, sent);
  assert.equal((await first.timeout(PATIENCE_MS).fetchSockets())[0].id, socket.id);
  return socket;
}

async function sharded() {
  const start = async () => {
    const [publisher, subscriber] = [await connect(), await connect()];
    const server = await serve({ adapter: createShardedAdapter(publisher, subscriber) });
    await subscriber.ping();
    return server;
  };
  const [client, socket] = [await connect(), await visit(await start(), await start())];
  assert.deepEqual(await client.pubSubShardChannels("*lobby*"), ["socket.io#/#lobby#"]);
  socket.disconnect();
  await waitUntil(async () => (await client.pubSubShardChannels("*lobby*")).length === 0);
}

async function streams() {
  const client = new Ioredis(connection);
  const connectionStateRecovery = { maxDisconnectionDuration: PATIENCE_MS };
  const start = () => serve({ adapter: createStreamsAdapter(client), connectionStateRecovery });
  const first = await start();
  const socket = await visit(first, await start());

  // A visitor who loses the connection gets the missed messages from the stream.
  socket.io.engine.close();
  await waitUntil(async () => socket.disconnected && (await client.keys("sio:session:*")).length === 1);
  const length = await client.xlen("socket.io");
  first.to("lobby").emit("news", "missed");
  await waitUntil(async () => (await client.xlen("socket.io")) > length);
  const [message] = await once(socket.connect(), "news");
  assert.deepEqual([message, socket.recovered], ["missed", true]);
}

run(sharded, streams).catch(fail);
