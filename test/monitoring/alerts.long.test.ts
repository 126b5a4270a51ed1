/** Whatever the doctor can find, a metric shows and an alert reports, and documented procedures cause no alert. */

import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'vitest';
import { parse } from 'yaml';
import type { BusStatus, ClusterStatus, CopyStatus } from '#layers/server';
import {
  applyChange,
  isRefusal,
  nextMove,
  type Topology,
  type TopologyChange,
  type TopologyNode,
} from '#layers/topology';
import { type FindingKind, findingAlerts } from '#src/admin/doctor/finding.js';
import { nodesNamed, topologyOf, wellStatus } from '#src/admin/view/fake-cluster.testkit.js';
import { clientOnly, intermediate, leaf, renewedIntermediate } from '#src/server/connection/chain.testkit.js';
import { checkoutPath, example } from '../deployment/loopback-network.js';
import { NOW_MS, nodes, observe, type State, topology } from '../deployment/modelled-cluster.js';
import { eventually } from '../harness/eventually.js';
import { fetchPage } from '../harness/http-pages.js';
import { runProgram } from '../harness/run-program.js';
import { missing, start } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun } from '../harness/test-size.js';

const skip = missing('prometheus') || missing('promtool', 'prometheus');
const rulesText = example('monitoring/alerts.yml');
const rules: { alert: string; for?: string; labels: { severity: string } }[] =
  parse(rulesText).groups[0].rules;
const manual = readFileSync(checkoutPath('docs/server/monitoring.md'), 'utf8');

const DAY_MS = 86_400_000;
const leafEndMs = Date.parse(new X509Certificate(leaf).validTo);
const cert = leaf + renewedIntermediate;
const full = { diskProblem: 'ENOSPC' };
const onAll = <T>(value: T): Record<number, T> => Object.fromEntries(nodes.map((_, i) => [i + 1, value]));
const copyOfFirst = wellStatus(nodes[0], topology).copy as CopyStatus;

function bus(changes: Partial<BusStatus>): Partial<ClusterStatus> {
  const counts = { connections: 10, plainConnections: 0, secondarySecretConnections: 0 };
  return { bus: { tls: 'off', hasSecondarySecret: false, hasSwappedSecrets: false, ...counts, ...changes } };
}

function trusting(own: string, ...others: string[]): Partial<ClusterStatus> {
  const certificate = { expiresAtMs: leafEndMs, ownRoots: [own], trustedRoots: [own, ...others] };
  return bus({ tls: 'require', certificate });
}

function withFirstShard(changes: Partial<Topology['shards'][number]>): Topology {
  return { ...topology, shards: topology.shards.with(0, { ...topology.shards[0], ...changes }) };
}

function withNodes(change: (node: TopologyNode, i: number) => Partial<TopologyNode>): Topology {
  return { ...topology, nodes: topology.nodes.map((node, i) => ({ ...node, ...change(node, i) })) };
}

function withVoters(count: number, previous = count): Topology {
  const { voters } = topology;
  return { ...topology, voters: voters.slice(0, count), previousVoters: voters.slice(0, previous) };
}

function delayedFrom(port: number): State {
  return { has: { 1: { delaying: { address: `10.0.1.1:${port}`, totalMs: 1500 } } } };
}

function changed(before: Topology, change: TopologyChange): Topology {
  const next = applyChange(before, change);
  return isRefusal(next) ? assert.fail(next.refused) : { ...next, version: before.version + 1 };
}

const draining = changed(topology, {
  kind: 'drain-shards',
  version: 1,
  shards: [3],
  copiesKeys: true,
  reason: '',
});
const outOfSync = withFirstShard({ replicas: [{ ...topology.shards[0].replicas[0], isInSync: false }] });

