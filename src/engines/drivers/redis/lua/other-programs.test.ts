import assert from 'node:assert/strict';
import { beforeEach, test } from 'vitest';
import { onEachServer } from '../redis-server.testkit.js';
import { ScriptsWithClock, START_MS } from './scripts-with-clock.testkit.js';

/** The steps that occur between the grant of a load lease and the fill. */
const steps = ['', 'renew', 'wait', 'read by others'] as const;

/** The ways to obtain a load lease, each with a different previous content of the key. */
const grants: Record<string, (at: ScriptsWithClock) => Promise<unknown>> = {
  'of a miss': (at) => at.read('k', 'lease', 'mine'),
  'of a stale value': async (at) => {
    await at.run('put', 'k', 'old', 60_000, 1, 3, 0);
    await at.pass(10);
    await at.read('k', 'lease', 'mine');
  },
  'of a fresh value': async (at) => {
    await at.run('put', 'k', 'old', 60_000, 9_000, 3, 0);
    await at.read('k', 'early', 'mine');
  },
  'of a value from another program': async (at) => {
    await at.call('SET', 'k', 'old');
    await at.read('k', 'early', 'mine');
  },
  'of a writer': (at) => at.run('beginWrite', 'k', 'mine', 5_000, 64),
};

/**
 * The commands that another program sends, and what GET returns afterwards. If `leaves` is undefined, the commands do
 * not change the value, so the fill must be accepted.
 */
const doings: Record<string, { commands: (string | number)[][]; leaves?: string | null }> = {
  DEL: { commands: [['DEL', 'k']], leaves: null },
  UNLINK: { commands: [['UNLINK', 'k']], leaves: null },
  GETDEL: { commands: [['GETDEL', 'k']], leaves: null },
  FLUSHALL: { commands: [['FLUSHALL']], leaves: null },
  'FLUSHDB ASYNC': { commands: [['FLUSHDB', 'ASYNC']], leaves: null },
  SET: { commands: [['SET', 'k', 'theirs']], leaves: 'theirs' },
  'SET with a lifetime': { commands: [['SET', 'k', 'theirs', 'PXAT', START_MS + 60_000]], leaves: 'theirs' },
  'SET KEEPTTL': { commands: [['SET', 'k', 'theirs', 'KEEPTTL']], leaves: 'theirs' },
  GETSET: { commands: [['GETSET', 'k', 'theirs']], leaves: 'theirs' },
  MSET: { commands: [['MSET', 'k', 'theirs', 'other', '1']], leaves: 'theirs' },
  'DEL and SET': {
    commands: [
      ['DEL', 'k'],
      ['SET', 'k', 'theirs'],
    ],
    leaves: 'theirs',
  },
  'EXPIRE in the past': { commands: [['PEXPIRE', 'k', -1]], leaves: null },
  'RENAME away': { commands: [['RENAME', 'k', 'moved']], leaves: null },
  'RENAME onto it': {
    commands: [
      ['SET', 'other', 'theirs'],
      ['RENAME', 'other', 'k'],
    ],
    leaves: 'theirs',
  },
  'COPY onto it': {
    commands: [
      ['SET', 'other', 'theirs'],
      ['COPY', 'other', 'k', 'REPLACE'],
    ],
    leaves: 'theirs',
  },
  'EXPIRE later': { commands: [['PEXPIREAT', 'k', START_MS + 50_000]] },
  PERSIST: { commands: [['PERSIST', 'k']] },
  TOUCH: { commands: [['TOUCH', 'k']] },
  GET: { commands: [['GET', 'k']] },
};

onEachServer('commands from other programs', (connect) => {
  let at: ScriptsWithClock;
  beforeEach(async () => {
    at = new ScriptsWithClock(await connect());
  });

  /** Runs all steps, and lets the other program act just before the step with the index `place`. */
  async function play(grant: string, doing: string, place: number): Promise<void> {
    await at.call('FLUSHALL');
    await grants[grant]?.(at);
    for (const [i, step] of steps.entries()) {
      if (i === place) for (const command of doings[doing]?.commands ?? []) await at.call(...command);
      if (step === 'renew') await at.run('renew', 'k', 'mine', 5_000);
      if (step === 'wait') await at.pass(100);
      if (step === 'read by others') await at.read('k', 'look', '');
    }
  }

  for (const grant of Object.keys(grants)) {
    test(`the fill ${grant} is refused only if another program has changed the value`, async () => {
      for (const [doing, { leaves }] of Object.entries(doings)) {
        for (const place of steps.keys()) {
          const what = `${doing} before step ${place}`;
          await play(grant, doing, place);
          const filled = await at.fill('k', 'mine', 'new', 60_000, 0, 1);
          assert.equal(filled, leaves === undefined ? 1 : 0, what);
          if (leaves === undefined) {
            assert.deepEqual(await at.read('k'), ['hit', 'new', 60_000, 1], what);
          } else {
            assert.equal(await at.call('GET', 'k'), leaves, what);
            assert.equal(await at.run('fail', 'k', 'mine', 'error', 1_000), 0, what);
            assert.equal(await at.run('renew', 'k', 'mine', 5_000), 0, what);
            assert.equal(await at.call('GET', 'k'), leaves, what);
          }
        }
      }
    });
  }

  test('readers of a renamed key wait no longer than its load lease lasts', async () => {
    await play('of a miss', 'RENAME away', 0);
    assert.deepEqual(await at.read('moved'), ['wait', 4_900]);
    await at.pass(4_901, 'moved');
    assert.deepEqual(await at.read('moved', 'lease', 'mine.2'), ['load', 'mine.2', 5_000]);
  });
});
