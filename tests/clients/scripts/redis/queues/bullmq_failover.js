"use strict";
// BullMQ with JOBS waiting jobs, while the leader fails KILLS times.
// The script prints "kill" or "restart", and expects a line of input when that is done. It ends with its input.
const assert = require("node:assert/strict");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const { Queue, QueueEvents, Worker } = require("bullmq");
const { connection, fail, run, waitUntil } = require("./support");

const [JOBS, KILLS] = [Number(process.env.JOBS), Number(process.env.KILLS)];
const BATCH = 200;
// After an unknown outcome, a job may have left the state in which its worker believes it to be.
const EXPECTED = /CLUSTERDOWN|unknown outcome|NOSCRIPT|Missing lock|Lock mismatch|renew lock|not in the active state/;
// A job whose delivery was lost returns when its lock has expired.
const workerOptions = { connection, concurrency: 16, lockDuration: 5000, stalledInterval: 1000, maxStalledCount: 1000 };
// BullMQ counts an error while it completes a job as a failed attempt.
const queueOptions = { connection, defaultJobOptions: { attempts: 1000 } };

const input = createInterface({ input: process.stdin }).on("close", () => fail("the input has ended"));
const queue = new Queue("numbers", queueOptions).on("error", tolerate);
// The number of each accepted job, by its id.
const accepted = new Map();
let nextNumber = 0;

function tolerate(error) {
  if (!EXPECTED.test(error.message)) fail(error);
  console.error(error.message);
}

async function repeat(action) {
  for (;;) {
    try {
      return await action();
    } catch (error) {
      tolerate(error);
      await sleep(100);
    }
  }
}

function ask(step) {
  console.log(step);
  return new Promise((resolve) => input.once("line", resolve));
}

async function add(count) {
  const jobs = Array.from({ length: count }, () => ({ name: "double", data: { number: nextNumber++ } }));
  const inBulk = count > 1 || nextNumber % 2 === 0;
  for (const job of inBulk ? await queue.addBulk(jobs) : [await queue.add("double", jobs[0].data)]) {
    assert.ok(job.id && !accepted.has(job.id), `the id ${job.id} is not new`);
    accepted.set(job.id, job.data.number);
  }
}

async function verify(progress) {
  const unchecked = [...accepted];
  const check = async ([id, number]) => {
    const job = await repeat(() => queue.getJob(id));
    assert.deepEqual([id, job?.returnvalue], [id, 2 * number]);
    assert.equal(await repeat(() => job.getState()), "completed", `job ${id}`);
  };
  while (unchecked.length > 0) {
    await Promise.all(unchecked.splice(-BATCH).map(check));
    progress();
  }
}

async function failover(progress) {
  while (accepted.size < JOBS) {
    await repeat(() => add(Math.min(BATCH, JOBS - accepted.size)));
    progress();
  }
  assert.ok((await repeat(() => queue.getWaitingCount())) >= JOBS);

  // This worker and this listener are blocked while the leaders fail.
  new Worker("idle", async () => "awake", workerOptions).on("error", tolerate);
  const events = new QueueEvents("idle", { connection, lastEventId: "0" }).on("error", tolerate);
  const awake = new Promise((resolve) => events.once("completed", resolve));

  let [isAdding, completed] = [true, 0];
  const double = async (job) => {
    // Each job adds another, so that the queue keeps its length however long the failures take.
    if (isAdding) await repeat(() => add(1));
    return 2 * job.data.number;
  };
  const worker = new Worker("numbers", double, workerOptions).on("error", tolerate);
  worker.on("completed", () => completed++).on("completed", progress);
  for (let step = 0; step < 2 * KILLS; step++) {
    const goal = completed + 50;
    await waitUntil(() => completed >= goal);
    await ask(step % 2 === 0 ? "kill" : "restart");
  }
  isAdding = false;

  const idle = new Queue("idle", queueOptions).on("error", tolerate);
  await repeat(() => idle.add("wake", {}));
  assert.equal((await awake).returnvalue, "awake");
  await waitUntil(async () => (await repeat(() => queue.getJobCountByTypes("waiting", "active", "delayed"))) === 0);
  assert.equal(await repeat(() => queue.getFailedCount()), 0);
  await verify(progress);
}

run(failover).catch(fail);
