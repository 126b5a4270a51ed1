/** Scene `hot-key`: a value that all processes read changes all the time, while processes and its primary fail. */

import { textSlot } from '#layers/base';
import { findContender } from '../../bench/node/servers.js';
import { median } from '../../bench/statistics.js';
import { loopback } from '../../test/chaos/loopback.js';
import type { ChaosNode } from '../../test/chaos/nodes.js';
import { nuthatch, type Product, redis } from '../../test/chaos/products.js';
import { RealCluster, until } from '../../test/chaos/real-cluster.js';
import { nowNs } from '../../test/harness/rows.js';
import { Application } from './application.js';
import { Database } from './database.js';
import { OldReads } from './old-reads.js';
import { type Facts, pause, seconds } from './scene.js';
import type { Screen } from './screen.js';
import type { Show } from './show.js';
import { type WayName, wayNames, waysHere } from './ways.js';

const PROCESSES = 8;
const READS_PER_SECOND = 100;
/** The part in braces decides about the slot, whatever a library puts before it. */
const KEY = '{price}:7';
const WATCH = { kind: 'watch', key: KEY, perSecond: READS_PER_SECOND } as const;
const QUERY_MS = 5;
const LIFETIME_MS = 60_000;
/** From an acknowledgement to the next change. */
const CHANGE_AFTER_MS = 50;
const SHARDS = 3;
const NODES = 2 * SHARDS;
const CALM_MS = 5_000;
const FAULTS = 6;
const STOP_MS = 1_000;
const BETWEEN_MS = 500;
const TAKEN_OVER_MS = 60_000;

export const hotKey: Show = {
  title: 'A hot key changes',
  story: `${PROCESSES} processes each read the same price ${READS_PER_SECOND} times per second, from a near cache if the library
has one. The price keeps changing, and its key is deleted after each change. Some processes are
paused for ${STOP_MS / 1000} s (SIGSTOP), some are killed, and finally the key's primary is killed. A read is
stale if it starts after a delete has been acknowledged, but returns the price from before it.`,
  reality: 'Clusters, processes and faults are real. The database is simulated.',
  ways: wayNames,
  problem: () => undefined,
  here: () => {
    const redis = findContender('redis');
    if (typeof redis === 'string') return { ways: ['nuthatch'], missing: [redis] };
    return { ways: waysHere(), missing: [] };
  },
  summaryOf: (way) => summaries[way as WayName],
  play: async (ways, screen) => {
    const players: Player[] = [];
    try {
      // One after the other, since they look for free ports.
      for (const [column, way] of ways.entries())
        players.push(await Player.start(way as WayName, screen, column));
      screen.begin();
      return await Promise.all(players.map((player) => player.play()));
    } finally {
      screen.close();
      await Promise.all(players.map((player) => player.stop()));
    }
  },
};

const summaries: Readonly<Record<WayName, string>> = {
  nuthatch: "createCache with near: 'hot', on a cluster of 3 shards with a replica each",
  bentocache: 'bentocache with its memory layer and bus, on a Redis Cluster of the same size',
  'get-then-set': 'ioredis: get, then set after a miss, on a Redis Cluster of the same size',
};

/** A library with its cluster and processes. */
class Player {
  readonly #way: WayName;
  readonly #cluster: RealCluster;
  readonly #urls: readonly string[];
  readonly #note: (text: string) => void;
  readonly #figure: (name: string, value: string) => void;
  readonly #database = new Database({ queryMs: QUERY_MS, connections: Number.POSITIVE_INFINITY });
  readonly #reads = new OldReads();
  readonly #readers: Application[] = [];
  readonly #deleteMs: number[] = [];
  #unacknowledged = 0;
  #isOver = false;
  readonly #destroyed = (): void => this.#cluster.destroy(false);

