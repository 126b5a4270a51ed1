/**
 * Brings the dashboard into each of its states, and captures what it sends to its page. The nodes are real and get real
 * traffic, except for those of the cluster with 100 shards.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type HostPort, Random } from '#layers/base';
import { createCache } from '#layers/client';
import { startDashboard } from '#src/admin/dashboard/dashboard.js';
import { fakeCounters, type Viewed, Viewer } from '#src/admin/dashboard/viewer.testkit.js';
import { addressOf } from '#src/admin/text/wording.js';
import { FakeCluster, topologyOf } from '#src/admin/view/fake-cluster.testkit.js';
import { freeClusterPorts } from '../harness/ports.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';
import { startNuthatch } from '../harness/servers.js';

const PRODUCTS = 5000;
/** The reads for the miss curve, and how many of them are sent together. */
const READS = 300_000;
const BATCH = 100;

/** The states by name. */
export type Scenes = Map<string, Viewed>;

/** Runs three shards on three machines through a failover, a hot key and a new shard. */
export async function clusterScenes(): Promise<Scenes> {
  const data = mkdtempSync(join(tmpdir(), 'nuthatch-pictures-'));
  const places: HostPort[] = [];
  while (places.length < 8) {
    const port = await freeClusterPorts();
    places.push(...[11, 12, 13].map((machine) => ({ host: `127.0.0.${machine}`, port })));
  }
  const addresses = places.map(addressOf);
  const processes: Command[] = [];
  const start = async (i: number): Promise<void> => {
    const others = addresses.slice(0, 6).filter((address) => address !== addresses[i]);
    const flags = `--host ${places[i].host} --port ${places[i].port} --join ${others} --max-memory 512mb`;
    const variables = { NUTHATCH_CLUSTER_SECRET: 'a secret that only these nodes know' };
    processes[i] = new Command(['start', ...flags.split(' '), '--data', join(data, `${i}`)], {
      variables,
    });
    await processes[i].printed(/ready on /);
  };
  const url = `redis://${addresses[0]}`;
  const scenes: Scenes = new Map();
  let traffic: Traffic | undefined;
  try {
    await Promise.all([0, 1, 2, 3, 4, 5].map(start));
    await watching(places[0], async (viewer) => {
      const titled = (title: string) => viewer.until(({ health }) => health.title === title);
      scenes.set('no-cluster', await titled('No cluster yet'));
      await nuthatch(['cluster', 'init', '--shards', '3', ...addresses.slice(0, 6)]);
      traffic = new Traffic(url);
      await sleep(30_000);
      scenes.set('healthy', await titled('Healthy'));

      const victim = viewer.state.layout?.nodes.find(({ shard, part }) => shard === 2 && part === 'primary');
      const killed = addresses.indexOf(victim?.address ?? '');
      processes[killed].signal('SIGKILL');
      scenes.set('failover', await titled('Failing over'));
      await viewer.untilEvent(/failed over/);
      await sleep(3000);
      scenes.set('failed-over', viewer.state);
      await start(killed);
      await viewer.until(({ layout }) => layout?.shards.every(({ tone }) => tone === 'good'));

      traffic.isHot = true;
      await viewer.until(({ hot }) => hot.keys.some(({ isHot, tone }) => isHot && tone === 'good'));
      await sleep(15_000);
      scenes.set('hot-key', await titled('Healthy'));
      traffic.isHot = false;

      await Promise.all([6, 7].map(start));
      await viewer.until(({ layout }) => layout?.nodes.filter(({ part }) => part === 'spare').length === 2);
      const added = nuthatch(['cluster', 'add-shard', '--url', url]);
      scenes.set('slot-move', await viewer.until(({ layout }) => layout?.move && layout.shards[3].share > 0));
      await added;
    });
  } finally {
    await traffic?.stop();
    for (const node of processes) node.signal('SIGKILL');
    await Promise.all(processes.map(({ ended }) => ended));
    rmSync(data, { recursive: true, force: true });
  }
  return scenes;
}

export function standaloneScenes(): Promise<Scenes> {
  return startNuthatch().then((node) =>
    watching({ host: '127.0.0.1', port: node.port }, async (viewer) => {
      const scenes: Scenes = new Map([['empty', await viewer.until(({ samples }) => samples.length > 3)]]);
      const traffic = new Traffic(`redis://127.0.0.1:${node.port}`);
      scenes.set('standalone', await viewer.until(({ samples }) => samples.length > 12));
      await traffic.stop();
      await node.stop();
      return scenes.set('node-unreachable', await viewer.until(({ health }) => health.isCutOff));
    }),
  );
}

