import assert from 'node:assert/strict';
import { test } from 'vitest';
import { readStatus } from './read-status.js';

const eventOf = (entry: object) =>
  readStatus(JSON.stringify({ node: 'n', timeline: [entry] }))?.timeline[0].event;

test('the event of an entry never comes from its text', () => {
  const text = 'shard 1: gone';
  assert.equal(eventOf({ text }), undefined);
  assert.deepEqual(eventOf({ text, event: { kind: 'cluster-created' } }), { kind: 'cluster-created' });
  for (const event of [{ kind: 'shard-split', shard: 1 }, { kind: 'constructor' }, {}, 7, null])
    assert.equal(eventOf({ text, event }), undefined);
});

test('the fields and the values that a newer node adds to an event are ignored', () => {
  const replicas = [{ kind: 'paused', node: 'a' }, { kind: 'removed', node: 'b', why: 'new' }, null];
  assert.deepEqual(
    eventOf({ event: { kind: 'shard-changed', shard: 1, replicas, slotPlan: 'split', more: 1 } }),
    {
      kind: 'shard-changed',
      shard: 1,
      replicas: [{ kind: 'removed', node: 'b' }],
    },
  );
  assert.equal(eventOf({ event: { kind: 'proposal', change: 'split-shard' } })?.kind, 'proposal');
});

test('mistyped fields get defaults, and control characters are removed', () => {
  assert.deepEqual(eventOf({ event: { kind: 'voters-changed', from: 7, to: ['a\u001b[2J'] } }), {
    kind: 'voters-changed',
    from: [],
    to: ['a [2J'],
    voterVersion: 0,
  });
});
