/**
 * Follows the steps of docs/server/security.md on clusters of real processes, while an application uses them through the
 * library. To see the counts, run `npm run test:long -- --all --verbose security/rotation`.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, type TestContext, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { ReplyVerbatim } from '#layers/resp';
import type { ClusterStatus } from '#layers/server';
import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { authority, nodeTls } from '#src/server/connection/certificates.testkit.js';
import { becomesTrue, eventually, succeeds } from '../harness/eventually.js';
import { freeClusterPorts } from '../harness/ports.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';

const [OLD_PASSWORD, NEW_PASSWORD] = ['the old password', 'the new password'];
const [OLD_SECRET, NEW_SECRET] = ['the old secret of the cluster', 'the new secret of the cluster'];
const KEPT_KEYS = Array.from({ length: 10_000 }, (_, i) => `kept:${i}`);
const CALLERS = 16;
const ASK_MS = 20_000;
const POLL = { intervalMs: 100 };

/** The contents of a machine's files, by their names. */
type Files = Readonly<Record<string, string>>;

const config = (busTls: string): Files => ({ 'nuthatch.toml': `bus-tls = "${busTls}"\n` });
const firstFiles: Files = {
  password: OLD_PASSWORD,
  'secondary-password': '',
  'cluster-secret': OLD_SECRET,
  'secondary-cluster-secret': '',
  'tls-cert': nodeTls.cert,
  'tls-key': nodeTls.key,
  'tls-ca': authority,
  ...config('off'),
};
const passwordPasses = [
  { password: NEW_PASSWORD, 'secondary-password': OLD_PASSWORD },
  { 'secondary-password': '' },
];
const secretPasses = [
  { 'secondary-cluster-secret': NEW_SECRET },
  { 'cluster-secret': NEW_SECRET, 'secondary-cluster-secret': OLD_SECRET },
  { 'secondary-cluster-secret': '' },
];
const tlsPasses = ['accept', 'dial', 'require'].map(config);

describe('a cluster in use', { concurrent: true }, () => {
  test('changes its password and its secret and turns on TLS between nodes, on SIGHUP', async (t) => {
    const cluster = await Cluster.start(t, [2, 2, 0, 0], ['--shards', '3']);
    const application = await Application.start(t, cluster);
    const { machines } = cluster;
    const reload = async (files: Files): Promise<void> => {
      for (const machine of machines) {
        assert.match(await machine.reload(files), /The settings were reloaded/);
        await application.served();
      }
    };
    const logLengths = machines.map(({ log }) => log.length);

    await reload(passwordPasses[0]);
    assert.ok((await cluster.secondaryPasswordClients()) > 0);
    await application.deploy(NEW_PASSWORD);
    await eventually(async () => (await cluster.secondaryPasswordClients()) === 0, undefined, POLL);
    await reload(passwordPasses[1]);
    assert.match(await cluster.run('call', '--password', OLD_PASSWORD, 'PING'), /password/);
    assert.deepEqual(await application.report('password'), []);

    for (const machine of [machines[0], machines[2]]) {
      assert.match(
        await machine.reload({ 'cluster-secret': NEW_SECRET }),
        /nothing has changed.*Use three passes/,
      );
      machine.write({ 'cluster-secret': OLD_SECRET });
    }
    for (const [what, passes] of [
      ['cluster secret', secretPasses],
      ['TLS between nodes', tlsPasses],
    ] as const) {
      for (const [i, files] of passes.entries()) {
        await reload(files);
        await cluster.doctorSays(i < 2 ? new RegExp(`Pass ${i + 1} of`) : /^(?!.*(secret|TLS|bus-tls))/s);
      }
      assert.deepEqual(await application.report(what), []);
    }

    const statuses = await cluster.statuses();
    assert.deepEqual(new Set(statuses.map(({ copy }) => copy?.epoch)), new Set([1]));
    assert.ok(
      statuses.every(
        ({ bus }) => bus?.tls === 'require' && bus.connections > 0 && bus.plainConnections === 0,
      ),
    );
    const logged = (): string => machines.map(({ log }, i) => log.slice(logLengths[i])).join('');
    assert.doesNotMatch(logged(), /full sync/);

    // A supervisor reports an exit, and restarts the node, with the settings that it has reloaded.
    application.stop();
    const at = statuses.findIndex(
      ({ copy, machinePorts }) => copy?.role === 'primary' && machinePorts.length > 0,
    );
    process.kill(await cluster.infoField(cluster.ports[at], 'process_id'), 'SIGKILL');
    await cluster.until((all) => all[at].incarnation !== statuses[at].incarnation);
    await cluster.inSync();
    assert.equal(await application.lostKeys(), 0);
    assert.doesNotMatch(logged(), /There is no bus connection|the (old|new) (password|secret of)/);
  });

  // In the usual run, the tests of upgrades and deployments cover rolling restarts.
  test('does the same by rolling restarts', async (t) => {
    const cluster = await Cluster.start(t, [0, 0, 0], ['--shards', '1', '--replicas', '2']);
    const application = await Application.start(t, cluster);
    for (const pass of [0, 1, 2]) {
      for (const machine of cluster.machines) {
        await machine.restart({ ...passwordPasses[pass], ...secretPasses[pass], ...tlsPasses[pass] });
        await cluster.inSync();
        await application.served();
      }
      if (pass === 0) await application.deploy(NEW_PASSWORD);
    }
    assert.deepEqual(await application.report('all three, by restarts'), []);
  });
});

