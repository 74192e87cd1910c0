// Steps of a journey. They run in order, also after an earlier one has failed.
const { spawnSync } = require('node:child_process');
const assert = require('node:assert');
const fs = require('node:fs');
const path = require('node:path');
const { stripVTControlCharacters } = require('node:util');

const url = process.env.DATABASE_URL;
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

async function journey(steps) {
  let failed = false;
  const fail = (name, error) => {
    failed = true;
    console.log(`FAIL ${name}: ${`${error.cause?.message ?? ''} ${error.message}`.replace(/\s+/g, ' ').trim().slice(0, 500)}`);
  };
  process.on('unhandledRejection', error => fail('in the background', error));
  for (const [name, run] of Object.entries(steps)) {
    try {
      await Promise.race([run(), sleep(300000).then(() => assert.fail('it does not end'))]);
      console.log('ok', name);
    } catch (error) {
      fail(name, error);
    }
  }
  process.exit(failed ? 1 : 0);
}

function same(got, expected) {
  assert(JSON.stringify(got) === JSON.stringify(expected), `expected ${JSON.stringify(expected)}, got ${JSON.stringify(got)}`);
}

async function refusal(work) {
  try { await work(); } catch (error) { return error; }
  assert.fail('it was not refused');
}

function write(file, text) {
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.writeFileSync(file, text);
}

function sh(program, ...words) {
  const result = spawnSync(program, words, { encoding: 'utf8', input: '', timeout: 280000 });
  const text = stripVTControlCharacters(result.stdout + result.stderr);
  console.error(text.replace(/^/gm, '  | '));
  assert(result.status === 0, text.match(/error[^]{0,300}/i)?.[0] ?? text.slice(-300));
  return text;
}

async function until(condition) {
  for (let i = 0; i < 300 && !(await condition()); i++) await sleep(100);
  assert(await condition(), 'it did not happen within 30 seconds');
}

// Waits for all of `count` runs, and fails with the first error.
async function together(count, work) {
  const results = await Promise.allSettled(Array.from({ length: count }, (_, i) => work(i)));
  const errors = results.filter(result => result.status === 'rejected');
  assert(!errors.length, `${errors.length} of ${count} failed: ${errors[0]?.reason.message}`);
  return results.map(result => result.value);
}

module.exports = { url, assert, fs, journey, same, refusal, write, sh, sleep, until, together };
