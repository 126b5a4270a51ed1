import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { FileWriter, type Written } from './file-writer.js';
import { LineWriter } from './line-writer.js';
import { BoundedWriter } from './output.js';

test('lines for a reader that hangs are dropped beyond a limit, and their number follows once it reads', () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const pending: [text: string, written: Written][] = [];
  const reader = new BoundedWriter({ write: (text, written) => pending.push([text, written]) });
  const lines = new LineWriter(reader, (message) => message);
  for (let i = 0; i < 7; i++) lines.write('.'.repeat(2 ** 20));
  vi.advanceTimersByTime(1000);
  assert.deepEqual([pending.length, lines.dropped], [4, 3]);
  for (const [, written] of pending.splice(0)) written();
  vi.advanceTimersByTime(1000);
  const [[text, written]] = pending.splice(0);
  assert.match(text, /^3 lines were dropped/);
  written();
  vi.advanceTimersByTime(5000);
  assert.deepEqual([pending, lines.dropped], [[], 3]);
});

test('a line that a full disk has cut off counts as dropped, and does not spoil the next one', async () => {
  let [file, size] = ['', 6];
  const writer = new FileWriter(async (bytes) => {
    if (file.length === size) throw new Error('ENOSPC');
    const part = bytes.subarray(0, size - file.length);
    file += part.toString();
    return part.length;
  });
  const write = (text: string) => new Promise((resolve) => writer.write(text, (error) => resolve(!error)));
  assert.deepEqual(await Promise.all(['one\n', 'two\n', 'three\n'].map(write)), [true, false, false]);
  size = 100;
  assert.deepEqual([await write('four\n'), file], [true, 'one\ntw\nfour\n']);
});