  private constructor(way: WayName, product: Product, cluster: RealCluster, screen: Screen, column: number) {
    this.#way = way;
    this.#cluster = cluster;
    const login = product.password === '' ? '' : `:${product.password}@`;
    this.#urls = cluster.nodes.all.map(({ host, port }) => `redis://${login}${host}:${port}`);
    this.#note = (text) => screen.note(column, text);
    this.#figure = (name, value) => screen.figure(column, name, value);
    process.once('exit', this.#destroyed);
  }

  static async start(way: WayName, screen: Screen, column: number): Promise<Player> {
    const product = way === 'nuthatch' ? nuthatch('primary', true) : redis();
    const network = await loopback(Array.from({ length: NODES }, (_, i) => `${way}${i + 1}`));
    const options = { product, network, nodes: NODES, shards: SHARDS, hasSmallDisks: false };
    const player = new Player(way, product, new RealCluster(options), screen, column);
    try {
      await player.#cluster.form();
      const problem = await player.#cluster.problem(() => false);
      if (problem !== undefined) throw new Error(problem);
      for (let i = 0; i < PROCESSES; i++) player.#readers.push(await player.#open());
    } catch (error) {
      await player.stop();
      throw error;
    }
    return player;
  }

  async play(): Promise<Facts> {
    await Promise.all(this.#readers.map((reader) => reader.tell(WATCH)));
    const changes = this.#change();
    try {
      this.#note('the price changes');
      await pause(CALM_MS);
      this.#tell();
      this.#note('processes are paused');
      for (let i = 0; i < FAULTS; i++) await this.#stopReader(i);
      this.#tell();
      this.#note('processes are killed');
      for (let i = 0; i < FAULTS; i++) await this.#killReader(i);
      this.#tell();
      await this.#killPrimary();
      await pause(CALM_MS);
    } finally {
      this.#isOver = true;
      await changes;
    }
    this.#tell();
    const { reads, old, known, oldForMs } = this.#reads;
    return {
      reads,
      'acknowledged deletes': this.#deleteMs.length,
      'deletes without acknowledgement': this.#unacknowledged,
      'old reads': old,
      // A cluster that is too busy to renew its leases answers like one without a primary.
      'of these known to the client': known,
      'old for at most, ms': oldForMs,
      'median delete, ms': median(this.#deleteMs),
      'slowest delete, ms': Math.max(...this.#deleteMs),
      'database queries': this.#database.queries,
    };
  }

  async stop(): Promise<void> {
    await Promise.all(this.#readers.map((reader) => reader.stop()));
    process.off('exit', this.#destroyed);
    this.#destroyed();
  }

  /** Changes the row and deletes the key, again and again. */
  async #change(): Promise<void> {
    const writer = await this.#open();
    while (!this.#isOver) {
      // Until the next delete begins, no acknowledgement is missing.
      this.#reads.judge(nowNs());
      this.#figure('stale reads', `${this.#reads.old} of ${this.#reads.reads}`);
      const version = this.#database.update(KEY);
      try {
        const { endNs, slowestMs } = await writer.tell({ kind: 'invalidate', key: KEY });
        this.#reads.deleted(version, endNs);
        this.#deleteMs.push(slowestMs);
      } catch {
        this.#unacknowledged++;
      }
      await pause(CHANGE_AFTER_MS);
    }
    this.#reads.judge(nowNs());
    await writer.stop();
  }

  #tell(): void {
    const { reads, old, oldForMs } = this.#reads;
    this.#note(`${old} of ${reads} reads were stale${old === 0 ? '' : `, for up to ${seconds(oldForMs)}`}`);
  }

  async #open(): Promise<Application> {
    const application = new Application(this.#database, (looks) => this.#reads.report(looks));
    const options = { urls: this.#urls, lifetimeMs: LIFETIME_MS, near: 'hot', maxLoads: 100 } as const;
    await application.tell({ kind: 'open', way: this.#way, options });
    return application;
  }

  async #stopReader(place: number): Promise<void> {
    this.#readers[place]?.signal('SIGSTOP');
    await pause(STOP_MS);
    this.#readers[place]?.signal('SIGCONT');
    await pause(BETWEEN_MS);
  }

  async #killReader(place: number): Promise<void> {
    this.#readers[place]?.signal('SIGKILL');
    const reader = await this.#open();
    this.#readers[place] = reader;
    await reader.tell(WATCH);
    await pause(BETWEEN_MS);
  }

  async #killPrimary(): Promise<void> {
    const slot = textSlot(KEY);
    let found: ChaosNode | undefined;
    await until(async () => (found = await this.#cluster.primaryOf(slot)) !== undefined, TAKEN_OVER_MS);
    if (found === undefined) throw new Error('no node knows the primary of the key');
    const primary = found;
    const killedMs = performance.now();
    this.#note('the primary of the key is killed');
    await this.#cluster.kill(primary, () =>
      until(async () => {
        const next = await this.#cluster.primaryOf(slot, primary);
        return next !== undefined && next !== primary;
      }, TAKEN_OVER_MS),
    );
    this.#note(`its replica has taken over after ${seconds(performance.now() - killedMs)}`);
  }
}
