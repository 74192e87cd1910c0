"use strict";
// Bull, with separate connections for producers and workers.
const assert = require("node:assert/strict");
const Queue = require("bull");
const { PATIENCE_MS, connection, fail, run, waitUntil } = require("./support");

// Workers block for longer than the test waits, so it fails unless the server wakes them.
const settings = { lockDuration: PATIENCE_MS, stalledInterval: PATIENCE_MS, drainDelay: (2 * PATIENCE_MS) / 1000 };
const open = (name) => new Queue(name, { redis: { ...connection }, settings }).on("error", fail);

async function prioritiesAndDelays() {
  const [queue, order] = [open("squares"), []];
  for (const number of [3, 1, 2]) await queue.add({ number }, { priority: number });
  open("squares").process(async ({ data }) => {
    order.push(data.number);
    return data.number ** 2;
  });
  await waitUntil(async () => (await queue.getCompletedCount()) === 3);
  assert.deepEqual(order, [1, 2, 3]);
  assert.equal((await queue.getWorkers()).length, 1);

  const later = await queue.add({ number: 5 }, { delay: 10 * PATIENCE_MS });
  const soon = await queue.add({ number: 4 }, { delay: 200 });
  assert.equal(await soon.finished(), 16);
  assert.equal(await later.getState(), "delayed");
  await later.promote();
  assert.equal(await later.finished(), 25);
}

async function retries() {
  const queue = open("retries");
  open("retries").process(async (job) => {
    if (job.attemptsMade < 2) throw new Error("out of paper");
    return job.attemptsMade;
  });
  assert.equal(await (await queue.add({}, { attempts: 3 })).finished(), 2);
  await assert.rejects((await queue.add({}, { attempts: 2 })).finished(), /out of paper/);
  assert.deepEqual(await queue.getJobCounts(), { waiting: 0, active: 0, completed: 1, failed: 1, delayed: 0, paused: 0 });
}

run(prioritiesAndDelays, retries).catch(fail);