/** One `nuthatch start` command, with a directory for its files. */
class Machine {
  readonly #directory: string;
  readonly #args: readonly string[];
  readonly #nodeCount: number;
  #command: Command;

  /** With 0 `processes`, there is one node and no supervisor. */
  constructor(directory: string, port: number, processes: number, others: readonly string[]) {
    this.#directory = directory;
    this.#nodeCount = processes || 1;
    mkdirSync(directory);
    this.write(firstFiles);
    const flagOf = (name: string): string =>
      name.endsWith('.toml') ? 'config' : name.startsWith('tls') ? name : `${name}-file`;
    this.#args = [
      ...`start --port ${port} --processes ${processes || 'off'} --max-memory 64mb --join ${others}`.split(
        ' ',
      ),
      ...['--data', join(directory, 'data')],
      ...Object.keys(firstFiles).flatMap((name) => [`--${flagOf(name)}`, join(directory, name)]),
    ];
    this.#command = new Command(this.#args);
  }

  get log(): string {
    return this.#command.stdout;
  }

  async ready(): Promise<void> {
    await this.#command.printed(this.#nodeCount > 1 ? /supervising/ : /ready on/);
  }

  write(files: Files): void {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(this.#directory, name), text);
  }

  /** Returns what the command logs, once it has refused the settings or all of its processes have reloaded them. */
  async reload(files: Files): Promise<string> {
    const from = this.log.length;
    this.write(files);
    this.#command.signal('SIGHUP');
    const processes = this.#nodeCount > 1 ? this.#nodeCount + 1 : 1;
    const logged = (): string => this.log.slice(from);
    await eventually(
      () => /not reloaded.*\n/.test(logged()) || logged().split('settings were reloaded').length > processes,
    );
    return logged();
  }

  async restart(files: Files): Promise<void> {
    await this.stop('SIGTERM');
    this.write(files);
    this.#command = new Command(this.#args);
    await this.ready();
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    this.#command.signal(signal);
    await this.#command.ended;
  }
}

class Cluster {
  readonly machines: readonly Machine[];
  readonly ports: number[] = [];
  /** The password that the operator's commands use. */
  password = OLD_PASSWORD;
  readonly #directory = mkdtempSync(join(tmpdir(), 'nuthatch-rotation-'));

