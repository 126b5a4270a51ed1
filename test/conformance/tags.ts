/** Tests that deleting or expiring a tag affects its values on all nodes, and voids their loads in flight. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { tagName } from '#src/engines/keys/tag-names.pure.js';
import type { Cases } from './conformance.js';
import { DEADLINE_MS } from './world.js';

/** There are enough keys to reach every node. */
const KEYS = Array.from({ length: 12 }, (_, i) => `tagged:${i}`);

/** Returns a unique tag, because several tests share the same servers. */
export const newTag = (): string => `tag:${randomUUID()}`;

export const tags: Cases = {
  'deleting a tag deletes all of its values, and no others': async (stage) => {
    const client = await stage.client();
    const [tag, other] = [newTag(), newTag()];
    for (const key of KEYS) await client.put(key, 1, { tags: [tag, other] });
    await client.put('other', 2, { tags: [other] });
    await client.put('plain', 3);
    await client.engine.invalidateTag?.(tag, 'delete', DEADLINE_MS);
    for (const key of KEYS) assert.equal((await client.read(key, 'look')).status, 'miss', key);
    assert.equal(await client.hit('other'), 2);
    assert.equal(await client.hit('plain'), 3);
  },

  'each of 300 tags deletes its value': async (stage) => {
    const client = await stage.client();
    const many = Array.from({ length: 300 }, newTag);
    for (const tag of [many[0], many[299]]) {
      await client.put('list', 1, { tags: many });
      assert.equal(await client.hit('list'), 1);
      await client.engine.invalidateTag(tag, 'delete', DEADLINE_MS);
      assert.equal((await client.read('list', 'look')).status, 'miss');
    }
  },

  'tags that are invalidated together each take effect': async (stage) => {
    const client = await stage.client();
    const tagOf = new Map(KEYS.map((key) => [key, newTag()]));
    const fates = ['delete', 'expire', undefined] as const;
    for (const [key, tag] of tagOf) await client.put(key, 1, { tags: [tag], ttlMs: 60_000, freshMs: 50_000 });
    const unused = Array.from({ length: 600 }, newTag);
    const invalidations = [...unused, ...tagOf.values()].map((tag, i) => {
      const kind = fates[i % fates.length];
      return kind && client.engine.invalidateTag(tag, kind, DEADLINE_MS);
    });
    await Promise.all(invalidations);
    for (const [i, key] of KEYS.entries())
      assert.equal((await client.read(key, 'look')).status, ['miss', 'stale', 'hit'][i % fates.length], key);
  },

  'expiring a tag makes all of its values stale': async (stage) => {
    const client = await stage.client();
    const tag = newTag();
    for (const key of KEYS) await client.put(key, 1, { tags: [tag], ttlMs: 60_000, freshMs: 50_000 });
    await client.engine.invalidateTag?.(tag, 'expire', DEADLINE_MS);
    for (const key of KEYS) {
      const { status, value, token } = await client.read(key);
      assert.deepEqual([status, value], ['refresh', 1], key);
      assert.ok(await client.fill(key, token ?? '', 2, { tags: [tag] }), 'a load that began later is stored');
      assert.equal(await client.hit(key), 2);
    }
  },

  'a reader that shares a load lease after a tag was deleted may fill, but earlier readers may not': async (
    stage,
  ) => {
    const [a, b] = await stage.clients(2);
    const [key, tag] = [stage.key(), newTag()];
    const shared = { leaseMs: 30_000, shareMs: 0 };
    const before = await a.read(key, shared);
    await b.engine.invalidateTag(tag, 'delete', DEADLINE_MS);
    await stage.world.pass(50);
    const after = await b.read(key, shared);
    assert.equal(await a.fill(key, String(before.token), 1, { tags: [tag] }), false);
    assert.equal(await b.fill(key, String(after.token), 2, { tags: [tag] }), true);
  },

  'a load that began before its tag was deleted or expired is not stored': async (stage) => {
    const [client, other] = await stage.clients(2);
    for (const kind of ['delete', 'expire'] as const) {
      const tag = newTag();
      const tokens = new Map<string, string>();
      for (const key of KEYS) tokens.set(key, await client.lease(`${kind}:${key}`));
      await other.engine.invalidateTag?.(tag, kind, DEADLINE_MS);
      for (const [key, token] of tokens)
        assert.equal(await client.fill(`${kind}:${key}`, token, 'old', { tags: [tag] }), false, key);
    }
  },

  'clear does not erase the delete of a tag for a load that it has not voided': async (stage) => {
    const [client, other] = await stage.clients(2);
    // A key outside of the prefix stands for one whose place the scan had already passed when its load began.
    const [key, prefix] = [stage.key('loaded'), stage.key('cleared:')];
    const tag = tagName(prefix, 'row');
    const token = await client.lease(key);
    await other.engine.invalidateTag(tag, 'delete', DEADLINE_MS);
    await other.clear(prefix);
    assert.equal(await client.fill(key, token, 'old', { tags: [tag] }), false);
  },

  'calls whose promises are not awaited are executed in order': async (stage) => {
    const client = await stage.client();
    const tagged = (): { tags: string[] } => ({ tags: [newTag(), newTag()] });
    const [stored, removed, written, expired] = ['stored', 'removed', 'written', 'expired'].map((name) =>
      stage.key(name),
    );
    const token = await client.lease(stored);
    const calls: Promise<unknown>[] = [client.fill(stored, token, 1, tagged())];
    calls.push(client.hit(stored).then((value) => assert.equal(value, 1)));
    calls.push(client.put(removed, 1, tagged()), client.remove(removed));
    calls.push(client.put(written, 1, tagged()), client.put(written, 2, tagged()), client.put(written, 3));
    calls.push(client.put(expired, 1, tagged()), client.markStale(expired));
    await Promise.all(calls);
    assert.equal((await client.read(removed, 'look')).status, 'miss');
    assert.equal(await client.hit(written), 3);
    assert.equal((await client.read(expired, 'look')).status, 'stale');
    await Promise.all([client.put(removed, 1, tagged()), client.clear(removed)]);
    assert.equal((await client.read(removed, 'look')).status, 'miss');
  },

  'a counter starts again at 0 when its tag was deleted': async (stage) => {
    const client = await stage.client();
    const [key, tag] = [stage.key(), newTag()];
    const count = () => client.engine.increment?.(key, 1, 60_000, DEADLINE_MS);
    await client.put(key, 9, { tags: [tag] });
    assert.equal(await count(), 10);
    await client.engine.invalidateTag?.(tag, 'delete', DEADLINE_MS);
    assert.equal(await count(), 1);
  },
};
