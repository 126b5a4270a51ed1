import assert from 'node:assert/strict';
import { test } from 'vitest';
import { CacheWorld } from '../cache-world.testkit.js';
import { LimitedLog } from './limited-log.js';

const MINUTE_MS = 60_000;

function createLog() {
  const { time } = new CacheWorld();
  const lines: string[] = [];
  const write = (line: string) => lines.push(line.replace('[nuthatch] ', ''));
  const log = new LimitedLog({ info: write, warn: write, error: write }, time);
  return { log, time, taken: () => lines.splice(0) };
}

test('a flood causes three lines, and then one line a minute that counts the omitted messages', async () => {
  const { log, time, taken } = createLog();
  const flood = () => {
    for (let i = 1; i <= 100; i++) log.add('topic', 'warn', () => `${i}`);
  };
  flood();
  assert.deepEqual(taken(), ['1', '2', '3']);
  await time.pass(MINUTE_MS);
  assert.deepEqual(taken(), ['100 (Similar messages omitted: 96.)']);
  flood();
  await time.pass(MINUTE_MS);
  assert.deepEqual(taken(), ['100 (Similar messages omitted: 99.)']);
  await time.pass(MINUTE_MS);
  flood();
  assert.deepEqual(taken(), ['1', '2', '3'], 'a quiet minute lifts the limit');
});

test('a flood delays neither another topic nor the message that the problem is over', async () => {
  const { log, time, taken } = createLog();
  for (let i = 0; i < 10; i++) log.add('a', 'warn', () => 'a is down');
  taken();
  log.add('b', 'warn', () => 'b is down');
  log.add('a', 'info', () => 'a is up');
  await time.pass(MINUTE_MS);
  assert.deepEqual(taken(), ['b is down', 'a is up (Similar messages omitted: 7.)']);
});

test('the last line about a flapping server describes its final state', () => {
  const { log, taken } = createLog();
  for (let i = 0; i < 50; i++) {
    log.add('a', 'warn', () => 'down');
    log.add('a', 'info', () => 'up');
  }
  log.add('a', 'warn', () => 'down');
  log.flush();
  assert.deepEqual(taken(), [
    'down',
    'up',
    'down',
    'up',
    'down',
    'up',
    'down (Similar messages omitted: 94.)',
  ]);
});

test('topics beyond the first 256 share one limit', () => {
  const { log, taken } = createLog();
  for (let i = 0; i < 1_000; i++) log.add(`topic ${i}`, 'warn', () => 'text');
  assert.equal(taken().length, 256 + 3);
});

test('a message becomes one line of limited length', () => {
  const { log, taken } = createLog();
  log.add('a', 'warn', () => 'a\nb\r\u001b[2K\u2028');
  log.add('a', 'warn', () => 'x'.repeat(5_000));
  assert.deepEqual(taken(), ['a\\nb\\u000d\\u001b[2K\\u2028', `${'x'.repeat(1_000)}...`]);
});

test('calls the methods on the logger, and calls `log` if there is no `info`, as in NestJS', () => {
  const logger = {
    calls: [] as string[],
    log(line: string) {
      this.calls.push(line);
    },
    warn: assert.fail,
    error: assert.fail,
  };
  new LimitedLog(logger, new CacheWorld().time).add('a', 'info', () => 'text');
  assert.deepEqual(logger.calls, ['[nuthatch] text']);
});