  static async start(
    t: TestContext,
    processes: readonly number[],
    shape: readonly string[],
  ): Promise<Cluster> {
    const cluster = new Cluster(await freeClusterPorts(6), processes);
    t.onTestFinished(async () => {
      await Promise.all(cluster.machines.map((machine) => machine.stop('SIGTERM')));
      rmSync(cluster.#directory, { recursive: true });
    });
    await Promise.all(cluster.machines.map((machine) => machine.ready()));
    // With the longest write lease, a busy machine causes no failover.
    const addresses = cluster.ports.map((one) => `127.0.0.1:${one}`);
    await cluster.run('cluster', 'init', ...shape, '--write-lease', '5s', ...addresses);
    await cluster.inSync();
    return cluster;
  }

  private constructor(firstPort: number, processes: readonly number[]) {
    const others = [0, 2].map((i) => `127.0.0.1:${firstPort + i}`);
    this.machines = processes.map((count, i) => {
      const port = firstPort + this.ports.length;
      this.ports.push(...Array.from({ length: count || 1 }, (_, k) => port + k));
      return new Machine(join(this.#directory, String(i)), port, count, others);
    });
  }

  /** Rejects if a node does not answer. */
  statuses(): Promise<ClusterStatus[]> {
    return Promise.all(
      this.ports.map(async (port) => JSON.parse(await this.#ask(port, 'CLUSTER', 'STATUS')) as ClusterStatus),
    );
  }

  async infoField(port: number, name: string): Promise<number> {
    return Number(new RegExp(`${name}:(\\d+)`).exec(await this.#ask(port, 'INFO'))?.[1]);
  }

  async secondaryPasswordClients(): Promise<number> {
    const counts = await Promise.all(
      this.ports.map((port) => this.infoField(port, 'secondary_password_clients')),
    );
    return counts.reduce((sum, count) => sum + count);
  }

  until(condition: (statuses: readonly ClusterStatus[]) => boolean): Promise<void> {
    return eventually(() => this.statuses().then(condition, () => false), String(condition), POLL);
  }

  /** Waits until every node is a primary with a write lease, or an in-sync replica of one. */
  inSync(): Promise<void> {
    return this.until((statuses) => {
      const primaries = statuses.flatMap(({ copy }) =>
        copy?.role === 'primary' && copy.leaseLeftMs > 0 ? [copy] : [],
      );
      const replicas = primaries.flatMap(({ followers }) => followers.filter(({ isInSync }) => isInSync));
      return (
        primaries.length + replicas.length === statuses.length &&
        statuses.every(({ copy }) => copy !== undefined)
      );
    });
  }

  async doctorSays(pattern: RegExp): Promise<void> {
    let output = '';
    await becomesTrue(async () => {
      output = await this.run('cluster', 'doctor');
      return pattern.test(output);
    }, POLL);
    assert.match(output, pattern);
  }

  /** Runs a command against the first node, and returns all of its output. */
  async run(...args: string[]): Promise<string> {
    const variables = {
      NUTHATCH_PORT: String(this.ports[0]),
      NUTHATCH_PASSWORD: this.password,
      NUTHATCH_TLS_CA: join(this.#directory, '0', 'tls-ca'),
    };
    const { stdout, stderr } = await nuthatch(args, { variables });
    return stdout + stderr;
  }

  async #ask(port: number, ...words: string[]): Promise<string> {
    const connection = new Connection({
      port,
      password: this.password,
      tls: { ca: authority },
      connectDeadlineMs: ASK_MS,
    });
    try {
      await connection.ready();
      const reply = await connection.call(words, { decode: utf8Text, deadlineMs: ASK_MS });
      return String(reply instanceof ReplyVerbatim ? reply.body : reply);
    } finally {
      connection.close();
    }
  }
}

/**
 * Keeps calling the cache. A call has failed if it rejects or returns a wrong value, such as a miss. The `cacheError`
 * events also include the attempts that the library has retried, which a restart or a busy machine can cause.
 */
class Application {
  readonly #cluster: Cluster;
  #cache: Cache;
  #callers: Promise<void>[] = [];
  #calls = 0;
  readonly #cacheErrors: string[] = [];
  readonly #failures: unknown[] = [];
  #isStopped = false;

  static async start(t: TestContext, cluster: Cluster): Promise<Application> {
    const application = new Application(t, cluster);
    const cache = application.#cache;
    await eventually(() => succeeds(cache.ready()));
    for (let at = 0; at < KEPT_KEYS.length; at += 500)
      await Promise.all(KEPT_KEYS.slice(at, at + 500).map((key) => cache.set(key, key, { ttl: '1d' })));
    application.#callFor(cache);
    return application;
  }

  private constructor(t: TestContext, cluster: Cluster) {
    this.#cluster = cluster;
    this.#cache = this.#connect();
    t.onTestFinished(() => {
      this.stop();
      return this.#cache.close();
    });
  }

  /** Replaces the application with an instance that has another password. */
  async deploy(password: string): Promise<void> {
    const [old, callers] = [this.#cache, this.#callers];
    this.#cluster.password = password;
    const next = this.#connect();
    await next.ready();
    this.#cache = next;
    this.#callFor(next);
    await Promise.all(callers);
    await old.close();
  }

  /** Resolves after 20 further calls for each caller. */
  async served(): Promise<void> {
    const goal = this.#calls + 20 * CALLERS;
    await eventually(() => this.#calls >= goal);
  }

  async lostKeys(): Promise<number> {
    const values = await this.#cache.getMany(KEPT_KEYS);
    return KEPT_KEYS.filter((key, i) => values[i] !== key).length;
  }

  /** Prints the counts since the last report, checks that no key is lost, and returns the first failures. */
  async report(what: string): Promise<unknown[]> {
    const lost = await this.lostKeys();
    console.log(
      `${what}: ${this.#failures.length} of ${this.#calls} calls failed (${this.#cacheErrors.length} cacheError events), ${lost} of ${KEPT_KEYS.length} keys lost`,
      new Set(this.#cacheErrors.splice(0)),
    );
    assert.equal(lost, 0);
    this.#calls = 0;
    return this.#failures.splice(0).slice(0, 3);
  }

  stop(): void {
    this.#isStopped = true;
  }

  #connect(): Cache {
    const { ports, password } = this.#cluster;
    const cache = createCache({
      nodes: ports.map((port) => `rediss://127.0.0.1:${port}`),
      connection: { password, tls: { ca: authority } },
      // Every call reaches a node, and the deadlines are ones that a busy machine can meet.
      near: false,
      deadline: '10s',
      invalidationDeadline: '60s',
    });
    cache.on('cacheError', ({ operation, error }) => this.#cacheErrors.push(`${operation}: ${error}`));
    return cache;
  }

  #callFor(cache: Cache): void {
    this.#callers = Array.from({ length: CALLERS }, async (_, caller) => {
      const key = `${this.#cluster.password}:${caller}`;
      for (let round = 1; cache === this.#cache && !this.#isStopped; round++) {
        const kept = KEPT_KEYS[(round * CALLERS + caller) % KEPT_KEYS.length];
        await this.#call(async () => assert.equal(await cache.getOrLoad(key, () => round), round));
        await this.#call(async () => assert.equal(await cache.get(kept), kept));
        await this.#call(() => cache.set(key, -round));
        await this.#call(async () => assert.equal(await cache.get(key), -round));
        await this.#call(() => cache.delete(key));
        await sleep(25);
      }
    });
  }

  async #call(call: () => Promise<unknown>): Promise<void> {
    await call().catch((error: unknown) => this.#failures.push(error));
    this.#calls++;
  }
}
