/** Runs what the files in examples/deployment and examples/monitoring describe, as processes on loopback. */

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { type Cache, createCache } from '#layers/client';
import { becomesTrue, eventually, succeeds } from '../harness/eventually.js';
import { fetchPage } from '../harness/http-pages.js';
import { runProgram } from '../harness/run-program.js';
import { missing } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun } from '../harness/test-size.js';
import { CLIENT_PORT, type Container, checkoutPath, example, LoopbackNetwork } from './loopback-network.js';
import { alertQueries, dashboardQueries, startPrometheus } from './prometheus.js';

const skip = process.platform !== 'linux' && 'these tests need /proc and several loopback addresses';
const skipPrometheus = skip || missing('prometheus') || missing('promtool', 'prometheus');
const PASSWORD = 'password-of-this-test';
const SECRET = 'a secret that only these nodes know';
const polling = { intervalMs: 20, timeoutMs: 120_000 };
const manual = readFileSync(checkoutPath('docs/server/deployment.md'), 'utf8');

function networkOf(t: TestContext, names: readonly string[]): LoopbackNetwork {
  const network = new LoopbackNetwork(names);
  t.onTestFinished(() => network.close());
  return network;
}

/** Waits until the page matches, and otherwise fails with the last page. */
async function pageBecomes(url: string, expected: RegExp): Promise<void> {
  let page = '';
  const matches = async (): Promise<boolean> => {
    page = await fetchPage(url);
    return expected.test(page);
  };
  await becomesTrue(matches, polling);
  assert.match(page, expected);
}

/** Calls `use` with a new cache whose deadline a busy machine can meet, so that every miss is real. */
async function withCache<T>(
  nodes: string[],
  ca: string | undefined,
  use: (cache: Cache) => Promise<T>,
): Promise<T> {
  const connection = ca === undefined ? {} : { tls: { ca } };
  const cache = createCache({ nodes, connection, deadline: '60s', near: false, ttl: '1d' });
  try {
    await eventually(() => succeeds(cache.ready()));
    return await use(cache);
  } finally {
    await cache.close();
  }
}