/**
 * Sends the same reads to four nodes with half, once, twice and four times 16 MB, and watches the second. It prints the
 * miss ratios that they really had, to be compared with the curve.
 */
export async function missCurveScenes(): Promise<Scenes> {
  const sizes = ['8mb', '16mb', '32mb', '64mb'];
  const nodes = await Promise.all(sizes.map((size) => startNuthatch(['--max-memory', size])));
  try {
    const ratios = await Promise.all(nodes.map(({ port }) => missRatioOf(port)));
    process.stdout.write(
      `Measured miss ratios: ${sizes.map((size, i) => `${size} ${(100 * ratios[i]).toFixed(1)}%`).join(', ')}\n`,
    );
    return await watching({ host: '127.0.0.1', port: nodes[1].port }, async (viewer) => {
      const state = await viewer.until(
        ({ forecast, samples }) => forecast?.curves.length && samples.length > 2,
      );
      return new Map([['miss-curve', state]]);
    });
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
  }
}

/** Reads 100,000 products of 1 KB, popular ones more often, and stores those that it misses. */
async function missRatioOf(port: number): Promise<number> {
  const cache = createCache({ url: `redis://127.0.0.1:${port}`, ttl: '1h', near: false, deadline: '10s' });
  const random = new Random(1);
  let misses = 0;
  for (let done = 0; done < READS; done += BATCH) {
    const keys = Array.from(
      { length: BATCH },
      () => `product:${Math.floor(100_000 * random.fraction() ** 5)}`,
    );
    const values = await cache.getMany(keys);
    const missed = keys.filter((_, i) => values[i] === undefined);
    await Promise.all(missed.map((key) => cache.set(key, 'x'.repeat(1000))));
    misses += missed.length;
  }
  await cache.close();
  return misses / READS;
}

export async function largeScenes(): Promise<Scenes> {
  const cluster = await FakeCluster.start(200, (i) => `127.0.0.${11 + (i % 25)}`);
  cluster.topology = topologyOf({ shards: 100, replicas: 1, nodes: cluster.nodes });
  cluster.onCommand = (i, words) => fakeCounters(words, 9000 + ((i * 7919) % 3000));
  const lost = cluster.topology.shards[41].replicas[0].node;
  cluster.stop(cluster.nodes.findIndex(({ node }) => node === lost) + 1);
  try {
    return await watching(cluster.nodes[0], async (viewer) => {
      return new Map([
        ['100-shards', await viewer.until(({ samples, layout }) => layout && samples.length > 8)],
      ]);
    });
  } finally {
    cluster.close();
  }
}

/** Reads products through the client library, popular ones more often, at a rate that slowly rises and falls. */
class Traffic {
  /** True while one product gets a large share of the reads. */
  isHot = false;
  #isRunning = true;
  readonly #ended: Promise<void>;

  constructor(url: string) {
    this.#ended = this.#run(url);
  }

  stop(): Promise<void> {
    this.#isRunning = false;
    return this.#ended;
  }

  async #run(url: string): Promise<void> {
    const cache = createCache({ url, prefix: 'product:', ttl: '10m' });
    const read = (id: number) => cache.getOrLoad(String(id), () => 'x'.repeat(4000)).catch(() => {});
    for (let lastMs = performance.now(); this.#isRunning; await sleep(50)) {
      const nowMs = performance.now();
      const count = Math.min(200, nowMs - lastMs) * (1.2 + 0.25 * Math.sin(nowMs / 4000));
      lastMs = nowMs;
      const ids = Array.from({ length: count }, () => 100 + Math.floor(PRODUCTS * Math.random() ** 2));
      await Promise.all(ids.map(read));
      for (let i = 0; this.isHot && i < 2 * count; i++) await read(7);
    }
    await cache.close();
  }
}

async function watching<T>(node: HostPort, work: (viewer: Viewer) => Promise<T>): Promise<T> {
  const dashboard = await startDashboard({ nodes: [node], access: () => ({ password: '' }), port: 0 });
  const viewer = new Viewer(dashboard.url);
  try {
    return await work(viewer);
  } finally {
    viewer.close();
    await dashboard.close();
  }
}
