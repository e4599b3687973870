// Shared helpers: requests to the test that started the program, and errors that end it with status
// 1.
'use strict';

const assert = require('node:assert/strict');
const readline = require('node:readline');
const { setTimeout: pause } = require('node:timers/promises');

const lines = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]();

// Sends a request to the test and returns its response.
async function ask(what) {
  console.log(what);
  return (await lines.next()).value;
}

async function within(milliseconds, what, condition) {
  const end = Date.now() + milliseconds;
  while (!(await condition())) {
    assert.ok(Date.now() < end, `not within ${milliseconds} ms: ${what}`);
    await pause(20);
  }
}

async function refused(what, call, text) {
  await assert.rejects(call, (error) => {
    assert.ok(String(error.message).includes(text), `${what}: ${error.message}`);
    return true;
  });
}

// Puts one value. If the response is lost, a read shows whether the write was applied.
async function putWithRetries(client, key, value) {
  const end = Date.now() + 20000;
  for (;;) {
    try {
      await client.put(key).value(value);
      return;
    } catch (error) {
      if (Date.now() > end) throw error;
      const kept = await client.get(key).string().catch(() => null);
      if (kept === value) return;
      await pause(50);
    }
  }
}

// Runs the parts in order and ends the program.
async function runParts(client, parts) {
  try {
    for (const part of parts) {
      const started = Date.now();
      await part();
      console.log(`${part.name}: passed (${Date.now() - started} ms)`);
    }
  } catch (error) {
    console.error(error);
    process.exit(1);
  }
  client.close();
  process.exit(0);
}

module.exports = { ask, pause, putWithRetries, refused, runParts, within };
