import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Block, byteString, KeyHash, Random } from '../base/index.js';
import { COLLECTION, type Ref, STRING, Store } from './index.js';
import { verifyStore } from './store-checks.testkit.js';
import { type Operation, operations, type Shape } from './store-operations.testkit.js';

/**
 * Compares the store with a naive Map at tiny sizes, so that pages fill, cells move, the index splits and merges, and
 * entries are evicted from the start. After every step all structures are verified, the contents must be those of the
 * Map, and under LRU, evicted entries must have been the least recently used of their kind. A set is evicted only if the sets
 * that are older than all other entries exceed half of the memory, if it does so by itself, or if nothing else is left.
 */
/** Set RUNS=5000 for more. */
const RUNS = Number(process.env['RUNS'] ?? 40);

interface ModelEntry {
  value: string;
  expiry: number;
  freshUntil: number;
  load: number;
  isAbsent: boolean;
  isSet?: boolean;
}

const PLAIN = { freshUntil: 0, load: 0, isAbsent: false };

class World {
  readonly store: Store;
  /** From 'db/key' to its entry, least recently used first. */
  readonly model = new Map<string, ModelEntry>();
  readonly shape: Shape;
  now = 1000;
  writes = 0;
  evictions = 0;
  /** How often a string was evicted although a set was older, and how often a set was evicted. */
  setsPassed = 0;
  setsEvicted = 0;
  evictionsBefore = 0;
  externalBytes = 0;

  constructor(shape: Shape) {
    this.shape = shape;
    this.store = new Store({
      maxBytes: shape.pages * (shape.pageBytes + 15),
      pageBytes: shape.pageBytes,
      chunkBytes: shape.chunkBytes,
      hash: new KeyHash(1, 2),
      random: new Random(7),
      firstPage: shape.firstPage,
      eviction: shape.changesPolicy ? 's3fifo' : shape.isVolatile ? 'volatile-lru' : 'lru',
    });
    this.store.onRemove = (ref, reason) => this.removed(ref, reason);
    this.store.isSet = () => true;
  }

  key(index: number): Block {
    return Block.of(
      `k${index}`.padEnd(this.shape.longKeys && index % 3 === 0 ? 40 + (index % 7) * 60 : 2, '-'),
    );
  }

  name(db: number, key: string): string {
    return `${db}/${key}`;
  }

  nameOf(ref: Ref): string {
    const key = Block.ofLength(this.store.keyLength(ref));
    this.store.copyKey(ref, key, 0);
    return this.name(this.store.database(ref), byteString(key, 0, key.bytes.length));
  }

  valueOf(ref: Ref): string {
    const value = Block.ofLength(this.store.valueLength(ref));
    this.store.copyValue(ref, 0, value.bytes.length, value, 0);
    return byteString(value, 0, value.bytes.length);
  }

  removed(ref: Ref, reason: string): void {
    const name = this.nameOf(ref);
    const entry = this.model.get(name);
    assert.ok(entry, `a removed key was in the store: ${name}`);
    if (reason === 'expired') {
      assert.ok(entry.expiry !== 0 && entry.expiry < this.now, 'a key reported as expired has expired');
    } else {
      this.evictions++;
      assert.ok(this.store.mayEvict(entry.expiry), 'volatile-lru evicts only keys with a TTL');
      if (entry.isSet) this.setsEvicted++;
      if (!this.shape.changesPolicy) this.checkVictim(name, entry);
    }
    this.model.delete(name);
  }

  checkVictim(name: string, { isSet }: ModelEntry): void {
    const evictable = [...this.model].filter(([, { expiry }]) => this.store.mayEvict(expiry));
    const names = evictable.map(([one]) => one);
    const firstString = evictable.findIndex(([, one]) => !one.isSet);
    if (!isSet) {
      assert.equal(name, names[firstString], 'the least recently used string is evicted');
      if (firstString > 0) this.setsPassed++;
      return;
    }
    const { entries, databases } = this.store['live'];
    const half = (entries.budgetPages * this.shape.pageBytes) / 2;
    const oldSets = firstString < 0 ? names : names.slice(0, firstString);
    if (oldSets.includes(name) && this.bytesOf(name) > half) return;
    assert.equal(name, names[0], 'the least recently used set is evicted');
    // The newest entry may be the one for which room is being made.
    if (firstString < 0 || firstString === names.length - 1) return;
    // The sets of a flushed database count towards the share until they are swept.
    if (databases.flushedEntries > 0) return;
    assert.ok(
      oldSets.reduce((sum, one) => sum + this.bytesOf(one), 0) > half,
      'sets stay within their share',
    );
  }