/** A state in which the doctor finds each kind, followed by the other alerts that are right to fire in that state. */
const scenes: Partial<Record<FindingKind, readonly [State, ...string[]]>> = {
  'not-created': [{ topology: null }, 'NodeNotReady'],
  'no-majority-since-start': [{ topology: null, says: { 1: { clusterId: 'c-1' } } }, 'NodeNotReady'],
  'no-majority': [{ away: [3, 4, 5] }, 'NodeDown', 'ReplicaMissing', 'ShardWithoutPrimary'],
  'no-leader': [{ says: { 1: { role: 'follower' } } }],
  'no-primary': [{ topology: withFirstShard({ primary: undefined }) }],
  'primary-failed': [{ away: [2] }, 'NodeDown'],
  'no-write-lease': [{ says: { 1: { copy: { ...copyOfFirst, leaseLeftMs: 0 } } } }, 'NodeNotReady'],
  'replica-missing': [{ topology: outOfSync }, 'NodeNotReady'],
  'replica-lagging': [
    { says: { 1: { copy: { ...copyOfFirst, followers: [{ ...copyOfFirst.followers[0], lagMs: 1100 }] } } } },
  ],
  'replica-smaller': [{ has: { 4: { memoryBytes: 2 * 2 ** 20 } } }],
  'resize-in-progress': [{ topology: draining }],
  'resize-held-up': [{ topology: draining, away: [3] }, 'NodeDown', 'ShardWithoutPrimary'],
  'node-down': [{ away: [6] }, 'ReplicaMissing'],
  'node-cut-off': [{ cutOff: [6] }, 'ReplicaMissing'],
  'node-not-joined': [{ nodes: nodesNamed(7), says: { 7: { clusterId: undefined as never } } }],
  'node-of-other-cluster': [{ nodes: nodesNamed(7), says: { 7: { clusterId: 'c-2' } } }, 'NodeNotReady'],
  'disk-not-writable': [{ says: { 1: full, 4: full } }],
  'disks-prevent-failover': [
    { says: { 1: full, 2: full }, away: [5] },
    'DiskNotWritable',
    'NodeDown',
    'ReplicaMissing',
  ],
  'log-not-written': [{ has: { 1: { host: { droppedLogLines: 1, lastLogDropMs: NOW_MS } } } }],
  'reload-refused': [{ has: { 1: { host: { isReloadRefused: true } } } }],
  restarted: [{ has: { 1: { host: { restarts: 1 }, start: 1 } } }],
  'scripts-stopped': [{ has: { 1: { stoppedScripts: 1 } } }],
  'sets-evicted': [{ has: { 1: { evictedSets: 1 } } }],
  'out-of-memory': [{ has: { 1: { outOfMemoryWrites: 1 } } }],
  'collection-full': [{ has: { 1: { fullCollectionWrites: 1 } } }],
  'prefix-flooding': [{ has: { 1: { isFlooded: true } } }],
  'deletes-delayed': [delayedFrom(50_000)],
  'unsupported-commands': [{ has: { 1: { unsupported: 'lpush' } } }],
  'certificate-expired': [{ has: { 1: { cert } }, nowMs: leafEndMs + DAY_MS }],
  'certificate-expiring': [{ has: { 1: { cert } }, nowMs: leafEndMs - 13 * DAY_MS }],
  'certificate-cut-short': [{ has: { 1: { cert: leaf + intermediate } } }],
  'certificate-unusable': [{ has: { 1: { cert: clientOnly } } }],
  'certificate-lacks-address': [{ has: { 1: { cert, announceHost: 'localhost' } } }],
  'certificate-untrusted': [{ says: { ...onAll(trusting('old')), 1: trusting('new', 'old') } }],
  'users-differ': [{ has: { 1: { password: 'another' } } }],
  'secret-rotation': [{ says: onAll(bus({ hasSecondarySecret: true })) }],
  'tls-rotation': [{ says: onAll(bus({ tls: 'dial' })) }],
  'clocks-differ': [{ skewMs: { 2: 1500 } }],
  'eviction-differs': [{ has: { 1: { eviction: 'volatile-lru' } } }],
  'versions-differ': [{ says: { 1: { nuthatch: '0.0.1' } } }],
  'voters-changing': [{ topology: withVoters(5, 3) }],
  'topology-not-committed': [{ says: { 1: { acceptedVersion: 2 } } }],
  'topology-behind': [{ topology: { ...topology, version: 2 }, says: { 6: { version: 1 } } }],
  'no-replicas': [{ topology: topologyOf({ shards: 3, replicas: 0, nodes }) }],
  'even-voters': [{ topology: withVoters(4) }],
  'single-voter': [{ topology: withVoters(1) }],
  'single-host': [{ topology: withNodes((_, i) => ({ host: '10.0.0.1', port: 7000 + i })) }],
  'voters-together': [{ topology: withNodes((_, i) => ({ zone: i < 3 ? 'a' : 'b' })) }],
  'copies-together': [{ topology: withNodes((_, i) => (i === 3 ? { host: '10.0.0.1', port: 7000 } : {})) }],
};

