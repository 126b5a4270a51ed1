/** The message bus on Valkey, and through the failovers of Redis and Valkey. */
import { describe, test } from 'vitest';
import { SentinelServers } from '../conformance/sentinel-world.js';
import { missing, missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { assertFollows, assertSendsLastText, joinThree } from './members.js';
import { assertFollowsRedisCluster, onStandalone } from './scenarios.js';

const DOWN_AFTER_MS = 1_000;
const missingValkey = missing('valkey-server');

const failovers: Readonly<Record<string, (servers: SentinelServers) => Promise<unknown>>> = {
  'is killed': async ({ primary }) => primary.server.signal('SIGKILL'),
  'is replaced on purpose': (servers) => servers.failOver(),
};

describe('the bus', { concurrent: true }, () => {
  for (const [title, scenario] of Object.entries(onStandalone))
    test(`${title}, on valkey-server`, skipFor(missingValkey), (t) => scenario(t, 'valkey-server'));

  for (const program of ['redis-server', 'valkey-server']) {
    const skip = skipFor(program === 'redis-server' ? missingRedis() : missingValkey);
    test(`follows its slot and both kinds of failover in a cluster of ${program}`, skip, (t) =>
      assertFollowsRedisCluster(t, program),
    );

    for (const [what, failOver] of Object.entries(failovers))
      test(`follows the Sentinels when a primary ${program} ${what}`, skip, async (t) => {
        const servers = await SentinelServers.start(program, DOWN_AFTER_MS);
        t.onTestFinished(() => servers.stop());
        const members = joinThree(t, { url: servers.url });
        await assertFollows(members, () => failOver(servers));
        await assertSendsLastText(members);
      });
  }
});
