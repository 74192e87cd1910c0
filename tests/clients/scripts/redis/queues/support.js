"use strict";
// What the JavaScript applications share. They use the port in RESP_PORT, and delete all its keys first.
const { setTimeout: sleep } = require("node:timers/promises");
const Ioredis = require("ioredis");

const PATIENCE_MS = 300_000;
const connection = { host: "127.0.0.1", port: Number(process.env.RESP_PORT) };

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function waitUntil(condition) {
  while (!(await condition())) await sleep(50);
}

// Each check gets a function that starts its time limit again.
async function run(...checks) {
  await new Ioredis(connection).flushall();
  for (const check of checks) {
    const limit = setTimeout(fail, PATIENCE_MS, `${check.name} makes no progress`);
    await check(() => limit.refresh());
    clearTimeout(limit);
  }
  console.log("passed");
  process.exit(0);
}

module.exports = { PATIENCE_MS, connection, fail, run, waitUntil };