type Timeline = readonly (readonly [minutes: number, State])[];

/** Returns a test for promtool, which checks that exactly these alerts fire during the timeline. */
function ruleTest(name: string, timeline: Timeline, alerts: readonly string[], endsQuiet = false): object {
  const phases = timeline.map(([minutes, state]) => ({ minutes, samples: observe(state).samples }));
  const isUsed = (series: string): boolean => rulesText.includes(series.split('{')[0]);
  const names = [...new Set(phases.flatMap(({ samples }) => [...samples.keys()]))].filter(isUsed);
  const valuesOf = (series: string): string => {
    const step = series.startsWith('nuthatch_node_time_seconds') ? 60 : 0;
    let minute = 0;
    return phases
      .map(({ minutes, samples }) => {
        const value = samples.get(series);
        minute += minutes;
        if (value === undefined) return `stale ${'_ '.repeat(minutes - 1)}`;
        return `${value + step * (minute - minutes)}+${step}x${minutes - 1}`;
      })
      .join(' ');
  };
  const eval_time = `${phases.reduce((sum, { minutes }) => sum + minutes, 0) - 1}m`;
  const fired = {
    // promtool prints the expression of a test that fails, but not its name.
    expr: `group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[1d])) # ${name}`,
    eval_time,
    exp_samples: alerts.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })),
  };
  return {
    name,
    interval: '1m',
    // The busy time is that of this process.
    input_series: names
      .filter((one) => !one.includes('busy'))
      .map((series) => ({ series, values: valuesOf(series) })),
    promql_expr_test: endsQuiet ? [fired, { expr: 'ALERTS', eval_time, exp_samples: [] }] : [fired],
  };
}

