import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ManualTime } from '../connection/fake-server.testkit.js';
import { type BarrierSite, Barriers } from './barriers.js';

function barriersAt(...quietSites: boolean[]) {
  const time = new ManualTime();
  const barriers = new Barriers('', time);
  const commands: string[] = [];
  const sites = quietSites.map(
    (isQuiet): BarrierSite => ({
      keepsOrder: true,
      raise: async () => {
        commands.push('raise');
        return { isIntact: true, hasLoaders: !isQuiet, isQuiet };
      },
      lower: () => void commands.push('lower'),
    }),
  );
  const invalidate = (reply: Promise<unknown> = Promise.resolve()): Promise<void> =>
    barriers.run('', async (cover) => {
      cover('key');
      for (const site of sites) barriers.raiseFor('key', site);
      await reply;
    });
  return { time, barriers, commands, invalidate };
}

test('without loaders, consecutive calls share a barrier, which is lowered soon', async () => {
  const { time, commands, invalidate } = barriersAt(true);
  for (let call = 0; call < 5; call++) {
    await invalidate();
    time.advance(2);
  }
  assert.deepEqual(commands, ['raise']);
  time.advance(25);
  assert.deepEqual(commands, ['raise', 'lower']);
});

test('a shared barrier stays up until its last call has finished', async () => {
  const { time, commands, invalidate } = barriersAt(true);
  await invalidate();
  let reply = (): void => {};
  const slow = invalidate(
    new Promise<void>((resolve) => {
      reply = resolve;
    }),
  );
  time.advance(40);
  assert.deepEqual(commands, ['raise']);
  reply();
  await slow;
  assert.deepEqual(commands, ['raise', 'lower']);
});

test('settled lowers an unused barrier at once, and only once', async () => {
  const { time, barriers, commands, invalidate } = barriersAt(true);
  await invalidate();
  await barriers.settled();
  assert.deepEqual(commands, ['raise', 'lower']);
  await invalidate();
  time.advance(100);
  assert.deepEqual(commands, ['raise', 'lower', 'raise', 'lower']);
});

test('if any server has loaders, the barrier is lowered as soon as the call has finished', async () => {
  const { commands, invalidate } = barriersAt(false, true);
  await invalidate();
  assert.deepEqual(commands, ['raise', 'raise', 'lower', 'lower']);
});

test('after a hand-over, the invalidation runs once more, although the former primary keeps reporting a lost barrier', async () => {
  const { time, barriers } = barriersAt();
  const commands: string[] = [];
  const siteOf = (name: string, isPrimary: boolean): BarrierSite => ({
    keepsOrder: true,
    raise: async (_barrier, isRenewal) => {
      commands.push(`${isRenewal ? 'renew' : 'raise'} ${name}`);
      return { isIntact: isPrimary || !isRenewal, hasLoaders: true };
    },
    lower: () => void commands.push(`lower ${name}`),
  });
  const [former, current] = [siteOf('former', false), siteOf('current', true)];
  await barriers.run('', async (cover, isRepeated) => {
    cover('key');
    barriers.raiseFor('key', isRepeated ? current : former);
    time.advance(100);
  });
  assert.deepEqual(commands, [
    'raise former',
    'renew former',
    'raise current',
    'renew current',
    'lower former',
    'lower current',
  ]);
});

test('a process that is too busy to renew its barrier in time raises a longer one, and runs only once more', async () => {
  const { time, barriers } = barriersAt();
  let untilMs = 0;
  const site: BarrierSite = {
    keepsOrder: true,
    raise: async ({ durationMs }, isRenewal) => {
      const isIntact = !isRenewal || time.now() < untilMs;
      untilMs = time.now() + durationMs;
      return { isIntact, hasLoaders: true };
    },
    lower: () => undefined,
  };
  let rounds = 0;
  await barriers.run('', async (cover) => {
    rounds++;
    cover('key');
    barriers.raiseFor('key', site);
    time.holdUp(4_000);
  });
  assert.equal(rounds, 2);
});
