import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Block, byteString, KeyHash, Random } from '../base/index.js';
import { allKeysPolicies, LeaseClient, LoadLeases, Store, TAG } from './index.js';
import { verifyStore } from './store-checks.testkit.js';

/**
 * Random loads, invalidations and changes, compared with a naive model. A value must be found if, and only if, it was
 * stored, no tag of it was deleted since its load began, and it has neither expired nor been replaced.
 */
const RUNS = Number(process.env['RUNS'] ?? 20);
const KEYS = 4;
const TAGS = 3;
const OPTIONS = { early: false, lookOnly: false, waits: false, leaseMs: 1e6 };

type Operation =
  | { kind: 'ask' | 'set' | 'remove' | 'append' | 'overwrite' | 'markStale'; key: number }
  | { kind: 'fill'; grant: number; tags: number[]; length: number; ttl: number }
  | { kind: 'copy'; key: number; to: number }
  | { kind: 'expire'; key: number; ttl: number }
  | { kind: 'wait'; ms: number }
  | { kind: 'deleteTag' | 'expireTag' | 'evictTag'; tag: number };

interface Entry {
  readonly value: string;
  /** How often each tag was deleted and expired when the load began. */
  readonly tags: ReadonlyMap<number, readonly [deletions: number, expiries: number]>;
  freshUntil: number;
  expiry: number;
}

interface Load {
  readonly token: string;
  readonly key: number;
  readonly changes: readonly number[];
}

const anyKey = fc.nat(KEYS - 1);
const anyTag = fc.nat(TAGS - 1);
const anyTtl = fc.constantFrom(0, 1_000, 1_000, 30_000, 100_000);
const operation: fc.Arbitrary<Operation> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant('ask' as const), key: anyKey }) },
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant('fill' as const),
      grant: fc.nat(20),
      tags: fc.uniqueArray(anyTag, { maxLength: TAGS }),
      length: fc.constantFrom(0, 1, 40, 5_000),
      ttl: anyTtl,
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constantFrom(
        'set' as const,
        'remove' as const,
        'append' as const,
        'overwrite' as const,
        'markStale' as const,
      ),
      key: anyKey,
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('copy' as const), key: anyKey, to: anyKey }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('expire' as const), key: anyKey, ttl: anyTtl }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('wait' as const), ms: fc.nat(40_000) }) },
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constantFrom('deleteTag' as const, 'expireTag' as const, 'evictTag' as const),
      tag: anyTag,
    }),
  },
);

class World {
  readonly store = new Store({
    maxBytes: 2 ** 20,
    pageBytes: 1024,
    hash: new KeyHash(1, 2),
    random: new Random(3),
  });
  readonly leases = new LoadLeases(this.store, 'aa', 2 ** 20, 0);
  readonly client = new LeaseClient();
  readonly model = new Map<number, Entry>();
  readonly loads: Load[] = [];
  readonly deletions = new Array<number>(TAGS).fill(0);
  readonly expiries = new Array<number>(TAGS).fill(0);
  readonly expiredAt = Array.from({ length: TAGS }, (): number[] => []);
  values = 0;

  constructor() {
    this.store.now = 1_000;
  }

  key(index: number): Block {
    return Block.of(`k${index}`);
  }

  tag(index: number): Block {
    return Block.of(`tag:${index}`);
  }

  ref(key: number): number {
    return this.store.find(0, this.key(key), 0, 2);
  }

  expiryAfter(ttl: number): number {
    return ttl === 0 ? 0 : this.store.now + ttl;
  }

  changed(key: number): void {
    this.leases.changed(0, this.key(key), 0, 2);
  }