function directoryOf(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-alerts-'));
  t.onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

async function runRuleTests(
  t: TestContext,
  evaluation_interval: string,
  tests: object[],
  rules = 'alerts.yml',
): Promise<void> {
  const file = join(directoryOf(t), 'test.yml');
  const rule_files = [checkoutPath(`examples/monitoring/${rules}`)];
  writeFileSync(file, JSON.stringify({ rule_files, evaluation_interval, tests }));
  await runProgram('promtool', ['test', 'rules', file]);
}

if (isFullRun)
  test(
    'each kind of finding makes its alert fire, and no alert that would mislead',
    skipFor(skip),
    async (t) => {
      const tests = Object.entries(findingAlerts).flatMap(([kind, alert]) => {
        if (typeof alert !== 'string') return [];
        const [state, ...others] =
          scenes[kind as FindingKind] ?? assert.fail(`${kind} needs a scene in this file`);
        const rule = rules.find((one) => one.alert === alert) ?? assert.fail(`alerts.yml lacks ${alert}`);
        assert.ok(observe(state).kinds.includes(kind as FindingKind), `the doctor finds ${kind}`);
        const hours = Number(/(\d+)h/.exec(rule.for ?? '')?.[1] ?? 0);
        const minutes = alert === 'NuthatchSlotMoveStalled' ? 45 : 60 * hours + 20;
        return ruleTest(
          kind,
          [
            [4, {}],
            [minutes, state],
          ],
          [alert, ...others.map((name) => `Nuthatch${name}`)],
        );
      });
      await runRuleTests(t, '5m', tests);
    },
  );

if (isFullRun)
  test('a healthy cluster, a rollout, rotations and a resize cause no alert', skipFor(skip), async (t) => {
    const healthy = { has: onAll({ cert }), says: onAll(trusting('old')) };
    assert.deepEqual(observe(healthy).kinds, []);
    const restartedUpTo = (count: number, start: number): State => ({
      has: Object.fromEntries(
        nodes.map((_, i) => [i + 1, { start: i < count ? start : start - 1, promotions: 1 }]),
      ),
    });
    const rollout = (start: number): Timeline =>
      [2, 4, 6].flatMap(
        (count): Timeline => [
          [1, { ...restartedUpTo(count - 2, start), away: [count - 1, count] }],
          [1, restartedUpTo(count, start)],
        ],
      );
    const pass = (before: Partial<ClusterStatus>, after: Partial<ClusterStatus>): Timeline => [
      [10, { says: { ...onAll(before), 1: after } }],
      [10, { says: onAll(after) }],
    ];
    const secondary = bus({ hasSecondarySecret: true });
    const { source, target, ranges } = nextMove(draining) ?? assert.fail();
    const { epoch, primary } = draining.shards[source - 1];
    const moved = changed(draining, {
      kind: 'move-slots',
      shard: source,
      epoch,
      from: primary!,
      target,
      targetEpoch: draining.shards[target - 1].epoch,
      ranges,
      reason: '',
    });
    const timelines: Record<string, Timeline> = {
      healthy: [[70, healthy]],
      'three rollouts in a row': [
        [2, {}],
        ...rollout(1),
        ...rollout(2),
        ...rollout(3),
        [2, restartedUpTo(6, 3)],
      ],
      'a process that stalls once': [
        [6, delayedFrom(50_000)],
        [10, {}],
      ],
      'a new password': [
        [20, { has: { 1: { password: 'new' } } }],
        [2, { has: onAll({ password: 'new' }) }],
      ],
      'a new secret': [
        ...pass(bus({}), secondary),
        [30, { says: onAll(secondary) }],
        ...pass(secondary, bus({})),
      ],
      'a new authority': [
        ...pass(trusting('old'), trusting('old', 'new')),
        ...pass(trusting('old', 'new'), trusting('new', 'old')),
        ...pass(trusting('new', 'old'), trusting('new')),
      ],
      'a slow resize': [
        [2, {}],
        [25, { topology: draining }],
        [25, { topology: moved }],
      ],
    };
    await runRuleTests(
      t,
      '1m',
      Object.entries(timelines).map(([name, timeline]) => ruleTest(name, timeline, [])),
    );
  });

if (isFullRun)
  test(
    'the alerts about counted events end within 11 minutes of the last event',
    skipFor(skip),
    async (t) => {
      const restarted = (start: number, restarts = start): State => ({
        has: { 1: { start, host: { restarts } } },
      });
      const ending = (name: string, states: State[], ...alerts: string[]): object =>
        ruleTest(
          name,
          [[2, {}], ...states.map((state, i) => [i < states.length - 1 ? 1 : 12, state] as const)],
          alerts,
          true,
        );
      await runRuleTests(t, '1m', [
        ending(
          'a full log disk',
          [{ has: { 1: { host: { droppedLogLines: 5, lastLogDropMs: NOW_MS } } } }],
          'NuthatchLogNotWritten',
        ),
        ruleTest(
          'lines that were dropped long before the first scrape',
          [[5, { has: { 1: { host: { droppedLogLines: 5, lastLogDropMs: NOW_MS - DAY_MS } } } }]],
          [],
        ),
        ruleTest(
          'a process that delays deletes after each restart',
          [...[1, 2, 3].map((i) => [5, delayedFrom(50_000 + i)] as const), [2, {}]],
          ['NuthatchDeletesDelayed'],
          true,
        ),
        ending('a hung node', [restarted(1)], 'NuthatchNodeRestarted'),
        ending(
          'a crash loop',
          [1, 2, 3].map((i) => restarted(i)),
          'NuthatchNodeRestarted',
          'NuthatchNodeRestarting',
        ),
        ending(
          'no supervisor',
          [1, 2, 3, 4].map((i) => restarted(i, 0)),
          'NuthatchNodeRestarting',
        ),
      ]);
    },
  );

test(
  'each alert on PostgreSQL fires for a lasting fault, and not for a passing one',
  skipFor(skip),
  async (t) => {
    // The values are those of each minute, and the faults begin in the fifth.
    const faults = [
      ['CacheBehindPostgres', 'behind', '', '0x4 1x15', '0x4 1 0x14'],
      ['CacheWritesUnconfirmed', 'unconfirmed_writes_total', '', '0x4 1+1x15', '0x4 20 40x14'],
      ['CachePostgresProblem', 'problems', '', '0x4 1x15', '0x4 1x9 0x5'],
      [
        'CacheTableUnpublished',
        'passed_statements_total',
        ',reason="unpublished"',
        '0x4 9+9x15',
        '0x4 9 18 27x13',
      ],
      ['CacheValueStale', 'stale_values_total', '', '0x4 1x15', '0x20'],
    ];
    const reference = readFileSync(checkoutPath('docs/reference/metrics.md'), 'utf8');
    const tests = faults.map(([alert, metric, labels, lasting, passing]) => {
      const name = `nuthatch_cache_postgres_${metric}`;
      assert.ok(reference.includes(`\`${name}\``), `the library has ${name}`);
      const expr = 'count by (alertname, cache) (last_over_time(ALERTS{alertstate="firing"}[20m]))';
      const exp_samples = [{ labels: `{alertname="${alert}",cache="lasting"}`, value: 1 }];
      return {
        name: alert,
        interval: '1m',
        input_series: Object.entries({ lasting, passing }).map(([cache, values]) => ({
          series: `${name}{cache="${cache}",publication="nuthatch"${labels}}`,
          values,
        })),
        promql_expr_test: [{ expr, eval_time: '20m', exp_samples }],
      };
    });
    assert.deepEqual(
      example('monitoring/postgres-alerts.yml').match(/(?<=- alert: )\w+/g),
      tests.map(({ name }) => name),
    );
    await runRuleTests(t, '1m', tests, 'postgres-alerts.yml');
  },
);

test('docs/reference/metrics.md lists each alert under its severity', () => {
  const reference = readFileSync(checkoutPath('docs/reference/metrics.md'), 'utf8');
  const tables = reference.match(/(^\| `Nuthatch.*\n)+/gm) ?? [];
  const documented = tables.flatMap((table, i) =>
    Array.from(
      table.matchAll(/^\| `(\w+)/gm),
      ([, alert]) => `${alert} ${['critical', 'warning', 'info'][i]}`,
    ),
  );
  assert.deepEqual(documented.sort(), rules.map(({ alert, labels }) => `${alert} ${labels.severity}`).sort());
});