  bytesOf(name: string): number {
    const [db, key] = name.split('/');
    return this.store.entryBytes(this.store.peek(Number(db), Block.of(key), 0, key.length));
  }

  live(name: string): ModelEntry | undefined {
    const entry = this.model.get(name);
    return entry && (entry.expiry === 0 || entry.expiry >= this.now) ? entry : undefined;
  }

  toFront(name: string, entry: ModelEntry): void {
    this.model.delete(name);
    this.model.set(name, entry);
  }

  locate(db: number, key: Block): Ref {
    return this.store.find(db, key, 0, key.bytes.length);
  }

  run(op: Operation): void {
    const { store } = this;
    store.now = this.now;
    this.evictionsBefore = this.evictions;
    switch (op.kind) {
      case 'wait':
        this.now += op.ms;
        return;
      case 'policy':
        store.eviction = op.policy;
        return;
      case 'sample':
        store.expireSome(() => false);
        return;
      case 'shrink':
        for (let step = 0; step < op.steps && store.shrink(); step++);
        return;
      case 'reclaim':
        while (store.reclaim());
        assert.ok(store.usedBytes <= store.maxBytes || store.staysFull(), 'reclaim reaches the memory limit');
        if (store.staysFull()) assert.ok([...this.model.values()].every(({ expiry }) => expiry === 0));
        return;
      case 'budget':
        store.setMaxBytes(op.pages * (this.shape.pageBytes + 15));
        store.setExternalBytes(op.external);
        this.externalBytes = op.external;
        return;
      case 'flushAll':
        store.flushAll();
        this.model.clear();
        return;
      case 'flush':
        store.flush(op.db);
        for (const name of [...this.model.keys()]) if (name.startsWith(`${op.db}/`)) this.model.delete(name);
        return;
      case 'swap':
        this.swap(op.db, op.to);
        return;
      case 'walk':
        this.walk();
        return;
      default:
        this.runOnKey(op);
    }
  }

  runOnKey(op: Extract<Operation, { key: number }>): void {
    const { store } = this;
    const key = this.key(op.key);
    const text = byteString(key, 0, key.bytes.length);
    const name = this.name(op.db, text);
    const entry = this.live(name);
    if (op.kind === 'set' || op.kind === 'load' || op.kind === 'collect') {
      const isSet = op.kind === 'collect';
      const value = this.fresh(op.length);
      const expiry = op.ttl === 0 ? 0 : this.now + op.ttl;
      const held = this.model.get(name);
      if (held && this.live(name) === undefined) this.locate(op.db, key);
      const order = [...this.model];
      this.model.delete(name);
      const attributes =
        op.kind !== 'load'
          ? PLAIN
          : { freshUntil: expiry - 1, load: this.writes, isAbsent: this.writes % 2 === 1 };
      const { freshUntil, load, isAbsent } = attributes;
      const loaded = {
        value,
        at: 0,
        length: op.length,
        expiry,
        freshUntil,
        loadMs: load,
        isAbsent,
      };
      const ref =
        op.kind !== 'load'
          ? store.set(op.db, key, 0, text.length, value, 0, op.length, expiry, isSet ? COLLECTION : STRING)
          : store.setLoaded(op.db, key, 0, text.length, loaded);
      if (ref === 0) this.refused(op.length, order);
      else this.toFront(name, { value: byteString(value, 0, op.length), expiry, isSet, ...attributes });
      return;
    }
    const ref = op.kind === 'read' ? store.read(op.db, key, 0, text.length) : this.locate(op.db, key);
    assert.equal(ref !== 0, entry !== undefined, `${name} is found if it exists`);
    if (ref === 0 || entry === undefined) return;
    assert.equal(this.valueOf(ref), entry.value);
    assert.equal(store.expiry(ref), entry.expiry);
    assert.equal(store.freshUntil(ref), entry.freshUntil);
    assert.equal(store.loadMs(ref), entry.load);
    assert.equal(store.isAbsent(ref), entry.isAbsent);
    this.change(op, ref, name, entry);
  }

