/** An engine need not track the keys that the near cache does not want, provided that their answers cannot be kept. */

import assert from 'node:assert/strict';
import { ALL_VALUES } from '#src/engines/changes/interest.testkit.js';
import type { Cases } from './conformance.js';

export const hotKeys: Cases = {
  async 'changes are reported for keys in the near cache, and for any other key whose answer may be kept'(
    stage,
  ) {
    const other = await stage.client();
    const hot = new Set<string>();
    const isHot = (key: string): boolean => hot.has(key);
    const client = await stage.client({ near: { ...ALL_VALUES, wants: isHot, insistsOn: isHot } });
    const keys = Array.from({ length: 20 }, (_, i) => stage.key(String(i)));
    for (const [i, key] of keys.entries()) {
      await other.put(key, i);
      if (i % 3 === 0) hot.add(key);
    }
    const answers = await Promise.all(keys.map((key) => client.read(key, 'look')));
    hot.clear();
    for (const key of keys) await other.remove(key);
    for (const [i, answer] of answers.entries()) {
      assert.deepEqual([answer.status, answer.value], ['hit', i]);
      if (i % 3 === 0) assert.ok(client.mayKeep(answer), keys[i]);
      if (client.mayKeep(answer)) await client.hears('invalidated', keys[i]);
    }
  },
};
