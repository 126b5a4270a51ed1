import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { isRefusal, type Shard } from '../../topology/index.js';
import { type HandedOver, HandOver } from './hand-over.js';

const at = (monotonicMs: number) => ({ monotonicMs, holderMs: 0 });
const life = (node: string) => ({ node, incarnation: '1-a' });
const shard: Shard = {
  id: 3,
  weight: 1,
  epoch: 7,
  beganEpoch: 1,
  syncVersion: 1,
  primary: life('p'),
  replicas: [
    { ...life('late'), isInSync: false },
    { ...life('r'), isInSync: true },
    { ...life('s'), isInSync: true },
  ],
  vnodes: [],
};
const copy = (confirmed: number, more: Partial<HandedOver> = {}): HandedOver => ({
  role: 'primary',
  shard,
  held: { epoch: 7, offset: 10 },
  confirmed,
  requestAnswers() {},
  hadEverythingAt: () => true,
  ...more,
});

function begun(to?: string): HandOver {
  const handOver = HandOver.begin(life('p'), copy(4), to, at(0));
  assert.ok(!isRefusal(handOver));
  return handOver;
}

testRule(
  'hand-over-at-once',
  'a primary proposes the hand-over when all in-sync replicas have all earlier writes',
  () => {
    const handOver = begun();
    assert.equal(handOver.outcome(copy(9), at(999), false), undefined);
    assert.deepEqual(handOver.outcome(copy(10), at(2_000), false), {
      kind: 'hand-over',
      shard: 3,
      epoch: 7,
      from: life('p'),
      to: life('r'),
      reason: 'p was asked to hand it over',
    });
  },
);

testRule(
  'hand-over-to-the-dead',
  'the next primary must be a replica that answered after the hand-over began',
  () => {
    const answers = (...nodes: string[]): Partial<HandedOver> => ({
      hadEverythingAt: ({ node }, sinceMs) => sinceMs === 0 && nodes.includes(node),
    });
    assert.equal(begun().outcome(copy(10, answers()), at(999), false), undefined);
    assert.match(JSON.stringify(begun().outcome(copy(10, answers()), at(1_000), false)), /refused/);
    assert.match(
      JSON.stringify(begun().outcome(copy(10, answers('s', 'late')), at(1), false)),
      /"to":{"node":"s"/,
    );
    assert.equal(begun('r').outcome(copy(10, answers('s')), at(1), false), undefined);
  },
);

test('a hand-over waits for held replies, and then for a new answer of the next primary', () => {
  let requests = 0;
  const answeredAt = (ms: number): HandedOver =>
    copy(10, { hadEverythingAt: (_, sinceMs) => ms >= sinceMs, requestAnswers: () => requests++ });
  const handOver = begun();
  assert.equal(handOver.outcome(answeredAt(570), at(570), true), undefined);
  assert.equal(handOver.outcome(answeredAt(570), at(580), false), undefined);
  assert.match(JSON.stringify(handOver.outcome(answeredAt(580), at(582), false)), /"kind":"hand-over"/);
  assert.equal(requests, 1);
});

test('a reply that is held for longer than any read lease does not prevent a hand-over', () => {
  assert.match(JSON.stringify(begun().outcome(copy(10), at(700), true)), /"kind":"hand-over"/);
});

test('the next primary can be named, if it is in sync', () => {
  const change = begun('s').outcome(copy(10), at(1), false);
  assert.deepEqual(change !== undefined && !isRefusal(change) && change.to, life('s'));
  for (const to of ['late', 'other']) {
    assert.deepEqual(HandOver.begin(life('p'), copy(10), to, at(0)), {
      refused: `${to} is not an in-sync replica of shard 3`,
    });
  }
  const alone = { ...shard, replicas: [] };
  assert.deepEqual(HandOver.begin(life('p'), copy(10, { shard: alone }), undefined, at(0)), {
    refused: 'shard 3 has no replica in sync',
  });
});

test('a hand-over is refused after a timeout, or if the shard has changed', () => {
  assert.deepEqual(HandOver.begin(life('r'), copy(10, { role: 'replica' }), undefined, at(0)), {
    refused: 'this node is not a primary',
  });
  assert.match(JSON.stringify(begun().outcome(copy(9), at(1_000), false)), /did not catch up within 1000 ms/);
  for (const gone of [
    { role: 'replica' as const },
    { shard: { ...shard, epoch: 8 } },
    { shard: undefined },
  ]) {
    assert.deepEqual(begun().outcome(copy(10, gone), at(1), false), { refused: 'shard 3 has a new epoch' });
  }
});