  change(op: Extract<Operation, { key: number }>, ref: Ref, name: string, entry: ModelEntry): void {
    const { store } = this;
    switch (op.kind) {
      case 'read':
        this.toFront(name, entry);
        return;
      case 'remove':
        this.model.delete(name);
        store.remove(ref);
        return;
      case 'expire': {
        const expiry = op.ttl === 0 ? 0 : this.now + op.ttl;
        this.toFront(name, entry);
        assert.notEqual(store.setExpiry(ref, expiry), 0);
        entry.expiry = expiry;
        return;
      }
      case 'markStale':
        if (entry.isSet) return;
        this.toFront(name, entry);
        assert.notEqual(store.setFreshUntil(ref, this.now + op.ttl), 0);
        entry.freshUntil = this.now + op.ttl;
        return;
      case 'resize': {
        const before = entry.value;
        const order = [...this.model];
        this.toFront(name, entry);
        const to = store.resizeValue(ref, op.length);
        if (to === 0) this.refused(op.length, order);
        else {
          entry.value = before.slice(0, op.length).padEnd(op.length, '\0');
          entry.isAbsent = false;
          entry.load = 0;
        }
        return;
      }
      case 'write': {
        const at = Math.min(op.at, entry.value.length);
        const length = Math.min(op.length, entry.value.length - at);
        const bytes = this.fresh(length);
        store.writeValue(ref, at, bytes, 0, length);
        entry.value =
          entry.value.slice(0, at) + byteString(bytes, 0, length) + entry.value.slice(at + length);
        entry.isAbsent = false;
        entry.load = 0;
        this.toFront(name, entry);
        return;
      }
      case 'copy':
        this.copy(ref, name, entry, op.toDb, this.key(op.to));
        return;
      default:
        return;
    }
  }

  /** A refused change must not have any effect. */
  refused(length: number, order: [string, ModelEntry][]): void {
    const { store, shape } = this;
    const isLarge = length > shape.pageBytes * 2;
    // This much is enough for the key and the value, even in the smallest pages, where headers take much of each cell.
    const neededBytes = store.persistentBytes + 2 * length + shape.pageBytes;
    const isFull = store.eviction === 'volatile-lru' && neededBytes > store.maxBytes - this.externalBytes;
    assert.ok(
      isLarge || isFull,
      `a value of ${length} bytes was refused beside ${store.persistentBytes} bytes without a TTL`,
    );
    assert.equal(this.evictions, this.evictionsBefore, 'nothing is evicted for a refused value');
    this.model.clear();
    for (const [name, entry] of order) this.model.set(name, entry);
  }

  copy(ref: Ref, name: string, entry: ModelEntry, db: number, key: Block): void {
    const text = byteString(key, 0, key.bytes.length);
    const target = this.name(db, text);
    if (target === name) return;
    this.locate(db, key);
    const order = [...this.model];
    this.model.delete(target);
    this.toFront(name, entry);
    const to = this.store.copyEntry(ref, db, key, 0, text.length);
    if (to === 0) {
      this.refused(entry.value.length, order);
      return;
    }
    assert.equal(this.nameOf(to), target);
    this.toFront(target, { ...entry });
  }

  swap(a: number, b: number): void {
    this.store.swap(a, b);
    const entries = [...this.model];
    this.model.clear();
    for (const [name, entry] of entries) {
      const [db, key] = name.split('/') as [string, string];
      const swapped = Number(db) === a ? b : Number(db) === b ? a : Number(db);
      this.model.set(this.name(swapped, key), entry);
    }
  }

