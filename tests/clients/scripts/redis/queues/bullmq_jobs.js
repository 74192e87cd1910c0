"use strict";
// BullMQ's workers, events and flows.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { FlowProducer, Queue, QueueEvents, Worker } = require("bullmq");
const { PATIENCE_MS, connection, fail, run, waitUntil } = require("./support");

const open = (name) => new Queue(name, { connection }).on("error", fail);
// Workers and listeners block for longer than the test waits, so it fails unless the server wakes them.
const workerOptions = { connection, lockDuration: PATIENCE_MS, drainDelay: (2 * PATIENCE_MS) / 1000 };
const eventOptions = { connection, lastEventId: "0", blockingTimeout: 2 * PATIENCE_MS };
const work = (name, processor) => new Worker(name, processor, workerOptions).on("error", fail);
const listen = (name) => new QueueEvents(name, eventOptions).on("error", fail);

async function resultsAndEvents() {
  const [queue, events, seen] = [open("sums"), listen("sums"), []];
  for (const name of ["waiting", "active", "progress", "completed"]) events.on(name, () => seen.push(name));
  const worker = work("sums", async (job) => {
    await job.updateProgress(50);
    await job.log("adding");
    return job.data.left + job.data.right;
  });
  await once(worker, "drained");
  const [[event], job] = await Promise.all([once(events, "completed"), queue.add("sum", { left: 1, right: 2 })]);
  assert.deepEqual([event.jobId, event.returnvalue], [job.id, 3]);
  assert.deepEqual(seen, ["waiting", "active", "progress", "completed"]);
  assert.deepEqual(await queue.getJobLogs(job.id), { logs: ["adding"], count: 1 });
  assert.equal(await queue.getWorkersCount(), 1);
  await Promise.all([worker.close(), events.close()]);
  await queue.obliterate();
  assert.equal(await queue.getJob(job.id), undefined);
}

async function delays() {
  const [queue, events] = [open("delays"), listen("delays")];
  work("delays", async (job) => job.name);
  const later = await queue.add("later", {}, { delay: 10 * PATIENCE_MS });
  const soon = await queue.add("soon", {}, { delay: 200 });
  assert.equal(await soon.waitUntilFinished(events), "soon");
  assert.equal(await later.getState(), "delayed");
  await later.promote();
  assert.equal(await later.waitUntilFinished(events), "later");
}

async function priorities() {
  const [queue, order] = [open("priorities"), []];
  await queue.addBulk([3, 1, 4, 2].map((priority) => ({ name: "print", data: { priority }, opts: { priority } })));
  work("priorities", async (job) => order.push(job.data.priority));
  await waitUntil(async () => (await queue.getCompletedCount()) === 4);
  assert.deepEqual(order, [1, 2, 3, 4]);
}

async function retries() {
  const [queue, events] = [open("retries"), listen("retries")];
  work("retries", async (job) => {
    if (job.attemptsMade < 2) throw new Error("out of paper");
    return job.attemptsMade;
  });
  const patient = await queue.add("print", {}, { attempts: 3, backoff: { type: "exponential", delay: 20 } });
  assert.equal(await patient.waitUntilFinished(events), 2);
  const hasty = await queue.add("print", {}, { attempts: 2 });
  await assert.rejects(hasty.waitUntilFinished(events), /out of paper/);
  assert.deepEqual(await queue.getJobCounts("completed", "failed"), { completed: 1, failed: 1 });
}

async function flows() {
  const children = [1, 2, 3].map((number) => ({ name: "square", queueName: "squares", data: { number } }));
  const { job } = await new FlowProducer({ connection }).add({ name: "total", queueName: "totals", children });
  work("totals", async (parent) => Object.values(await parent.getChildrenValues()).reduce((sum, next) => sum + next));
  assert.equal(await job.getState(), "waiting-children");
  work("squares", async (child) => child.data.number ** 2);
  assert.equal(await job.waitUntilFinished(listen("totals")), 14);
}

run(resultsAndEvents, delays, priorities, retries, flows).catch(fail);
