import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { describe, it } from 'vitest';
import { lifeOf, OK, p, r, twoShards, withMember } from '../cluster/cluster-member.testkit.js';
import { nodeTls, selfSigned } from '../connection/certificates.testkit.js';
import { withNode } from '../test-client.testkit.js';
import { clusterMetrics } from './cluster-metrics.js';
import { labelled } from './exposition.js';
import { memberMetrics } from './member-metrics.js';
import { nodeMetrics, statisticsMetrics } from './node-metrics.js';
import { metricsOf, pageOf } from './pages.testkit.js';
import { prefixMetrics } from './prefix-metrics.js';

function assertHas(metrics: Record<string, number>, expected: Record<string, number | undefined>): void {
  assert.deepEqual(Object.fromEntries(Object.keys(expected).map((name) => [name, metrics[name]])), expected);
}

describe('/metrics', { concurrent: true }, () => {
  it('counts what clients do, also across CONFIG RESETSTAT, and shows none of their data', () =>
    withNode({ httpPort: 0, password: 'private' }, async (node) => {
      const client = await node.connect();
      await client.exchange(
        'AUTH private private',
        '-WRONGPASS invalid username-password pair or user is disabled.\r\n',
      );
      await client.exchange('AUTH private', OK);
      await client.exchange('SET private private', OK);
      for (let round = 0; round < 2; round++) {
        await client.exchange('GET private', '$7\r\nprivate\r\n');
        await client.exchange('CONFIG RESETSTAT', OK);
      }
      await client.exchange('GET other', '$-1\r\n');
      await client.exchange('private', "-ERR unknown command 'private', with args beginning with: \r\n");
      const metrics = await metricsOf(node);
      assertHas(metrics, {
        nuthatch_node_hits_total: 2,
        nuthatch_node_misses_total: 1,
        'nuthatch_node_access_denials_total{reason="auth"}': 1,
        nuthatch_node_keys: 1,
        nuthatch_node_clients: 1,
        nuthatch_node_ready: 1,
        'nuthatch_node_role{role="standalone"}': 1,
        'nuthatch_node_commands_total{command="get"}': 3,
        'nuthatch_node_commands_total{command="set"}': 1,
        'nuthatch_node_error_replies_total{code="ERR"}': 1,
        nuthatch_node_command_duration_seconds_count: 8,
        'nuthatch_node_command_duration_seconds_bucket{le="+Inf"}': 8,
        nuthatch_node_promotions_total: undefined,
        nuthatch_node_certificate_expiry_timestamp_seconds: undefined,
      });
      assert.doesNotMatch(await pageOf(node, '/metrics'), /private/i);
    }));

  it('sorts the durations of all commands into cumulative buckets', () =>
    withNode({ httpPort: 0 }, async (node) => {
      const [first, second] = node.inside.commands.list;
      for (const [command, us] of [
        [first, 4],
        [second, 4.5],
        [first, 900],
        [first, 2e6],
      ] as const) {
        command.calls++;
        command.took(us);
      }
      const metrics = await metricsOf(node);
      const bounds = ['0.0000025', '0.000005', '0.00025', '0.001', '0.25', '+Inf'];
      assert.deepEqual(
        bounds.map((le) => metrics[`nuthatch_node_command_duration_seconds_bucket{le="${le}"}`]),
        [0, 2, 2, 3, 3, 4],
      );
      assert.equal(metrics.nuthatch_node_command_duration_seconds_sum, 2.0009085);
    }));

  it('shows when the current certificate expires', () =>
    withNode({ httpPort: 0, tls: nodeTls }, async (node) => {
      for (const tls of [nodeTls, selfSigned]) {
        node.running.renewTls(tls);
        const seconds = Date.parse(new X509Certificate(tls.cert).validTo) / 1000;
        assertHas(await metricsOf(node), { nuthatch_node_certificate_expiry_timestamp_seconds: seconds });
      }
    }));

  it('follows a failover', () =>
    withMember({ httpPort: 0, self: r }, async (node) => {
      node.member.deadNodes = new Set([p.node]);
      node.member.listener.changed();
      assertHas(await metricsOf(node), {
        'nuthatch_node_role{role="replica"}': 1,
        nuthatch_node_shard: 1,
        nuthatch_node_slots: 8192,
        nuthatch_node_writable: undefined,
        nuthatch_node_promotions_total: 0,
        nuthatch_cluster_unreachable_nodes: 1,
        nuthatch_cluster_reachable_voters: 0,
        nuthatch_cluster_shards_without_primary: 1,
        nuthatch_cluster_missing_replicas: 1,
      });
      node.member.followers = [{ node: p.node, offset: -1, lagMs: 9000, isInSync: false }];
      const replicas = [{ ...lifeOf(p), isInSync: false }];
      node.member.become('primary', 2, twoShards({ epoch: 2, primary: lifeOf(r), replicas }, 2));
      assertHas(await metricsOf(node), {
        'nuthatch_node_role{role="primary"}': 1,
        nuthatch_node_writable: 1,
        nuthatch_node_in_sync_replicas: 0,
        nuthatch_node_replication_lag_seconds: 0,
        nuthatch_node_promotions_total: 1,
        nuthatch_cluster_topology_version: 2,
        nuthatch_cluster_shards_without_primary: 0,
        nuthatch_cluster_missing_replicas: 2,
      });
    }));

  it('escapes the values of labels', () => {
    assert.deepEqual(labelled('a', [['"\\\n', 1]]), [['{a="\\"\\\\\\n"}', 1]]);
  });

  it('has exactly the metrics that docs/reference/metrics.md lists', () => {
    const page = readFileSync(new URL('../../../docs/reference/metrics.md', import.meta.url), 'utf8');
    assert.deepEqual(
      page.match(/^\| `(nuthatch(?!_cache)|process|nodejs)_.*/gm),
      [...nodeMetrics, ...statisticsMetrics, ...prefixMetrics, ...clusterMetrics, ...memberMetrics].map(
        ({ name, help }) => `| \`${name}\` | ${help} |`,
      ),
    );
  });
});
