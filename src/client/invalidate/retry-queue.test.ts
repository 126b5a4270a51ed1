import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { RECORD_BYTES, RetryQueue, type RetryQueueOptions, retryQueueDefaults } from './retry-queue.pure.js';

const FOREVER = Number.POSITIVE_INFINITY;

function createQueue(options: Partial<RetryQueueOptions> = {}): RetryQueue {
  return new RetryQueue(new Random(1), { ...retryQueueDefaults, ...options });
}

test('a key is pending on its node until that node acknowledges the invalidation', () => {
  const pending = createQueue();
  pending.add(3, 'user:1', 'delete', 0);
  assert.equal(pending.isPending(3, 'user:1'), true);
  assert.equal(pending.isPending(3, 'user:2'), false);
  assert.equal(pending.isPending(4, 'user:1'), false);
  assert.deepEqual(pending.takeDue(49, 10), [], 'nothing is due before half of the first delay has passed');
  const [attempt] = pending.takeDue(100, 10);
  assert.deepEqual(attempt, {
    node: 3,
    scope: 'key',
    name: 'user:1',
    kind: 'delete',
    sequence: 1,
    sentMs: 100,
  });
  assert.equal(pending.isPending(3, 'user:1'), true, 'the attempt is in flight');
  assert.equal(pending.acknowledge(attempt), true);
  assert.equal(pending.acknowledge(attempt), false);
  assert.equal(pending.isPending(3, 'user:1'), false);
  assert.equal(pending.nextDueMs, FOREVER);
  assert.equal(pending['bytes'], 0);
});

test('an acknowledgement does not cover invalidations that were added after its attempt was sent', () => {
  const pending = createQueue();
  pending.add(0, 'k', 'delete', 0);
  const [early] = pending.takeDue(100, 1);
  pending.add(0, 'k', 'delete', 110);
  assert.equal(pending.acknowledge(early), false);
  assert.equal(pending.isPending(0, 'k'), true);
  const [late] = pending.takeDue(1_000, 1);
  assert.equal(pending.acknowledge(late), true);
});

test('a delete wins over a soft expiry, whichever came first', () => {
  for (const kinds of [
    ['delete', 'expire'],
    ['expire', 'delete'],
  ] as const) {
    const pending = createQueue();
    for (const kind of kinds) pending.add(0, 'k', kind, 0);
    assert.equal(pending.takeDue(100, 1)[0].kind, 'delete');
    assert.equal(pending.keys, 1);
  }
});

test('retries back off exponentially with jitter, and are due immediately when the node recovers', () => {
  const pending = createQueue();
  pending.add(0, 'k', 'delete', 0);
  let nowMs = pending.nextDueMs;
  for (const wholeMs of [200, 400, 800, 1_600, 3_200, 5_000, 5_000]) {
    assert.equal(pending.takeDue(nowMs, 1).length, 1);
    const pauseMs = pending.nextDueMs - nowMs;
    assert.ok(pauseMs >= wholeMs / 2 && pauseMs < wholeMs, `${pauseMs} of ${wholeMs}`);
    nowMs = pending.nextDueMs;
  }
  pending.takeDue(nowMs, 1);
  pending.retryNow(1, nowMs + 1);
  assert.deepEqual(pending.takeDue(nowMs + 1, 1), []);
  pending.retryNow(0, nowMs + 1);
  assert.equal(pending.takeDue(nowMs + 1, 1).length, 1);
  assert.ok(pending.nextDueMs <= nowMs + 201);
});

test('takeDue returns at most `limit` attempts, starting with the most overdue', () => {
  const pending = createQueue();
  for (let i = 0; i < 10; i++) pending.add(0, `k${i}`, 'delete', i * 1_000);
  const taken = [pending.takeDue(20_000, 4), pending.takeDue(20_000, 4), pending.takeDue(20_000, 4)];
  assert.deepEqual(
    taken.map((some) => some.map(({ name }) => name).join(' ')),
    ['k0 k1 k2 k3', 'k4 k5 k6 k7', 'k8 k9'],
  );
});