test(
  'the scrape job for Kubernetes separates namespaces, and names nodes after their pods',
  skipFor(skip),
  async (t) => {
    const [{ job_name, relabel_configs }] = parse(/```yaml no-run\n(.*?)```/s.exec(manual)?.[1] ?? '');
    const pod = (namespace: string, portName: string, port: string) => ({
      // Nothing can listen on this port. Only the labels matter here.
      targets: ['127.0.0.1:0'],
      labels: {
        __meta_kubernetes_namespace: namespace,
        __meta_kubernetes_pod_name: 'nuthatch-0',
        __meta_kubernetes_pod_container_port_name: portName,
        __meta_kubernetes_pod_container_port_number: port,
      },
    });
    const static_configs = [
      pod('live', 'http-0', '9379'),
      pod('live', 'liveness', '9378'),
      pod('staging', 'http-1', '9380'),
    ];
    const directory = directoryOf(t);
    const file = join(directory, 'prometheus.yml');
    writeFileSync(file, JSON.stringify({ scrape_configs: [{ job_name, relabel_configs, static_configs }] }));
    const server = await start('prometheus', (port) => [
      'prometheus',
      `--config.file=${file}`,
      `--storage.tsdb.path=${join(directory, 'series')}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ]);
    let targets: { labels: { job: string; instance: string } }[] = [];
    try {
      const hasTargets = async (): Promise<boolean> => {
        const page = await fetchPage(`http://127.0.0.1:${server.port}/api/v1/targets`);
        if (page.startsWith('200')) targets = JSON.parse(page.slice(4)).data.activeTargets;
        return targets.length > 0;
      };
      await eventually(hasTargets, 'Prometheus has its targets', { intervalMs: 200, timeoutMs: 120_000 });
    } finally {
      await server.stop();
    }
    assert.deepEqual(targets.map(({ labels }) => `${labels.job} ${labels.instance}`).sort(), [
      'nuthatch-live nuthatch-0.nuthatch.live:9379',
      'nuthatch-staging nuthatch-0.nuthatch.staging:9380',
    ]);
  },
);
