import assert from 'node:assert/strict';
import { once } from 'node:events';
import { PassThrough, Writable } from 'node:stream';
import { test } from 'vitest';
import { Feed, MAX_VIEWERS } from './feed.js';

test('a viewer receives the whole state first, and then only what has changed', () => {
  const [feed, viewer] = [new Feed(), new PassThrough()];
  const next = () => JSON.parse(String(viewer.read()).slice('data: '.length));
  feed.publish({ shopUrl: 'first', actions: [] });
  feed.add(viewer);
  assert.equal(next().shopUrl, 'first');
  feed.publish({ shopUrl: 'second\n\ndata: line', actions: [] });
  assert.deepEqual({ ...next(), nowMs: 0 }, { shopUrl: 'second\n\ndata: line', samples: [], nowMs: 0 });
});

test('viewers that do not read are disconnected, and make room for others', async () => {
  const feed = new Feed();
  const viewers = Array.from(
    { length: MAX_VIEWERS },
    () => new Writable({ write() {}, decodeStrings: false }),
  );
  for (const viewer of viewers) feed.add(viewer);
  assert.ok(feed.isFull);
  for (const letter of 'abcd') feed.publish({ shopUrl: letter.repeat(1_000_000) });
  await once(viewers[0], 'close');
  assert.ok(!feed.isFull);
});
