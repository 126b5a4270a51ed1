import assert from 'node:assert/strict';
import { test } from 'vitest';
import { nodeFindings } from '../doctor/node-findings.js';
import { prefixTable } from './prefix-table.js';

function nodeWith(bytes: Record<string, number>, more: Record<string, string> = {}) {
  const rows = Object.entries(bytes).map(
    ([name, own], i) => [`prefix_${i}`, `bytes=${own},name=${name}`] as const,
  );
  return {
    address: 'new:1',
    infoFields: new Map<string, string>([['prefixes_total', 'bytes=1000'], ...rows, ...Object.entries(more)]),
  };
}

test('adds up the nodes, nests longer prefixes, and merges a prefix with its only child', () => {
  const nodes = [
    nodeWith({ ':1:': 900, ':1:shop:': 900, ':1:shop:user:': 900, '*': 100 }),
    nodeWith({ ':1:': 500, ':1:shop:': 500, ':1:shop:%00tag:': 500, 'tiny:': 5 }),
  ];
  const rowsOf = (count: number) =>
    prefixTable(nodes, count).rows.map(({ depth, name, bytes }) => `${depth} ${name} ${bytes}`);
  assert.deepEqual(rowsOf(20), [
    '0 :1:shop: 1400',
    '1 :1:shop:user: 900',
    '1 :1:shop:\\x00tag: 500',
    '0 (no prefix) 100',
    '0 (other keys) 500',
  ]);
  assert.deepEqual(rowsOf(1), ['0 :1:shop: 1400', '0 (other keys) 600']);
});

/** A node with 14 prefixes that have 3.5 % of the memory each, and with 18 that have nothing but misses. */
function nodeWithMisses(missesOfEach: number) {
  const letters = [...'abcdefghijklmnopqr'];
  const large = Object.fromEntries(letters.slice(0, 14).map((letter) => [`large${letter}:`, 35]));
  const small = letters.map((letter, i) => [
    `prefix_${100 + i}`,
    `misses=${missesOfEach},name=small${letter}:`,
  ]);
  const total = `bytes=1000,misses=${letters.length * missesOfEach}`;
  return nodeWith({ 'main:': 510, ...large }, { ...Object.fromEntries(small), prefixes_total: total });
}

test('prefixes with a small share of the traffic get only the rows that the larger ones leave', () => {
  const { rows } = prefixTable([nodeWithMisses(10)]);
  assert.deepEqual(
    rows.map(({ bytes }) => bytes),
    [510, ...Array(14).fill(35), ...Array(5).fill(0), 0],
  );
  assert.deepEqual([rows[20].name, rows[20].misses], ['(other keys)', 130]);
});

test('a prefix with most of the misses keeps its row among larger ones', () => {
  const more = { prefixes_total: 'bytes=1000,misses=10', prefix_9: 'misses=9,name=missing:' };
  const { rows } = prefixTable([nodeWith({ 'a:': 900, 'b:': 50, 'c:': 50 }, more)], 2);
  assert.deepEqual(
    rows.map(({ name }) => name),
    ['a:', 'missing:', '(other keys)'],
  );
});

test('in light traffic, a few reads do not earn a prefix a row of zeros', () => {
  const { rows } = prefixTable([nodeWithMisses(0.02)]);
  assert.deepEqual(
    rows.slice(15).map(({ name }) => name),
    ['(other keys)'],
  );
});

test('says what is missing', () => {
  const { gaps } = prefixTable([nodeWith({}, { prefixes_hidden: '1' }), { address: 'down:1' }]);
  assert.match(gaps.join(' '), /down:1, which did not answer.*hidden from this user/);
});

test('leaves out a node that has no sample of its memory yet, but not one whose sample is stale', () => {
  const { totalBytes, gaps } = prefixTable(
    ['missing', 'stale'].map((state) => nodeWith({}, { prefixes_sample: state })),
  );
  assert.equal(totalBytes, 1000);
  assert.deepEqual(gaps, ['This leaves out new:1, whose memory is still being measured.']);
});

test('the doctor reports a hidden flood too, and does not recommend the policy that is in use', () => {
  const [{ what, remedy }] = nodeFindings([
    nodeWith({}, { prefixes_flooded: '1', eviction_policy: 's3fifo' }),
  ]);
  assert.match(what, /a prefix that this user may not see/);
  assert.match(remedy, /^S3-FIFO is already in use/);
});