  walk(): void {
    for (let db = 0; db < this.shape.databases; db++) {
      const seen = new Set<string>();
      let cursor = 0;
      do {
        cursor = this.store.scan(db, cursor, (ref) => {
          const name = this.nameOf(ref);
          assert.ok(!seen.has(name), 'a scan visits no key twice');
          seen.add(name);
        });
      } while (cursor !== 0);
      const expected = [...this.model.keys()].filter((name) => name.startsWith(`${db}/`) && this.live(name));
      assert.deepEqual([...seen].sort(), expected.sort());
      const random = this.store.random(db);
      if (random === 0) assert.equal(expected.length, 0);
      else assert.ok(seen.has(this.nameOf(random)));
    }
  }

  fresh(length: number): Block {
    const block = Block.ofLength(length);
    this.writes++;
    for (let i = 0; i < length; i++) block.bytes[i] = this.writes * 31 + i * 7;
    return block;
  }

  check(): void {
    verifyStore(this.store);
    let total = 0;
    for (let db = 0; db < this.shape.databases; db++) total += this.store.count(db);
    assert.equal(total, this.model.size, 'the store has as many keys as the model');
  }
}

function check(shape: Shape, ops: readonly Operation[]): World {
  const world = new World(shape);
  for (const op of ops) {
    world.run(op);
    world.check();
  }
  return world;
}

function naive(title: string, shape: Omit<Shape, 'pages'>, runs: number): void {
  test(`the store behaves like a naive map with ${shape.changesPolicy ? 'changing policies' : shape.isVolatile ? 'volatile-lru' : 'strict LRU'} (${title})`, () => {
    let evictions = 0;
    let moved = 0;
    let [setsPassed, setsEvicted] = [0, 0];
    fc.assert(
      fc.property(
        // The smallest store has no page to spare for the ghosts of S3-FIFO.
        fc.integer({ min: shape.changesPolicy ? 17 : 16, max: 28 }),
        fc.array(operations(shape), { minLength: 1, maxLength: 300, size: 'max' }),
        (pages, ops) => {
          const world = check({ ...shape, pages }, ops);
          evictions += world.evictions;
          setsPassed += world.setsPassed;
          setsEvicted += world.setsEvicted;
          moved += world.store.cellsMoved;
        },
      ),
      { numRuns: runs, seed: 42, includeErrorInReport: true },
    );
    assert.ok(evictions > 100, `only ${evictions} evictions`);
    assert.ok(moved > 20, `only ${moved} cells were moved`);
    if (shape.hasSets && !shape.changesPolicy)
      assert.ok(setsPassed > 20 && setsEvicted > 20, `${setsPassed} and ${setsEvicted}`);
  });
}

const tiny = { chunkBytes: 4096, firstPage: 1, longKeys: false, databases: 1 };
naive('pages of 256 bytes', { ...tiny, pageBytes: 256 }, RUNS);
naive('pages of 1 KB', { ...tiny, pageBytes: 1024 }, RUNS);
naive('three databases', { ...tiny, pageBytes: 256, databases: 3 }, RUNS);
naive('long keys', { ...tiny, pageBytes: 1024, databases: 3, longKeys: true }, RUNS);
naive('pages of 256 bytes', { ...tiny, pageBytes: 256, isVolatile: true }, RUNS);
naive('three databases', { ...tiny, pageBytes: 1024, databases: 3, isVolatile: true }, RUNS);
naive('pages of 256 bytes', { ...tiny, pageBytes: 256, changesPolicy: true }, Math.ceil(RUNS / 2));
naive(
  'long keys',
  { ...tiny, pageBytes: 1024, databases: 3, longKeys: true, changesPolicy: true },
  Math.ceil(RUNS / 2),
);
naive('sets', { ...tiny, pageBytes: 256, databases: 3, hasSets: true }, RUNS);
naive('sets', { ...tiny, pageBytes: 256, isVolatile: true, hasSets: true }, RUNS);
naive('sets', { ...tiny, pageBytes: 1024, changesPolicy: true, hasSets: true }, RUNS);

const pageBytes = 64 * 1024;
const beforeSignBit = (16 * 2 ** 30) / pageBytes - 8;
const high = { pageBytes, chunkBytes: 64 * 2 ** 20, firstPage: beforeSignBit, longKeys: false, databases: 1 };
for (const changesPolicy of [false, true])
  naive('addresses across 16 GiB', { ...high, changesPolicy }, Math.ceil(RUNS / 2));
