import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { LeaseClient } from './lease-record.js';
import { LoadLeases } from './load-leases.js';
import { Store } from './store.js';
import { TagChanges } from './tag-change-times.js';

const MIB = 2 ** 20;
/** The memory that a node with the default `max-memory` has for load leases. */
const DEFAULT_LEASE_BYTES = 8 * MIB;

class Node {
  readonly leases: LoadLeases;
  readonly #client = new LeaseClient();
  #deleted = 0;

  constructor(leaseBytes: number) {
    const store = new Store({ maxBytes: 8 * MIB, hash: new KeyHash(1, 2), random: new Random(3) });
    this.leases = new LoadLeases(store, 'aa', leaseBytes, 0);
  }

  /** Begins a load, and returns a function that fills it with a tag and tells whether the value was stored. */
  load(name: string): (tag: string) => boolean {
    const key = Block.of(name);
    const options = { leaseMs: 1_000, early: false, lookOnly: false, waits: false };
    const { token } = this.leases.ask(this.#client, 0, key, 0, name.length, options, 0);
    assert.ok(token !== undefined, 'there is room for the lease');
    const loaded = { value: key, at: 0, length: 1, expiry: 0, freshUntil: 0, loadMs: 0, isAbsent: false };
    return (tag) =>
      this.leases.fill(0, key, 0, name.length, token, { ...loaded, tags: [Block.of(tag)] }, 0) === 'accepted';
  }

  deleteTag(tag: string): void {
    this.leases.tagChanged(0, Block.of(tag), 0, tag.length);
  }

  deleteOtherTags(count: number): void {
    for (let i = 0; i < count; i++) this.deleteTag(`other:${this.#deleted++}`);
  }
}

test('loads that span 50,000 unrelated changes are stored, even after an unused lease has filled the table', () => {
  const node = new Node(DEFAULT_LEASE_BYTES);
  const unused = node.load('ticket');
  node.deleteTag('of the ticket');
  node.deleteOtherTags(400_000);
  const fills = Array.from({ length: 1_000 }, (_, i) => node.load(`key:${i}`));
  node.deleteTag('tag:7');
  node.deleteOtherTags(50_000);
  assert.deepEqual(
    fills.flatMap((fill, i) => (fill(`tag:${i}`) ? [] : i)),
    [7],
  );
  assert.equal(unused('of the ticket'), false);
});

test('changes take memory only while a lease needs them, and leave the room for leases alone', () => {
  const maxBytes = 256 * 1024;
  const node = new Node(maxBytes);
  const { records } = node.leases;
  node.deleteOtherTags(10_000);
  assert.equal(records.usedBytes, 0);

  let fill = node.load('short:0');
  for (let i = 1; i <= 1_000; i++) {
    const next = node.load(`short:${i}`);
    node.deleteOtherTags(10);
    assert.ok(fill('tag'));
    fill = next;
  }
  assert.ok(records.usedBytes < 4_096, `short loads need ${records.usedBytes} bytes`);

  node.deleteOtherTags(50_000);
  assert.ok(
    records.usedBytes > maxBytes / 4 && records.usedBytes < maxBytes / 2,
    `${records.usedBytes} bytes`,
  );
  const fills = Array.from({ length: 350 }, (_, i) => node.load(`key:${i}`));
  for (const each of [fill, ...fills]) each('tag');
  assert.equal(records.usedBytes, 0);
});

test('no change is missed at any limit, and without a limit no change is invented', () => {
  const step = fc.record({
    hash: fc.integer({ min: -60, max: 60 }),
    beginsLease: fc.boolean(),
    endsOldest: fc.nat(9).map((n) => n === 0),
    maxBytes: fc.constantFrom(0, 400, 800, MIB),
  });
  fc.assert(
    fc.property(fc.array(step, { minLength: 100, maxLength: 300 }), fc.boolean(), (steps, isLimited) => {
      let [oldest, newest] = [1, 1];
      const changes = new TagChanges(() => oldest);
      const model = new Map<number, number>();
      for (const { hash, beginsLease, endsOldest, maxBytes } of steps) {
        if (beginsLease) newest++;
        if (endsOldest && oldest < newest) oldest++;
        changes.add(hash, newest, isLimited ? maxBytes : MIB);
        model.set(hash, newest);
      }
      for (let hash = -60; hash <= 60; hash++) {
        for (let lease = oldest; lease <= newest + 1; lease++) {
          const hasChanged = (model.get(hash) ?? 0) >= lease;
          if (hasChanged || !isLimited) assert.equal(changes.hasChangedSince(hash, lease), hasChanged);
        }
      }
    }),
  );
});

test('the table follows a change of the memory limit, and still misses no change', () => {
  const node = new Node(DEFAULT_LEASE_BYTES);
  const { records } = node.leases;
  node.load('unused');
  const fillEarlier = node.load('earlier');
  node.deleteTag('t');
  node.deleteOtherTags(50_000);
  records.maxBytes = 16_384;
  assert.ok(records.usedBytes < 16_384, `${records.usedBytes} bytes are used`);
  assert.equal(fillEarlier('t'), false);
  node.deleteOtherTags(50_000);
  records.maxBytes = DEFAULT_LEASE_BYTES;
  const fillLater = node.load('later');
  node.deleteOtherTags(50_000);
  assert.equal(fillLater('t'), true);
});