if (isFullRun)
  test(
    'kubernetes.yaml with TLS: a rollout that waits only for the readiness probe loses no key',
    skipFor(skip),
    async (t) => {
      const [, , { spec: set }] = parseAllDocuments(example('deployment/kubernetes.yaml')).map((one) =>
        one.toJS(),
      );
      const [container] = set.template.spec.containers;
      const names = Array.from({ length: set.replicas }, (_, i) => `nuthatch-${i}.${set.serviceName}`);
      const network = networkOf(t, names);
      const { mountPath } = container.volumeMounts.find(({ name }: { name: string }) => name === 'secrets');
      const { cert, key } = await selfSigned(names.map((name) => network.addressOf(name)));
      const files = {
        password: PASSWORD,
        'cluster-secret': SECRET,
        'secondary-password': '',
        'secondary-cluster-secret': '',
        'tls.crt': cert,
        'tls.key': key,
        'ca.crt': cert,
      };
      for (const [name, text] of Object.entries(files)) network.mount(`${mountPath}/${name}`, text);
      const tlsVariables = parse(/^- \{ name: NUTHATCH_TLS_CERT[^`]*/m.exec(manual)?.[0] ?? '');
      const podOf = (name: string): Container => {
        const variables = [...container.env, ...tlsVariables].flatMap(({ name: variable, value }) =>
          value === undefined
            ? []
            : [[variable, value.replace('$(POD)', name.split('.')[0]).replace('.$(NAMESPACE).svc', '')]],
        );
        return { name, environment: { ...Object.fromEntries(variables), NUTHATCH_MAX_MEMORY: '128mb' } };
      };
      const probeUrl = (name: string, { httpGet }: { httpGet: { port: string; path: string } }): string => {
        const { containerPort } = container.ports.find(
          (port: { name: string }) => port.name === httpGet.port,
        );
        return network.urlOf(name, containerPort, httpGet.path);
      };
      const ready = (name: string) => pageBecomes(probeUrl(name, container.readinessProbe), /^200 /);

      const pods = names.map((name) => network.run(podOf(name)));
      for (const name of names) {
        await pageBecomes(probeUrl(name, container.livenessProbe), /^200 /);
        assert.match(await fetchPage(probeUrl(name, container.readinessProbe)), /^503 .*cluster init/);
      }
      for (const pod of pods)
        await eventually(() => pod.output.includes('supervising'), 'all nodes listen', polling);
      const init = /kubectl exec nuthatch-0 -- (nuthatch cluster init .*)/.exec(manual)?.[1].split(' ');
      await network.run({ ...podOf(names[0]), command: init ?? assert.fail() }).succeeds();
      for (const name of names) await ready(name);

      const urls = names.map((name) => `rediss://:${PASSWORD}@${network.addressOf(name)}:${CLIENT_PORT}`);
      const keys = Array.from({ length: 3_000 }, (_, i) => `key:${i}`);
      const value = 'x'.repeat(10_000);
      await withCache(urls, cert, (cache) => Promise.all(keys.map((one) => cache.set(one, value))));
      const keptKeys = () =>
        withCache(
          urls,
          cert,
          async (cache) => (await cache.getMany(keys)).filter((one) => one === value).length,
        );

      // A graceful stop waits for a replica by itself. Only a pod that is killed depends on the probe alone.
      for (const [i, end] of [
        [2, 'stop'],
        [1, 'kill'],
        [0, 'kill'],
      ] as const) {
        await pods[i][end]();
        pods[i] = network.run(podOf(names[i]));
        await ready(names[i]);
      }
      assert.equal(await keptKeys(), keys.length);

      const [, second] = pods[0].nodePids;
      process.kill(second, 'SIGKILL');
      await pageBecomes(
        probeUrl(names[0], container.readinessProbe),
        new RegExp(`^503 not ready: port ${CLIENT_PORT + 1}: `),
      );

      await Promise.all(pods.map((pod) => pod.kill()));
      for (const name of names) network.run(podOf(name));
      for (const name of names) await ready(name);
    },
  );

async function selfSigned(addresses: readonly string[]): Promise<{ cert: string; key: string }> {
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=nuthatch -addext';
  const names = `subjectAltName=${addresses.map((address) => `IP:${address}`).join(',')}`;
  const pem = await runProgram('openssl', [...request.split(' '), names]);
  const part = (kind: string): string =>
    `${new RegExp(`-----BEGIN ${kind}.*END ${kind}-----`, 's').exec(pem)?.[0]}\n`;
  return { cert: part('CERTIFICATE'), key: part('PRIVATE KEY') };
}

test(
  'compose.yaml creates a cluster, for which Prometheus raises an alert when a replica is lost',
  skipFor(skipPrometheus),
  async (t) => {
    const { services, secrets } = parse(example('deployment/compose.yaml'), { merge: true });
    const network = networkOf(t, Object.keys(services));
    for (const name of Object.keys(secrets))
      network.mount(`/run/secrets/${name}`, name === 'cluster-secret' ? SECRET : PASSWORD);
    const run = (name: string, command: string[] = services[name].command) => {
      const { environment, secrets: mounted } = services[name];
      for (const path of Object.values<string>(environment).filter((one) => one.startsWith('/run/secrets/')))
        assert.ok(mounted.includes(path.split('/').at(-1)), `${name} mounts ${path}`);
      const words = command.map((word) => word.replaceAll('$$', '$'));
      return network.run({
        name,
        command: words,
        environment: { ...environment, NUTHATCH_MAX_MEMORY: '32mb' },
      });
    };
    const names = Object.keys(services).filter((name) => services[name].healthcheck !== undefined);
    const isHealthy = async (name: string) =>
      (await run(name, services[name].healthcheck.test.slice(1)).ended) === 0;
    const targets = names.flatMap((name) =>
      [9379, 9380].map((port) => new URL(network.urlOf(name, port, '')).host),
    );
    const prometheus = await startPrometheus(network.directory, targets);
    t.onTestFinished(() => prometheus.stop());

    const containers = names.map((name) => run(name));
    await pageBecomes(network.urlOf(names[0], 9379, '/healthz'), /^200 /);
    assert.equal(await isHealthy(names[0]), false);
    await eventually(async () => (await run('init').ended) === 0, 'init succeeds', polling);
    // It runs again with each `docker compose up`.
    await run('init').succeeds();
    for (const name of names) await eventually(() => isHealthy(name), `${name} is healthy`, polling);
    run('dashboard');
    await pageBecomes(network.urlOf('dashboard', 8379, '/'), /^401 /);
    await pageBecomes(network.urlOf('dashboard', 8379, '/').replace('//', `//anyone:${PASSWORD}@`), /^200 /);

    await runProgram(
      'promtool',
      ['check', 'metrics'],
      (await fetchPage(`http://${targets[0]}/metrics`)).slice(4),
    );
    const firing = async () =>
      (await prometheus.query('ALERTS{alertstate="firing"}')).map(({ metric }) => metric.alertname);
    const isQuiet = async () =>
      (await prometheus.query('sum(nuthatch_node_ready) == 6')).length > 0 && (await firing()).length === 0;
    await eventually(isQuiet, 'all nodes are ready, and no alert fires', polling);

    const url = `redis://:${PASSWORD}@${network.addressOf(names[0])}:${CLIENT_PORT}`;
    await withCache([url], undefined, async (cache) => {
      let count = 0;
      for (const query of dashboardQueries('nuthatch')) {
        const hasValues = async (): Promise<boolean> => {
          await cache.getOrLoad(`key:${count++ >> 1}`, () => 1);
          const series = await prometheus.query(query);
          return series.length > 0 && series.every(({ value }) => Number.isFinite(Number(value[1])));
        };
        await eventually(hasValues, `${query} has values`, polling);
      }
    });
    for (const query of alertQueries()) {
      await prometheus.query(query);
      // These nodes have no certificate, no client that delays deletes, and have received no unsupported command.
      for (const name of query.match(
        /nuthatch_(?!node_certificate_|node_client_delete_|node_unsupported_)\w+/g,
      ) ?? [])
        assert.notDeepEqual(await prometheus.query(name), [], name);
    }

    await containers[2].kill();
    const hasFired = async (): Promise<boolean> => {
      const alerts = new Set(await firing());
      return alerts.size === 2 && alerts.has('NuthatchReplicaMissing') && alerts.has('NuthatchNodeDown');
    };
    await eventually(hasFired, 'exactly NuthatchReplicaMissing and NuthatchNodeDown fire', polling);
    run(names[2]);
    await eventually(isQuiet, 'the alerts have ended', polling);
  },
);

test(
  'promtool accepts the configuration and the rules, and each rule fires when it should',
  skipFor(skipPrometheus),
  async () => {
    await runProgram('promtool', ['check', 'config', checkoutPath('examples/monitoring/prometheus.yml')]);
    await runProgram('promtool', ['check', 'rules', checkoutPath('examples/monitoring/alerts.yml')]);
    await runProgram('promtool', ['test', 'rules', checkoutPath('test/deployment/alerts-test.yml')]);
  },
);

test(
  'nuthatch.service starts a node with the configuration of the manual, reports a wrong reload, and reloads its password',
  skipFor(skip),
  async (t) => {
    const unit = example('deployment/nuthatch.service');
    const wordsOf = (key: string): string[] =>
      new RegExp(`^${key}=(.*)`, 'm').exec(unit)?.[1].split(' ') ?? [];
    const environment = Object.fromEntries(
      Array.from(unit.matchAll(/^Environment=(\w+)=(.*)/gm), (match) => match.slice(1)),
    );
    const name = 'machine';
    const network = networkOf(t, [name]);
    const config = (/```toml\n([^`]*)/.exec(manual)?.[1] ?? '')
      .replace(/^join = .*/m, '')
      .replace('"auto"', '1')
      .replace('9379', new URL(network.urlOf(name, 9379, '')).port)
      .replaceAll('/etc/', network.pathOf('/etc/'));
    network.mount('/etc/nuthatch/nuthatch.toml', config);
    network.mount('/etc/nuthatch/password', PASSWORD);
    network.mount('/etc/nuthatch/cluster-secret', SECRET);
    network.mount('/etc/nuthatch/secondary-password', '');
    network.mount('/etc/nuthatch/secondary-cluster-secret', '');
    const service = network.run({ name, command: wordsOf('ExecStart'), environment });
    await eventually(() => service.output.includes('supervising'), 'the service has started', polling);
    assert.equal(await fetchPage(network.urlOf(name, 9379, '/healthz')), '200 ok\n');

    const reloadWith = (password: string) => {
      writeFileSync(network.pathOf('/etc/nuthatch/password'), password);
      // systemd runs these lines until one of them fails, and turns $$ into $.
      const lines = Array.from(unit.matchAll(/^ExecReload=(.*)/gm), ([, line]) => line);
      const script = lines.join(' && ').replaceAll('$$', '$').replaceAll('/etc/', network.pathOf('/etc/'));
      const variables = { ...environment, MAINPID: String(service.pid) };
      return network.run({ name, command: ['sh', '-c', script], environment: variables });
    };
    assert.equal(await reloadWith('').ended, 64);
    await pageBecomes(network.urlOf(name, 9379, '/metrics'), /^nuthatch_node_reload_refused 1$/m);
    await reloadWith('another-password').succeeds();
    const ping = {
      name,
      command: ['nuthatch', 'call', 'PING'],
      environment: { NUTHATCH_PASSWORD: 'another-password' },
    };
    await eventually(async () => (await network.run(ping).ended) === 0, 'the new password works', polling);
    await service.stop();
  },
);
