import assert from 'node:assert/strict';
import { test } from 'vitest';
import { textSlot } from '../../base/index.js';
import { hiddenKeysGap, hotKeyRows } from './hot-key-rows.js';
import { readingOf } from './node-reading.js';

function node(address: string, key: string | Buffer, rates: Record<string, number>, info = '') {
  const fields = Object.entries({ key: Buffer.from(key), 'is-hot': 1, ...rates });
  const hotKeys = [fields.flatMap(([name, value]) => [Buffer.from(name), value])];
  return { address, reading: readingOf({ info, latency: null, hotKeys }, 0) };
}

test('each hot key says how it is relieved, or what would relieve it', () => {
  const reliefOf = (...nodes: ReturnType<typeof node>[]) => hotKeyRows(nodes)[0].relief;
  const busy = 'hotkeys_busy_key:"k"\r\nhotkeys_busy_with:reads\r\n';
  assert.equal(
    reliefOf(node('a', 'k', { reads: 10, 'near-hits': 990 })),
    'Near caches serve 99.0% of its reads.',
  );
  assert.equal(
    reliefOf(node('a', 'k', { reads: 900 }), node('b', 'k', { reads: 800 })),
    '2 nodes share its traffic.',
  );
  assert.match(
    reliefOf(node('a', 'k', { reads: 900 })),
    /^a serves all of its reads\. Turn on the near cache/,
  );
  assert.match(reliefOf(node('a', 'k', { writes: 900 })), /mostly written.*Split it/);
  assert.match(reliefOf(node('a', 'k', { reads: 900 }, busy)), /^Its reads keep a busy\. Add replicas/);
  assert.equal(reliefOf(node('a', 'k', { reads: 9, 'is-hot': 0 })), '');
});

test('names are printable and short, and the slot is that of the whole key', () => {
  const rowOf = (key: string | Buffer) => hotKeyRows([node('a', key, { reads: 1 })])[0];
  assert.equal(rowOf('größe:7').name, 'größe:7');
  assert.equal(rowOf('').name, '""');
  assert.equal(rowOf(Buffer.from([0, 255, 10])).name, '"\\x00\\xff\\n"');
  assert.doesNotMatch(rowOf('a\u202eb').name, /\u202e/);
  const long = '😀'.repeat(5000);
  const { name, slot } = rowOf(long);
  assert.ok(name.length <= 120 && name.isWellFormed());
  assert.equal(slot, textSlot(long));
});

test('an empty list is explained only if a node has hot keys that it does not list', () => {
  const listingNone = (info: string) => ({ reading: readingOf({ info, latency: null, hotKeys: [] }, 0) });
  const [calm, hot] = ['hotkeys_hot:0\r\n', 'hotkeys_hot:1\r\n'];
  assert.match(hiddenKeysGap([listingNone(calm), listingNone(hot)]), /may not see them/);
  assert.equal(hiddenKeysGap([listingNone(calm)]), '');
  assert.equal(hiddenKeysGap([node('a', 'k', { reads: 900 }, hot)]), '');
});

test('a key that is hot only in clients is shown as hot, with the reads that they absorb', () => {
  const [{ isHot, reads, relief }] = hotKeyRows([node('a', 'k', { 'near-hits': 80, 'is-hot': 0 })]);
  assert.deepEqual([isHot, reads, relief], [true, 80, 'Near caches serve 100% of its reads.']);
});
