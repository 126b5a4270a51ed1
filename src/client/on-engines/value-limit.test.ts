import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { CommandSender } from '../../engines/drivers/command-sender.js';
import { ValueLimit } from '../../engines/drivers/value-limit.js';
import { ClientError } from '../../engines/errors/errors.js';
import { CacheWorld } from '../cache-world.testkit.js';

const LARGE = 'x'.repeat(2 * 2 ** 20);

test('the limit is lowered for a minute, but only if the connection breaks for two large values in a row', async () => {
  const world = new CacheWorld();
  const server = { call: async () => ['proto-max-bulk-len', '536870912'] } as unknown as CommandSender;
  const limit = new ValueLimit(server, world.time);
  const lost = () => Promise.reject(new ClientError('CONNECTION_LOST', 'the connection broke'));
  const stored = async () => 'stored';
  const send = async (outcome: () => Promise<string>) => {
    await world.pass(1);
    return limit.send('k', LARGE, 100, outcome).catch(({ code }) => code);
  };
  await Promise.allSettled(['a', 'b'].map((key) => limit.send(key, LARGE, 100, lost)));
  assert.equal(await send(stored), 'stored');
  await send(lost);
  assert.equal(await send(stored), 'stored');
  await send(lost);
  await send(lost);
  assert.equal(await send(stored), 'TOO_LARGE');
  await world.pass(60_000);
  assert.equal(await send(stored), 'stored');
});
