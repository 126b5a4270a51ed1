import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type ReadMode, returnAnswer } from '../../engines/drivers/engine.js';
import { array } from '../../engines/routing/cluster/fake-cluster.testkit.js';
import { KEY, type Stage, withCluster } from './cluster-stage.testkit.js';

const READS = 40;

/** Reads the key several times at once, and returns how many of the reads went to the primary and to the replica. */
async function spread({ p, r, read }: Stage, mode?: ReadMode): Promise<[primary: number, replica: number]> {
  const before = [p.asked.length, r.asked.length] as const;
  await Promise.all(Array.from({ length: READS }, () => read(mode)));
  return [p.asked.length - before[0], r.asked.length - before[1]];
}

/** Keeps reading until the condition holds. */
async function readsUntil(stage: Stage, isSo: (atReplica: number) => boolean): Promise<void> {
  for (let round = 0; round < 1_000; round++) if (isSo((await spread(stage))[1])) return;
  assert.fail('the client still asks the same nodes');
}

/** Lets the primary announce its hot keys, and waits until the replica is connected. */
async function heat(stage: Stage, ...others: readonly string[]): Promise<void> {
  for (const node of [stage.p, stage.r]) node.answer = () => array('hit', '"v"', -1, 0);
  stage.p.pushHotKeys(KEY, ...others);
  await readsUntil(stage, (atReplica) => atReplica > 0);
}

test('reads of a hot key are spread over the copies of its shard until it cools down', async () => {
  await withCluster(async (stage) => {
    await heat(stage);
    for (const mode of ['lease', 'look'] as const) {
      const [atPrimary, atReplica] = await spread(stage, mode);
      assert.equal(atPrimary + atReplica, READS);
      assert.ok(Math.abs(atPrimary - atReplica) <= 4, `${mode}: ${atPrimary} and ${atReplica}`);
    }
    assert.deepEqual(await spread(stage, 'early'), [READS, 0], 'only the primary grants leases');
    stage.p.pushHotKeys('other');
    await readsUntil(stage, (atOther) => atOther === 0);
  });
});

test('after some seconds without an answer from the primary, only the primary is asked, because the key may have cooled down', async () => {
  await withCluster(async (stage) => {
    await heat(stage);
    stage.time.advance(4_000);
    assert.deepEqual(await spread(stage), [READS, 0]);
    const [, atReplica] = await spread(stage);
    assert.ok(atReplica > 0);
  });
});

test('a key whose bytes could be confused with those of a hot key is read from the primary', async () => {
  await withCluster(async (stage) => {
    const key = `${KEY}\ufffd`;
    await heat(stage, key);
    const before = stage.r.asked.length;
    await Promise.all(
      Array.from({ length: READS }, () => stage.engine.read(key, 'lease', 200, returnAnswer)),
    );
    assert.equal(stage.r.asked.length, before);
  });
});

test('the primary is asked if the value of a replica may be stale', async () => {
  await withCluster(async (stage) => {
    await heat(stage);
    stage.r.answer = () => array('hit', '"old"', -1, 0, 7);
    const answers = await Promise.all(Array.from({ length: READS }, () => stage.read()));
    assert.deepEqual(new Set(answers.map(({ value }) => value)), new Set(['v']));
  });
});

test('only the primary is asked for values that go into the near cache', async () => {
  await withCluster(
    async (stage) => {
      const { p, r } = stage;
      for (const node of [p, r]) node.answer = () => array('hit', '"v"', -1, 0);
      p.pushHotKeys(KEY);
      for (let round = 0; round < 5; round++) assert.deepEqual(await spread(stage), [READS, 0]);
    },
    { tracks: true },
  );
});