  run(op: Operation): void {
    const { store, leases } = this;
    store.now += op.kind === 'wait' ? op.ms : 1;
    for (const [key, { expiry }] of this.model)
      if (expiry !== 0 && expiry < store.now) this.model.delete(key);
    switch (op.kind) {
      case 'wait':
        // A lookup removes a tag that has expired.
        for (let tag = 0; tag < TAGS; tag++) store.find(0, this.tag(tag), 0, this.tag(tag).bytes.length);
        return;
      case 'ask': {
        const { token } = leases.ask(this.client, 0, this.key(op.key), 0, 2, OPTIONS, 0);
        const changes = this.deletions.map((count, tag) => count + this.expiries[tag]);
        if (token !== undefined) this.loads.push({ token, key: op.key, changes });
        return;
      }
      case 'fill':
        this.fill(op);
        return;
      case 'deleteTag':
      case 'evictTag': {
        const name = this.tag(op.tag);
        const ref = store.find(0, name, 0, name.bytes.length);
        if (ref !== 0) store.remove(ref);
        if (op.kind === 'deleteTag') leases.tagChanged(0, name, 0, name.bytes.length);
        for (const [key, { tags }] of this.model) if (tags.has(op.tag)) this.model.delete(key);
        if (op.kind === 'deleteTag') this.deletions[op.tag]++;
        return;
      }
      case 'expireTag': {
        const name = this.tag(op.tag);
        const ref = store.find(0, name, 0, name.bytes.length);
        leases.tagChanged(0, name, 0, name.bytes.length);
        this.expiries[op.tag]++;
        this.expiredAt[op.tag].push(store.now);
        if (ref !== 0) store.expireTag(ref);
        for (const [key, { tags }] of this.model) {
          const known = tags.get(op.tag);
          if (known !== undefined && this.expiries[op.tag] - known[1] > 8) this.model.delete(key);
        }
        return;
      }
      default:
        this.change(op);
    }
  }

  fill({ grant, tags, length, ttl }: Extract<Operation, { kind: 'fill' }>): void {
    const load = this.loads.splice(grant % Math.max(1, this.loads.length), 1)[0];
    if (load === undefined) return;
    const value = `${++this.values}`.padEnd(length, '.');
    const loaded = {
      value: Block.of(value),
      at: 0,
      length: value.length,
      expiry: this.expiryAfter(ttl),
      freshUntil: 0,
      loadMs: 7,
      isAbsent: false,
      tags: tags.length === 0 ? undefined : tags.map((tag) => this.tag(tag)),
    };
    const outcome = this.leases.fill(0, this.key(load.key), 0, 2, load.token, loaded, 0);
    const isOutdated = tags.some((tag) => load.changes[tag] !== this.deletions[tag] + this.expiries[tag]);
    if (isOutdated) assert.equal(outcome, 'refused', 'a load that began before its tag changed is refused');
    if (outcome !== 'accepted') return;
    this.changed(load.key);
    const known = tags.map((tag) => [tag, [this.deletions[tag], this.expiries[tag]]] as const);
    this.model.set(load.key, { value, tags: new Map(known), freshUntil: 0, expiry: loaded.expiry });
  }

  change(op: Extract<Operation, { key: number }>): void {
    const { store } = this;
    const ref = this.ref(op.key);
    const entry = this.model.get(op.key);
    const plain = { tags: new Map(), freshUntil: 0, expiry: 0 };
    switch (op.kind) {
      case 'set':
        store.set(0, this.key(op.key), 0, 2, Block.of('set'), 0, 3, 0);
        this.model.set(op.key, { value: 'set', ...plain });
        break;
      case 'remove':
        if (ref !== 0) store.remove(ref);
        this.model.delete(op.key);
        break;
      case 'append': {
        if (ref === 0 || entry === undefined) return;
        const at = store.valueLength(ref);
        const grown = store.resizeValue(ref, at + 1);
        store.writeValue(grown, at, Block.of('+'), 0, 1);
        this.model.set(op.key, { ...entry, value: `${entry.value}+` });
        break;
      }
      case 'overwrite':
        if (ref === 0 || entry === undefined || store.valueLength(ref) === 0) return;
        store.writeValue(ref, 0, Block.of('!'), 0, 1);
        this.model.set(op.key, { ...entry, value: `!${entry.value.slice(1)}` });
        break;
      case 'markStale':
        if (ref === 0 || entry === undefined) return;
        store.setFreshUntil(ref, store.now);
        entry.freshUntil = store.now;
        break;
      case 'expire':
        if (ref === 0 || entry === undefined) return;
        entry.expiry = this.expiryAfter(op.ttl);
        store.setExpiry(ref, entry.expiry);
        this.leases.keepTags(0, [...entry.tags.keys()].map(this.tag), entry.expiry);
        break;
      case 'copy':
        if (ref === 0 || entry === undefined || op.key === op.to) return;
        store.copyEntry(ref, 0, this.key(op.to), 0, 2);
        this.model.set(op.to, { ...entry });
        this.changed(op.to);
        return;
      default:
        return;
    }
    this.changed(op.key);
  }

