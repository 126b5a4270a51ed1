import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { test, vi } from 'vitest';
import { startNode } from '../node.js';
import { limitedLog } from './limited-log.js';

function recorded() {
  const lines: string[] = [];
  const record = (message: string): void => void lines.push(message);
  return { lines, log: { debug: record, info: record, warn: record, error: record } };
}

function limited() {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const { lines, log } = recorded();
  return { lines, log: limitedLog(log) };
}

test('a flood of one kind is cut off and counted, and hides no other kind', () => {
  const { lines, log } = limited();
  for (let i = 0; i < 1000; i++) log.warn(`A script logged "${i}".`);
  log.warn('The disk is full.');
  assert.deepEqual([lines.length, lines.at(-1)], [101, 'The disk is full.']);
  vi.advanceTimersByTime(60_000);
  log.warn('A script logged "again".');
  assert.deepEqual(lines.slice(101), [
    'Similar messages that were not logged in the last minute: 900.',
    'A script logged "again".',
  ]);
});

test('the number of kinds and the length of a message are limited', () => {
  const { lines, log } = limited();
  for (let i = 1; i <= 1000; i++) log.warn(`${'x'.repeat(i)} has happened ${'.'.repeat(20_000)}`);
  assert.equal(lines.length, 200);
  assert.ok(lines.every((line) => line.length < 9_000));
});

test('HTTP requests to the client port cause only a few lines', async (t) => {
  const { lines, log } = recorded();
  const node = await startNode({ port: 0, maxMemoryBytes: 2 ** 24, password: 'secret', log });
  t.onTestFinished(() => node.stop());
  for (let i = 0; i < 30; i++) {
    const socket = connect(node.port, '127.0.0.1').on('error', () => {});
    socket.write('POST / HTTP/1.1\r\nHost: cache\r\n\r\n');
    await once(socket.resume(), 'close');
  }
  assert.equal(lines.filter((line) => line.includes('sent HTTP')).length, 10);
});