test('a prefix that cannot be sent is dropped once its values have expired, but a key is not', () => {
  const pending = createQueue({ maxKeys: 1, unscannedPrefixMs: () => 1_000 });
  for (const key of ['a', 'x:1']) pending.add(0, key, 'delete', 0);
  pending.add(0, 'x:2', 'delete', 20);
  pending.takeDue(1_019, 9);
  assert.deepEqual([pending.keys, pending.prefixes], [1, 1]);
  pending.takeDue(1e9, 9);
  assert.deepEqual([pending.keys, pending.prefixes], [1, 0]);
});

test('batches that do not fit are merged, then added key by key, and a finished batch makes room', () => {
  const pending = createQueue({ isUnsent: true, unscannedPrefixMs: () => 1_000 });
  const add = (name: string, length: number) =>
    pending.addBatch(0, { name, keys: new Set([name, 'x'.repeat(length)]), waitsFor: [] }, 0);
  for (const name of 'abcd') assert.equal(add(name, 5_000_000), name);
  for (const name of 'ef') assert.equal(add(name, 5_000_000), 'merged');
  assert.equal(add('g', 15_000_000), undefined);
  assert.deepEqual([pending.batches, pending.keys, pending.prefixes], [5, 0, 1]);
  const taken = pending.takeDue(0, 99).filter(({ scope }) => scope === 'batch');
  assert.equal(taken.find(({ name }) => name === 'merged')?.batch?.keys.size, 3);
  assert.equal(pending.acknowledge(taken[0]), true);
  assert.equal(add('h', 1), 'h');
});

test('when a key does not fit, all keys with its prefix become pending and are deleted together', () => {
  const pending = createQueue({ maxKeys: 3 });
  for (const key of ['user:1', 'user:2', 'org:1']) pending.add(0, key, 'expire', 0);
  assert.equal(pending.add(0, 'user:3', 'expire', 0), false);
  assert.deepEqual([pending.keys, pending.prefixes], [1, 1], 'the prefix replaces the keys that it covers');
  for (const key of ['user:1', 'user:3', 'user:999', 'user:', 'user:7:cart', 'org:1']) {
    assert.equal(pending.isPending(0, key), true, key);
  }
  for (const key of ['user', 'users:1', 'org:2']) assert.equal(pending.isPending(0, key), false, key);
  assert.equal(pending.isPending(1, 'user:1'), false);

  const clear = pending.takeDue(100, 9).find(({ scope }) => scope === 'prefix');
  assert.ok(clear !== undefined && clear.name === 'user:' && clear.kind === 'delete');
  pending.add(0, 'user:4', 'delete', 100);
  assert.equal(pending.acknowledge(clear), true);
  assert.equal(pending.isPending(0, 'user:1'), false);
  assert.equal(pending.isPending(0, 'user:4'), true, 'this key was added after the attempt for the prefix');
  assert.equal(pending.isPending(0, 'org:1'), true);
});

test('when there are too many prefixes, they are shortened colon by colon, down to the empty prefix', () => {
  const pending = createQueue({ maxKeys: 0, maxPrefixes: 2 });
  const prefixes = () => pending.takeDue(1e9, 99).map(({ name }) => name);
  pending.add(0, 'user:1:cart:a', 'delete', 0);
  pending.add(0, 'user:1:name', 'delete', 0);
  assert.deepEqual(prefixes(), ['user:1:'], 'the shorter prefix replaces the longer one');
  pending.add(0, 'user:2:name', 'delete', 0);
  pending.add(0, 'user:3:name', 'delete', 0);
  assert.deepEqual(prefixes().length, 1);
  assert.equal(pending.isPending(0, 'user:99'), true);
  pending.add(0, 'org:1', 'delete', 0);
  assert.equal(pending.prefixes, 2);
  assert.equal(pending.isPending(0, 'x'), false);
  pending.add(0, '::', 'delete', 0);
  assert.equal(pending.prefixes, 1);
  assert.equal(pending.isPending(0, 'x'), true, 'every key on this node is pending');
  assert.equal(pending.isPending(1, 'x'), false, 'other nodes are not affected');
});

