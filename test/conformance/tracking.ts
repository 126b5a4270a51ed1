/**
 * Tests what the near cache relies on: after a read, every change by another client is reported, and notifications keep
 * their order relative to the answers.
 */

import assert from 'node:assert/strict';
import { ALL_VALUES } from '#src/engines/changes/interest.testkit.js';
import type { Answer } from '#src/engines/drivers/answer.js';
import { eventually } from '../harness/eventually.js';
import type { Cases } from './conformance.js';
import { newTag } from './tags.js';
import { DEADLINE_MS, type EngineClient, type Stage } from './world.js';

type Change = (other: EngineClient, key: string, stage: Stage) => Promise<unknown>;

const changes: Readonly<Record<string, Change>> = {
  put: (other, key) => other.put(key, 'changed'),
  remove: (other, key) => other.remove(key),
  markStale: (other, key) => other.markStale(key),
  beginWrite: async (other, key) => other.fail(key, String(await other.beginWrite(key))),
  clear: (other, key) => other.clear(key),
  'a refresh': async (other, key) => {
    const { token } = await other.read(key, 'early');
    await other.fill(key, String(token), 'changed');
  },
  'SET by others': async (_, key, { world }) => world.plain?.('SET', key, '"changed"'),
  'DEL by others': async (_, key, { world }) => world.plain?.('DEL', key),
};

const ways: Readonly<Record<string, Change>> = {
  'a read': async (client, key) => {
    await client.put(key, 'old');
    assert.equal(await client.hit(key), 'old');
  },
  'a fill': async (client, key) => {
    await client.remove(key);
    assert.equal(await client.fill(key, await client.lease(key), 'old', { isKept: true }), true);
  },
};

export const tracking: Cases = {
  async 'every change by another client is reported, after a read and after a fill'(stage) {
    const [a, b] = await stage.clients(2, { near: ALL_VALUES });
    for (const [way, learn] of Object.entries(ways)) {
      for (const [name, change] of Object.entries(changes)) {
        if (name.includes('others') && stage.world.plain === undefined) continue;
        const key = stage.key(`${way}, ${name}`);
        for (let round = 1; round <= 3; round++) {
          await learn(a, key, stage);
          const heard = a.count('invalidated', key);
          await change(b, key, stage);
          await eventually(
            () => a.count('invalidated', key) > heard,
            `${name} is reported after ${way}, ${round}`,
          );
        }
      }
    }
  },

  async 'a flush is reported'(stage) {
    const { plain } = stage.world;
    if (plain === undefined) return;
    const a = await stage.client({ near: ALL_VALUES });
    const key = stage.key();
    await a.put(key, 'old');
    await a.hit(key);
    await plain('FLUSHALL');
    await eventually(
      () => a.told.some(({ what, key: of }) => what === 'invalidated' && (of === undefined || of === key)),
      'the flush is reported',
    );
  },

  async 'without a near cache nothing is reported'(stage) {
    const [a, b] = await stage.clients(2);
    const key = stage.key();
    await a.put(key, 'old');
    await a.hit(key);
    await b.put(key, 'new');
    assert.equal(await a.hit(key), 'new');
    assert.equal(a.count('invalidated'), 0);
  },

  /** This ensures that a near cache never keeps a stale value, as long as it drops reported keys and checks stamps. */
  async 'every stale answer is followed by an invalidation, even with many concurrent changes'(stage) {
    const [reader, writer] = await stage.clients(2, { near: ALL_VALUES });
    const key = stage.key();
    let written = 0;
    let kept = 0;
    for (let round = 0; round < 40; round++) {
      const answers: Answer[] = [];
      let isWriting = true;
      const write = async (): Promise<void> => {
        for (let i = 0; i < 5 + (round % 3); i++) await writer.put(key, ++written);
        isWriting = false;
      };
      const read = async (): Promise<void> => {
        while (isWriting) answers.push(await reader.read(key, 'look'));
      };
      await Promise.all([write(), read(), read(), read()]);
      // Once this answer has arrived, so have all earlier invalidations.
      answers.push(await reader.read(key, 'look'));
      const told = reader.told.findLast(({ what }) => what === 'invalidated')?.at ?? 0;
      for (const { stamp, value } of answers) {
        if (stamp < told) continue;
        kept++;
        assert.equal(value, written, `kept with stamp ${stamp} after ${told}`);
      }
    }
    assert.ok(kept >= 40 && reader.count('invalidated', key) >= 40);
  },

  async 'a change of a tag is reported for the values that were read'(stage) {
    const [client, other] = [await stage.client({ near: ALL_VALUES }), await stage.client()];
    const [key, tag] = [stage.key(), newTag()];
    await other.put(key, 1, { tags: [tag] });
    assert.equal(await client.hit(key), 1);
    await other.engine.invalidateTag?.(tag, 'delete', DEADLINE_MS);
    await client.hears('invalidated', tag);
  },
};
