/**
 * Tests the contract of every change stream (src/engines/changes/change-stream.ts): whichever proof an engine gives, it never covers
 * a value whose change has been acknowledged. Each case runs for a near cache that accepts pushes alone, and for one that does not.
 */

import assert from 'node:assert/strict';
import type { Interest } from '#src/engines/changes/change-stream.js';
import { ALL_VALUES } from '#src/engines/changes/interest.testkit.js';
import type { Answer } from '#src/engines/drivers/answer.js';
import { hostTime, leaseClock } from '#src/engines/time/time-source.js';
import { eventually } from '../harness/eventually.js';
import type { Cases } from './conformance.js';
import type { EngineClient, Stage } from './world.js';

const ROUNDS = 4;

export const changeStreams: Cases = {
  async 'a change during a read is reported before the next proof'(stage) {
    for (const near of interestsOf(stage)) {
      const [client, other] = [await stage.client({ near }), await stage.client()];
      const key = stage.key(String(near.trustsPushes));
      for (let round = 0; round < ROUNDS; round++) {
        await other.put(key, 'old');
        const first = await keep(client, key);
        const [second] = await Promise.all([client.read(key, 'look'), other.put(key, 'new')]);
        const provenAt = await prove(client, key, first);
        for (const answer of [first, second]) {
          if (answer.value === 'old' && client.mayKeep(answer))
            assert.ok(droppedAt(client, key, answer) < provenAt, JSON.stringify(client.told));
        }
      }
    }
  },

  async 'a lost connection ends every proof, and the next connection reports changes again'(stage) {
    const { network } = stage.world;
    if (network === undefined) return;
    for (const near of interestsOf(stage)) {
      const client = await stage.client({ near });
      const key = stage.key(String(near.trustsPushes));
      await client.put(key, 'old');
      const old = await keep(client, key);
      const heard = client.count('untrusted');
      network.hang();
      try {
        const confirmation = old.confirmer?.confirm(key);
        network.cut();
        await client.hears('untrusted', undefined, heard + 1);
        assert.equal((await confirmation)?.confirmer, undefined);
        assert.equal(old.confirmer?.confirm(key), undefined);
      } finally {
        network.resume();
      }
      const again = await keep(client, key);
      await (await stage.client()).remove(key);
      const provenAt = await prove(client, key, again);
      assert.ok(droppedAt(client, key, again) < provenAt);
    }
  },

  async 'a process that is cut off loses its proof, and gets the next one only after the changes that it has missed'(
    stage,
  ) {
    const { network, plain } = stage.world;
    if (network === undefined || plain === undefined) return;
    for (const near of interestsOf(stage)) {
      const client = await stage.client({ near });
      const key = stage.key(String(near.trustsPushes));
      await client.put(key, 'old');
      const old = await keep(client, key);
      await prove(client, key, old);
      const heard = client.count('untrusted');
      let proof: Promise<number>;
      network.hang();
      try {
        await plain('DEL', key);
        const nowMs = leaseClock(hostTime)();
        for (const { leasedUntilMs = nowMs } of client.proofs)
          assert.ok(leasedUntilMs <= nowMs, 'the delete has waited for the read lease');
        if (old.confirmer === undefined) await client.hears('untrusted', undefined, heard + 1);
        proof = prove(client, key, old);
      } finally {
        network.resume();
      }
      const provenAt = await proof;
      assert.ok(droppedAt(client, key, old) < provenAt);
    }
  },
};

function interestsOf({ traits }: Stage): readonly Interest[] {
  return traits.confirmsHits ? [ALL_VALUES, { ...ALL_VALUES, trustsPushes: false }] : [ALL_VALUES];
}

/** Reads a key until its value may be kept. A stream may first have to connect, or to probe its server. */
async function keep(client: EngineClient, key: string): Promise<Answer> {
  let answer: Answer | undefined;
  await eventually(async () => {
    answer = await client.read(key, 'look').catch(() => undefined);
    return answer !== undefined && client.mayKeep(answer) && droppedAt(client, key, answer) === Infinity;
  }, 'the value may be kept');
  return answer as Answer;
}

/** Waits for a proof that the answer's node has reported all changes until now, and returns its place among the notifications. */
async function prove(client: EngineClient, key: string, { node, confirmer }: Answer): Promise<number> {
  if (confirmer !== undefined) {
    assert.equal((await confirmer.confirm(key))?.confirmer, confirmer);
    return client.stamp();
  }
  const [nowMs, at] = [hostTime.now(), client.stamp()];
  const find = () => client.proofs.find((proof) => proof.node === node && proof.sinceMs >= nowMs);
  await eventually(() => find() !== undefined, 'the node is trusted up to now');
  // The proof of an in-memory cache is given in advance.
  return Math.max(at, find()?.at ?? at);
}

/** Returns the place of the first notification that makes a near cache drop the answer, or Infinity if there is none. */
function droppedAt({ told }: EngineClient, key: string, { stamp }: Answer): number {
  const drop = told.find(
    ({ what, key: of = key, at }) =>
      at > stamp && of === key && (what === 'invalidated' || what === 'untracked' || what === 'untrusted'),
  );
  return drop?.at ?? Infinity;
}
