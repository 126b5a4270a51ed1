import assert from 'node:assert/strict';
import { test } from 'vitest';
import { findContender } from '../node/servers.js';
import { replayOnServers } from './on-servers.js';
import { parseTrace } from './traces.js';

test('a trace may have a header, any keys, and no sizes', () => {
  const { keys, sizes } = parseTrace('t', '\ufeffkey,size\r\nb, 7\r\na\r\n\r\nb,9\r\n');
  assert.deepEqual(
    [[...keys], sizes],
    [
      [0, 1, 0],
      [7, 100],
    ],
  );
  for (const size of ['large', '-1', '99999999999'])
    assert.throws(() => parseTrace('t', `a,1\nb,${size}\n`), /Line 2 of the trace t must be "key,size"/);
});

test('a replay counts only the first use of a key as a miss if all keys fit', async () => {
  const nuthatch = findContender('nuthatch');
  assert.ok(typeof nuthatch !== 'string');
  const trace = parseTrace(
    'cdn-sized',
    Array.from({ length: 400 }, (_, i) => `${i % 20},${i * 100}`).join('\n'),
  );
  const cases = await replayOnServers(trace, [nuthatch], 1e9);
  assert.deepEqual(
    cases.map(({ missRatio }) => missRatio),
    [0.05, 0.05],
  );
});
