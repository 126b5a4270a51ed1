/** The message bus on real servers. message-bus.full.test.ts adds Valkey, Redis Cluster and Sentinel. */
import { describe, test } from 'vitest';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { urlOf } from '../model/engines.js';
import { startChangingCluster } from './changing-cluster.js';
import { assertCarries, assertFollows, assertSendsLastText, joinThree } from './members.js';
import { assertLetsProcessExit, CHANNEL, onStandalone, PREFIXES, startOne } from './scenarios.js';

describe('the bus', { concurrent: true }, () => {
  for (const program of ['nuthatch', 'redis-server'])
    for (const [title, scenario] of Object.entries(onStandalone))
      test(`${title}, on ${program}`, skipFor(program !== 'nuthatch' && missingRedis()), (t) =>
        scenario(t, program),
      );

  test('uses one server of a ring, in whatever order they are listed', skipFor(missingRedis()), async (t) => {
    const servers = await Promise.all([0, 1].map(() => startOne(t, 'redis-server')));
    const nodes = servers.map(({ port }) => urlOf(port));
    await assertCarries(joinThree(t, (at) => ({ nodes: at === 0 ? nodes : nodes.toReversed() })));
  });

  test('never keeps a process alive', assertLetsProcessExit);
});

test('the bus follows a handover, a resize and a failover of a Nuthatch cluster', async (t) => {
  const cluster = await startChangingCluster(t);
  const { urls } = cluster;
  for (const prefix of PREFIXES) await assertCarries(joinThree(t, (at) => ({ url: urls[at], prefix })));
  const members = joinThree(t, (at) => ({ url: urls[at] }));
  await assertFollows(members, () => cluster.handOver(CHANNEL));
  await assertFollows(members, () => cluster.removeShardOf(CHANNEL));
  await assertFollows(members, () => cluster.killPrimaryOf(CHANNEL));
  await assertSendsLastText(members);
});