test('when a key without a colon does not fit, all keys become pending', () => {
  const pending = createQueue({ maxKeys: 0 });
  pending.add(0, 'counter', 'delete', 0);
  assert.equal(pending.isPending(0, 'user:1'), true);
});

test('limits the total size of the keys, and shortens very long prefixes', () => {
  const pending = createQueue({ maxBytes: 10 * RECORD_BYTES });
  pending.add(0, `a:${'x'.repeat(4 * RECORD_BYTES)}`, 'delete', 0);
  assert.equal(pending['bytes'], 9 * RECORD_BYTES + 4);
  pending.add(0, 'b:1', 'delete', 0);
  assert.deepEqual([pending.keys, pending.prefixes], [1, 1]);
  pending.add(0, `c:${'y'.repeat(10_000)}:1`, 'delete', 0);
  assert.equal(pending.isPending(0, 'c:z'), true);
  assert.equal(pending.isPending(0, 'd:z'), false);
});

test('an unsent invalidation is due immediately, and is sent again if it was added again while in flight', () => {
  const pending = createQueue({ isUnsent: true });
  pending.add(0, 'k', 'delete', 5);
  const [first] = pending.takeDue(5, 9);
  pending.add(0, 'k', 'delete', 5);
  pending.add(0, 'k', 'delete', 6);
  assert.deepEqual(pending.takeDue(6, 9), [], 'only one attempt is in flight at a time');
  assert.equal(pending.acknowledge(first), false);
  const [second] = pending.takeDue(6, 9);
  assert.equal(pending.acknowledge(second), true);
});

test('with `againMs`, an invalidation is sent a second time, that long after the attempt that succeeded', () => {
  const pending = createQueue({ isUnsent: true, againMs: 1_000 });
  pending.add(0, 'k', 'expire', 0);
  pending.takeDue(0, 9);
  const [answered] = pending.takeDue(5_000, 9);
  const unknownSince = () => [...pending.records()].map(({ unknownSinceMs }) => unknownSinceMs);
  assert.deepEqual(unknownSince(), [0]);
  assert.equal(pending.acknowledge(answered), false);
  assert.deepEqual(unknownSince(), [FOREVER]);
  assert.equal(pending.nextDueMs, 6_000);
  pending.retryNow(0, 5_500);
  const [afterReturn] = pending.takeDue(5_500, 9);
  assert.equal(
    pending.acknowledge(afterReturn),
    false,
    'acknowledgements from before the recovery do not count',
  );
  const [last] = pending.takeDue(6_500, 9);
  assert.equal(pending.acknowledge(last), true);
  assert.equal(pending.nextDueMs, FOREVER);
});

test('a requested deletion by prefix is stored separately from the prefixes of keys that did not fit', () => {
  const pending = createQueue({ isUnsent: true, maxKeys: 0, maxPrefixes: 1 });
  pending.addClear(0, 'user:1:', 0);
  pending.addClear(0, 'user:1:', 0);
  pending.add(0, 'user:2', 'delete', 0);
  const scopes = () => pending.takeDue(0, 9).map(({ scope, name }) => `${scope} ${name}`);
  assert.deepEqual(scopes(), ['clear user:1:', 'prefix user:']);
  pending.addClear(0, 'org:1:', 0);
  assert.deepEqual(scopes(), ['prefix '], 'all keys are deleted if the request does not fit');
  assert.equal(pending.prefixes, 2);
});

test('a deletion by prefix does not replace the invalidation of a tag whose name starts with that prefix', () => {
  const pending = createQueue({ isUnsent: true });
  pending.addClear(0, '\0', 0);
  pending.add(0, '\0tag:red', 'delete', 0);
  assert.deepEqual(
    pending.takeDue(0, 9).map(({ name }) => name),
    ['\0', '\0tag:red'],
  );
});