  freshUntil({ tags, freshUntil }: Entry): number {
    const expired = [...tags].map(([tag, [, expiries]]) => this.expiredAt[tag][expiries] ?? 0);
    const all = [freshUntil, ...expired].filter((at) => at !== 0);
    return all.length === 0 ? 0 : Math.min(...all);
  }

  check(): void {
    const { store } = this;
    for (let key = 0; key < KEYS; key++) {
      const ref = this.ref(key);
      const entry = this.model.get(key);
      assert.equal(ref !== 0, entry !== undefined, `k${key} is found if it is valid`);
      if (ref === 0 || entry === undefined) continue;
      const value = Block.ofLength(store.valueLength(ref));
      store.copyValue(ref, 0, value.bytes.length, value, 0);
      assert.equal(byteString(value, 0, value.bytes.length), entry.value);
      assert.equal(store.freshUntil(ref), this.freshUntil(entry), `since when k${key} is stale`);
      const names: string[] = [];
      store.visitTags(ref, (block, at, length) => names.push(byteString(block, at, length)));
      assert.deepEqual(names.sort(), [...entry.tags.keys()].map((tag) => `tag:${tag}`).sort());
    }
    verifyStore(store);
  }
}

test('a value is valid until one of its tags is deleted, and stale once one is expired', () => {
  let filled = 0;
  fc.assert(
    fc.property(fc.array(operation, { minLength: 30, maxLength: 80 }), (all) => {
      const world = new World();
      for (const each of all) {
        world.run(each);
        world.check();
      }
      for (const { tags } of world.model.values()) filled += tags.size;
    }),
    { numRuns: RUNS, seed: 5 },
  );
  assert.ok(filled > 0, 'values with tags were stored');
});

test('a tag is not made over a key with a value, and a written tag is none any more', () => {
  const { store } = new World();
  store.set(0, Block.of('k'), 0, 1, Block.of('value'), 0, 5, 0);
  assert.equal(store.keepTag(0, Block.of('k'), 0), 'refused');
  assert.equal(store.keepTag(0, Block.of('t'), 0), 'created');
  assert.equal(store.keepTag(0, Block.of('t'), 0), 'unchanged');
  const ref = store.find(0, Block.of('t'), 0, 1);
  assert.equal(store.type(ref), TAG);
  store.writeValue(ref, 0, Block.of('x'), 0, 1);
  assert.equal(store.keepTag(0, Block.of('t'), 0), 'refused');
});

for (const eviction of allKeysPolicies)
  test(`eviction of a tag never brings back a deleted value (${eviction})`, () => {
    const store = new Store({
      maxBytes: 64 * 1024,
      eviction,
      hash: new KeyHash(1, 2),
      random: new Random(3),
    });
    const leases = new LoadLeases(store, 'aa', 2 ** 20, 0);
    const loaded = {
      value: Block.of('v'.repeat(300)),
      at: 0,
      length: 300,
      expiry: 0,
      freshUntil: 0,
      loadMs: 0,
    };
    for (let i = 0; i < 2_000; i++) {
      const key = Block.of(`k${i}`);
      const tag = Block.of(`tag:${i % 50}`);
      leases.put(0, key, 0, key.bytes.length, { ...loaded, isAbsent: false, tags: [tag] });
      const ref = store.find(0, key, 0, key.bytes.length);
      assert.notEqual(ref, 0, 'what was just stored is there');
      const old = store.find(0, tag, 0, tag.bytes.length);
      store.remove(old);
      assert.equal(store.find(0, key, 0, key.bytes.length), 0, 'its tag was deleted');
      verifyStore(store);
    }
  });
