/** What a failed load leaves behind. */
import assert from 'node:assert/strict';
import type { Cases } from './conformance.js';
import { newTag } from './tags.js';
import { DEADLINE_MS } from './world.js';

export const failedLoads: Cases = {
  'the error of a load is shared only while its tags are unchanged': async (stage) => {
    const [a, b] = await stage.clients(2);
    const [key, tag, other] = [stage.key(), newTag(), newTag()];
    assert.equal(await a.fail(key, await a.lease(key), 'why', 60_000, [tag]), true);
    await b.engine.invalidateTag(other, 'delete', DEADLINE_MS);
    const { status, error } = await b.read(key);
    assert.deepEqual([status, error], ['failed', 'why']);
    await b.engine.invalidateTag(tag, 'expire', DEADLINE_MS);
    const token = await a.lease(key);
    await b.engine.invalidateTag(tag, 'delete', DEADLINE_MS);
    assert.equal(await a.fail(key, token, 'why', 60_000, [tag]), false);
    assert.equal((await b.read(key)).status, 'load');
  },

  async 'a read inside a loader gets the tags of an error, and not those of a stale value'(stage) {
    const [a, b] = await stage.clients(2);
    for (const hasValue of [false, true]) {
      for (const tags of [[], [newTag(), `${newTag()}é€`]]) {
        const key = stage.key(`${hasValue}:${tags.length}`);
        if (hasValue) {
          assert.equal(await a.fill(key, await a.lease(key), 'old', { tags: [newTag()] }), true);
          await a.engine.markStale(key, DEADLINE_MS);
        }
        assert.equal(await a.fail(key, await a.lease(key), 'why', 60_000, tags), true);
        const answer = await b.read(key, 'nested');
        assert.deepEqual(
          [answer.status, answer.error, answer.value, answer.tags?.toSorted()],
          ['failed', 'why', hasValue ? 'old' : undefined, tags.toSorted()],
        );
      }
    }
  },

  async 'a release without an error checks the tags of the load, and shares nothing'(stage) {
    const [a, b] = await stage.clients(2);
    const [key, tag] = [stage.key(), newTag()];
    assert.equal(await a.fail(key, await a.lease(key), '', 0, [tag]), true);
    const token = await a.lease(key);
    await b.engine.invalidateTag(tag, 'delete', DEADLINE_MS);
    assert.equal(await a.fail(key, token, '', 0, [tag]), false);
    assert.equal((await b.read(key)).status, 'load');
  },

  async 'another client can revoke the lease of a load, which wakes its waiters'(stage) {
    const [a, b, c] = await stage.clients(3);
    const key = stage.key();
    const token = await a.lease(key);
    assert.equal((await c.read(key)).status, 'wait');
    assert.equal(await b.engine.revoke(key, DEADLINE_MS), true);
    await c.hears('woken', key);
    const next = await c.lease(key);
    assert.deepEqual([await a.renew(key, token), await a.fill(key, token, 'late')], [false, false]);
    assert.equal(await c.fill(key, next, 'next'), true);
  },

  async 'a revocation leaves values, their tags, errors and write-throughs as they are'(stage) {
    const [a, b] = await stage.clients(2);
    const [key, tag] = [stage.key(), newTag()];
    const revoke = () => b.engine.revoke(key, DEADLINE_MS);
    assert.equal(await revoke(), false);
    const writing = String(await a.beginWrite(key));
    assert.deepEqual([await revoke(), await a.fill(key, writing, 'value', { tags: [tag] })], [false, true]);
    assert.deepEqual([await revoke(), await b.hit(key)], [false, 'value']);
    assert.equal((await a.read(key, 'early')).status, 'refresh');
    assert.deepEqual([await revoke(), await b.hit(key)], [true, 'value']);
    await b.engine.invalidateTag(tag, 'delete', DEADLINE_MS);
    await a.fail(key, await a.lease(key), 'why', 60_000);
    assert.deepEqual([await revoke(), (await b.read(key)).status], [false, 'failed']);
  },

  async 'a load that has found nothing deletes the stale value, but not a newer one'(stage) {
    const [a, b] = await stage.clients(2);
    const key = stage.key();
    const force = async ({ engine }: typeof a) => String(await engine.force(key, DEADLINE_MS));
    await a.fill(key, await a.lease(key), 'first');
    const overtaken = await force(a);
    await b.engine.remove(key, DEADLINE_MS);
    await b.fill(key, await b.lease(key), 'second');
    assert.equal(await a.engine.removeIfLeased(key, overtaken, DEADLINE_MS), false);
    assert.equal((await b.read(key)).status, 'hit');
    assert.equal(await a.engine.removeIfLeased(key, await force(a), DEADLINE_MS), true);
    assert.equal((await b.read(key)).status, 'load');
  },

  async 'a forced load can undo its mark, unless the key has been invalidated since'(stage) {
    const [a, b] = await stage.clients(2);
    const key = stage.key();
    const force = () => a.engine.force(key, DEADLINE_MS);
    const restore = (token: string | undefined) => a.engine.restore(key, String(token), DEADLINE_MS);
    assert.equal(await force(), undefined, 'there is no value to restore');
    assert.equal(await a.fill(key, await a.lease(key), 'first'), true);
    const first = await force();
    assert.equal((await b.read(key)).status, 'stale');
    assert.deepEqual([await restore(first), await restore(first)], [true, false]);
    assert.equal((await b.read(key)).status, 'hit');
    assert.equal(await a.fill(key, String(await force()), 'second'), true);
    const third = await force();
    await b.engine.markStale(key, DEADLINE_MS);
    assert.deepEqual([await restore(third), await force()], [false, undefined]);
    const { status, token } = await a.read(key);
    assert.deepEqual([status, await restore(token)], ['refresh', false]);
  },
};
