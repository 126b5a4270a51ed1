/** Every way to read must return what was stored, and a clone that no other reader shares. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { CacheWorld, read } from '../cache-world.testkit.js';
import { createCache } from '../create-cache.js';
import { markedTemplateOf } from './json-template.js';
import { structuredSerializer } from './structured-serializer.js';

class Ticket {
  readonly expiresAt = new Date(7);
  next: Ticket | undefined;
}

const values: Record<string, () => unknown> = {
  plain: () => ({ rows: [{ id: 1 }] }),
  row: () => [{ at: new Date(7), id: 1n, limit: Infinity, none: undefined }],
  date: () => new Date(7),
  bigint: () => 7n,
  collections: () => new Map([[{ id: 1 }, new Set([['~Date']])]]),
  bytes: () => ({ file: Buffer.from('png'), samples: new Float32Array([0.5]) }),
  instance: () => [new Ticket()],
  circle() {
    const ticket = new Ticket();
    ticket.next = ticket;
    return ticket;
  },
};

function objectsIn(value: unknown, found = new Set<object>()): Set<object> {
  if (typeof value !== 'object' || value === null || found.has(value)) return found;
  found.add(value);
  const parts = value instanceof Map || value instanceof Set ? [...value] : Object.values(value);
  for (const part of parts) objectsIn(part, found);
  return found;
}

test('every read returns what the loader returned, in objects of its own', async () => {
  for (const near of [undefined, false, { maxBytes: '1mb' }] as const) {
    for (const [name, load] of Object.entries(values)) {
      await using cache = createCache({ memory: { maxBytes: '1mb' }, ...(near !== undefined && { near }) });
      const together = () => Promise.all(Array.from({ length: 6 }, () => cache.getOrLoad(name, load)));
      const reads = [
        ...(await together()),
        ...(await together()),
        await cache.get(name),
        ...(await cache.getMany([name])),
        ...(await cache.getOrLoadMany([name], () => assert.fail())),
        (await cache.getOrTicket(name)).value,
        (await cache.peek(name))?.value,
      ];
      for (const value of reads) assert.deepEqual(value, load(), name);
      const objects = reads.flatMap((value) => [...objectsIn(value)]);
      assert.equal(new Set(objects).size, objects.length, name);
      assert.ok(!objects.some(Object.isFrozen), name);
      assert.deepEqual([cache.stats().loads, cache.stats().nearHits > 0], [1, Boolean(near)], name);
    }
  }
});

test('with copy: false, readers share the values that can be frozen, and get clones of the others', async () => {
  await using cache = createCache({ memory: { maxBytes: '1mb' }, near: { maxBytes: '1mb', copy: false } });
  const cloned: string[] = [];
  for (const [name, load] of Object.entries(values)) {
    await cache.getOrLoad(name, load);
    await cache.settled();
    const [first, second] = [await cache.get(name), await cache.get(name)];
    assert.deepEqual(first, load(), name);
    if (first !== second) cloned.push(name);
  }
  assert.deepEqual(cloned, ['bytes', 'instance', 'circle']);
  assert.equal(cache.stats().nearHits, 2 * Object.keys(values).length);
  const [row] = (await cache.get('row')) as { at: Date }[];
  assert.throws(() => row.at.setTime(0), /near cache/);
});

test('a template of marked data builds what the serializer decodes', () => {
  const anything = fc.anything({
    withBigInt: true,
    withMap: true,
    withSet: true,
    withDate: true,
    withTypedArray: true,
  });
  let templates = 0;
  fc.assert(
    fc.property(anything, (given) => {
      const text = structuredSerializer.encode([undefined, ['~'], given]) as string;
      const template = markedTemplateOf(text, 1e6);
      if (template === undefined) return;
      templates++;
      assert.equal(structuredSerializer.encode(template.copy()), text);
    }),
    { numRuns: 500 },
  );
  assert.ok(templates > 250);
});

test('a template builds instances without running their setters, also after its code has been generated', () => {
  class Guarded {
    set expiresAt(_: Date) {
      assert.fail();
    }
  }
  const guarded = Object.setPrototypeOf({ ...new Ticket() }, Guarded.prototype);
  const hidden = Object.defineProperty(new Ticket(), 'pin', { value: 7 });
  const value = [new Ticket(), { ...new Ticket() }, guarded, hidden];
  const template = markedTemplateOf(structuredSerializer.encode(value) as string, 1e6);
  for (let i = 0; i < 300; i++) {
    const clone = template?.copy() as typeof value;
    assert.deepEqual([clone, clone[3].pin], [value, 7]);
  }
});

test('a value of an unknown class is reloaded quietly, but reported if the caller cannot load it', async () => {
  const world = new CacheWorld();
  const raw = { name: 'raw', reads: 'text', encode: String, decode: String } as const;
  await read(world, world.cache({ serializer: raw }).set('k', '~["~Class","Ticket#00000000",{}]'));
  const cache = world.cache();
  const errors: string[] = [];
  cache.on('cacheError', ({ error }) => errors.push(error.message));
  assert.equal(await read(world, cache.get('k')), undefined);
  assert.deepEqual(await read(world, cache.getOrLoad('k', values.instance)), values.instance());
  assert.deepEqual(await read(world, cache.get('k')), values.instance());
  assert.equal(errors.length, 1);
  assert.match(errors[0], /registerClass\('Ticket', Ticket\)/);
});
