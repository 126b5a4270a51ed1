/**
 * The chaos test: real nodes in their own namespaces, clients on both sides of a cut, and one fault after the other:
 *
 *   cluster healthy ──> fault ──> fault undone ──> cluster healthy ──> read all keys of the shard ──> next fault
 *
 * Some faults remove or add a shard, and strike while its slots move (see resize.ts).
 *
 * Client a is never cut off; client b is cut off with the primary. The seed determines the faults, but not the timing.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nowNs } from '../harness/rows.js';
import { Seeded } from '../harness/seeded.js';
import type { Load } from './callers.js';
import { Client } from './clients.js';
import { Cost, type Fault, type FaultName, resizes, type Victim } from './faults.js';
import { beginFlood, FLOODED_FLAGS } from './flood.js';
import { History } from './history.js';
import { keysOfShard, shardOf, slotOf, tagsFor } from './keys.js';
import { loopback } from './loopback.js';
import { type Net, Network, type Place } from './network.js';
import type { ChaosNode } from './nodes.js';
import { type Operation, operationsOf } from './operations.js';
import { nuthatch, ownersOf, type Product, type RedisOptions, redis } from './products.js';
import { pause, RealCluster, until } from './real-cluster.js';
import { beginResize } from './resize.js';
import { ownerOf } from './slots.js';
import { type ChaosVerdict, type Counted, verdictOf } from './verdict.js';

export interface ChaosOptions {
  readonly against: 'nuthatch' | 'redis';
  /** The server and its node timeout, if `against` is 'redis'. */
  readonly redis?: RedisOptions;
  /** The faults are repeated in this order. */
  readonly faults: readonly FaultName[];
  readonly rounds: number;
  readonly seed: number;
  readonly ackWrites: 'primary' | 'replica';
  readonly checksLease: boolean;
  /** The clients also take locks with a script. Redis is not expected to keep them. */
  readonly takesLocks?: boolean;
  /** Half of the keys are members of hashes, sets and sorted sets, with the same checks. */
  readonly usesCollections?: boolean;
  /** The nodes use `volatile-lru`, and are kept full. The keys of the test must survive that. Locks would not. */
  readonly isFlooded?: boolean;
  readonly cutMs: number;
  readonly keepsLogs: boolean;
  readonly endsWithViolation: boolean;
  readonly print: (line: string) => void;
  /** 'loopback': no cuts, and no root. Default: namespaces. */
  readonly network?: 'loopback';
  /** Is told about events as they happen. */
  readonly witness?: ChaosWitness;
}

export interface ChaosWitness {
  /** The clients start. */
  began(): void;
  /** `atNs`: on the clock of the operations. */
  struck(shard: number, place: string, atNs: number): void;
  /** A cut has ended, or a node restarts. */
  healed(atNs: number): void;
  well(): void;
  /** Client 1 is cut off with the primary. */
  operation(client: number, shard: number, one: Operation): void;
}

const SHARDS = 3;
const ALL_SHARDS = Array.from({ length: SHARDS }, (_, shard) => shard);
const NODES = 6;
const CLIENTS = 2;
/** Redis Cluster needs about 20 s. */
const TAKEN_OVER_MS = 60_000;
/** Faults that last until another node is primary. */
const TAKEN_OVER: readonly FaultName[] = ['kill', 'stop', 'cut', 'mute', 'deaf', 'full-disk'];
const HEIR_MS = 1000;
const STOP_MS = 5000;
const LINK_MS = 10_000;
const TERM_MS = 3000;
const SETTLE_MS = 500;
/** After their start voters accept no deposal for a while: see docs/internals/cluster.md. */
const BEGIN_MS = 3000;

export async function runChaos(options: ChaosOptions): Promise<ChaosVerdict> {
  const flags = options.isFlooded ? FLOODED_FLAGS : [];
  const product =
    options.against === 'redis'
      ? redis(options.redis)
      : nuthatch(options.ackWrites, options.checksLease, flags);
  const names = [...Array.from({ length: NODES }, (_, i) => `n${i + 1}`), 'ca', 'cb'];
  const network = options.network === 'loopback' ? await loopback(names) : new Network(names);
  const hasSmallDisks = options.faults.includes('full-disk');
  const cluster = new RealCluster({ product, network, nodes: NODES, shards: SHARDS, hasSmallDisks });
  const chaos = new Chaos(options, product, network, cluster);
  const end = (): void => chaos.end();
  process.once('exit', end);
  try {
    return await chaos.run();
  } finally {
    process.off('exit', end);
    end();
  }
}

class Chaos {
  readonly #options: ChaosOptions;
  readonly #product: Product;
  readonly #network: Net;
  readonly #cluster: RealCluster;
  readonly #random: Seeded;
  readonly #history = new History(CLIENTS);
  readonly #clients: Client[] = [];
  readonly #counted: Counted[] = [];
  readonly #problems: string[] = [];
  #tags: readonly string[] = [];
  #endFlood: (() => Promise<void>) | undefined;

  constructor(options: ChaosOptions, product: Product, network: Net, cluster: RealCluster) {
    this.#options = options;
    this.#product = product;
    this.#network = network;
    this.#cluster = cluster;
    this.#random = new Seeded(options.seed);
  }

  async run(): Promise<ChaosVerdict> {
    if (this.#options.keepsLogs)
      this.#options.print(`logs and timelines are in ${this.#cluster.nodes.folder}`);
    await this.#begin();
    const { faults, rounds, isFlooded } = this.#options;
    if (isFlooded) this.#endFlood = await beginFlood(this.#cluster, this.#product.password, this.#tags);
    for (let round = 0; round < rounds && !this.#isOver(); round++) {
      const name = faults[round % faults.length];
      await this.#episode(name);
    }
    await this.#endFlood?.();
    await Promise.all(this.#clients.map((client) => client.stop()));
    this.#history.check(Number.POSITIVE_INFINITY);
    return this.#verdict();
  }

  end(): void {
    void this.#endFlood?.();
    for (const client of this.#clients) client.kill();
    this.#cluster.destroy(this.#options.keepsLogs);
  }

  async #begin(): Promise<void> {
    const { all } = this.#cluster.nodes;
    await this.#cluster.form();
    if (!(await this.#isWell()))
      throw new Error(`the cluster does not become healthy: ${this.#problems.join('; ')}`);
    const owners = await ownersOf(this.#product, all);
    const primaries = [...new Set(owners.map(({ primary }) => primary))].sort((a, b) => a - b);
    this.#tags = tagsFor(SHARDS, (slot, shard) => ownerOf(owners, slot)?.primary === primaries[shard]);
    const load: Omit<Load, 'client'> = {
      nodes: all.map(({ host, port }) => ({ host, port })),
      tags: this.#tags,
      clients: CLIENTS,
      password: this.#product.password,
      isRedis: this.#product.isRedis,
      takesLocks: this.#options.takesLocks === true && !this.#product.isRedis,
      usesCollections: this.#options.usesCollections === true,
    };
    for (let number = 0; number < CLIENTS; number++) {
      const client = new Client(this.#network.places[NODES + number], number, (from, report) => {
        this.#history.tell(report.rows, from.number === 0);
        this.#history.locks.push(...report.locks);
        this.#tellWitness(from.number, report.rows);
      });
      this.#clients.push(client);
      client.begin({ ...load, client: number }, this.#options.seed * 1009 + number);
    }
    await pause(BEGIN_MS);
    this.#options.witness?.began();
  }

  #tellWitness(client: number, rows: Float64Array): void {
    const { witness } = this.#options;
    if (witness === undefined) return;
    for (const one of operationsOf(rows))
      witness.operation(client, shardOf(one.key, keysOfShard(CLIENTS)), one);
  }

  async #episode(name: FaultName): Promise<void> {
    await pause(SETTLE_MS + this.#random.below(SETTLE_MS));
    // A replica that is late now would change the experiment.
    await this.#isWell();
    const fromWallMs = Date.now();
    const victim = await this.#chooseVictim(name);
    if (typeof victim === 'string') {
      this.#problems.push(victim);
      return;
    }
    const { shard, affected, primary } = victim;
    const fromNs = nowNs();
    const cost = new Cost({ name, shard, node: primary.number, fromNs });
    this.#history.cost = { shard, cost };
    this.#options.witness?.struck(shard, primary.place.name, fromNs);
    const seesHeir = this.#seesHeir(primary);
    const toNs = await this.#inflict(name, primary, cost);
    this.#options.witness?.healed(nowNs());
    const hadHeir = await seesHeir;
    if (hadHeir && TAKEN_OVER.includes(name) && !cost.isTakenOver)
      this.#problems.push(`no node replaced ${primary.place.name}, although a replica was in sync`);
    const isWell = await this.#isWell();
    if (isWell) this.#options.witness?.well();
    const healedNs = nowNs();
    await this.#audit(resizes(name) ? ALL_SHARDS : affected);
    this.#history.cost = undefined;
    this.#history.check(Math.min(...this.#clients.map(({ toldNs }) => toldNs)));
    const told = await this.#product.timeline(this.#cluster.nodes.all, fromWallMs);
    const beganAnew = told.some((line) => line.includes('Proposing to restart shard'));
    const fault: Fault = {
      name,
      shard,
      affected,
      node: primary.number,
      fromNs,
      toNs,
      healedNs,
      hadHeir,
      beganAnew,
    };
    const gapMs = cost.gapMs(healedNs);
    this.#counted.push({ fault, gapMs, readMs: cost.readMs });
    const seconds = ((healedNs - fromNs) / 1e9).toFixed(1);
    this.#options.print(
      `${this.#counted.length}. ${name}, shard ${shard}, node ${primary.place.name}: no writes for ${gapMs.toFixed(0)} ms, healthy after ${seconds} s${hadHeir ? '' : ', no replica was in sync'}${beganAnew ? ', the shard started empty' : ''}`,
    );
    if (this.#options.keepsLogs) this.#keepTimeline(told);
    if (!isWell) this.#options.print(`not healthy: ${this.#problems.at(-1)}`);
  }

  /** Returns the primary to strike, or the reason why there is none. For a resize, it returns while slots are moving. */
  async #chooseVictim(name: FaultName): Promise<Victim | string> {
    const { all } = this.#cluster.nodes;
    const { password } = this.#product;
    if (resizes(name)) return beginResize({ all, password, tags: this.#tags }, this.#random.chance(0.5));
    const owners = await ownersOf(this.#product, all);
    const primaries = this.#tags.map((tag) => ownerOf(owners, slotOf(tag))?.primary);
    const shard = this.#random.below(SHARDS);
    const primary = all[primaries[shard] ?? -1];
    if (primary === undefined) return `no node knows the primary of shard ${shard}`;
    const affected = ALL_SHARDS.filter((one) => name === 'restart-all' || primaries[one] === primary.number);
    return { shard, affected, primary };
  }

  /** Called when earlier changes are agreed and no failover can have begun. */
  async #seesHeir(primary: ChaosNode): Promise<boolean> {
    await pause(HEIR_MS);
    return this.#product.hasReplicaInSync(primary, this.#cluster.nodes.all);
  }

  /** Beside the logs. */
  #keepTimeline(lines: readonly string[]): void {
    const file = join(this.#cluster.nodes.folder, `fault-${this.#counted.length}.txt`);
    writeFileSync(file, lines.map((line) => `${line}\n`).join(''));
  }

  /** Resolves with the time at which the fault happened. */
  async #inflict(name: FaultName, primary: ChaosNode, cost: Cost): Promise<number> {
    const { nodes } = this.#cluster;
    switch (name) {
      case 'resize':
        return nowNs();
      case 'kill':
      case 'resize-kill':
        return this.#kill(primary, cost);
      case 'bounce':
        return this.#kill(primary, undefined);
      case 'stop':
      case 'resize-stop':
        return this.#cluster.stop(primary, STOP_MS);
      case 'cut':
      case 'resize-cut':
        return this.#cluster.cut([primary.place, this.#clients[1].place], this.#options.cutMs);
      case 'mute':
        return this.#cutOneWay([primary.place], this.#outside(primary));
      case 'deaf':
        return this.#cutOneWay(this.#outside(primary), [primary.place]);
      case 'slow':
        this.#network.slow(primary.place);
        await pause(LINK_MS);
        this.#network.unslow(primary.place);
        // Until then it may be replaced at any time.
        return nowNs();
      case 'term':
        nodes.signal(primary, 'SIGTERM');
        await Promise.all([nodes.ended(primary), pause(TERM_MS)]);
        nodes.start(primary);
        return nowNs();
      case 'full-disk': {
        const other = this.#random.pick(nodes.all.filter((node) => node !== primary));
        const empty = nodes.fillDisk(other);
        const toNs = await this.#kill(primary, cost);
        empty();
        return toNs;
      }
      case 'restart-all':
        for (const node of nodes.all) nodes.signal(node, 'SIGKILL');
        await Promise.all(nodes.all.map((node) => nodes.ended(node)));
        for (const node of nodes.all) nodes.start(node);
        return nowNs();
    }
  }

  /** With a cost it restarts after the failover, otherwise at once. */
  #kill(node: ChaosNode, cost: Cost | undefined): Promise<number> {
    return this.#cluster.kill(node, async () => {
      if (cost === undefined) return;
      await until(async () => cost.isTakenOver, TAKEN_OVER_MS);
      await pause(this.#random.below(2 * SETTLE_MS));
    });
  }

  /** `to` receives nothing from `from`. */
  async #cutOneWay(from: readonly Place[], to: readonly Place[]): Promise<number> {
    for (const place of from) this.#network.mute(place, to);
    const toNs = nowNs();
    await pause(LINK_MS);
    for (const place of from) this.#network.unmute(place);
    return toNs;
  }

  /** All other nodes, and client a. */
  #outside(node: ChaosNode): Place[] {
    return [...this.#cluster.nodes.all.filter((one) => one !== node), this.#clients[0]].map(
      ({ place }) => place,
    );
  }

  async #isWell(): Promise<boolean> {
    const why = await this.#cluster.problem(() => this.#clients.some(({ ended }) => ended !== undefined));
    if (why !== undefined) this.#problems.push(why);
    return why === undefined;
  }

  async #audit(shards: readonly number[]): Promise<void> {
    for (const shard of shards) {
      const keys = this.#history.takeChanged(shard);
      if (!(await this.#clients[0].audit(keys)))
        this.#problems.push(`the keys of shard ${shard} cannot be read`);
    }
  }

  #isOver(): boolean {
    for (const { ended } of this.#clients) if (ended !== undefined) this.#problems.push(ended);
    if (this.#problems.length > 0) return true;
    return this.#options.endsWithViolation && this.#verdict().violations > 0;
  }

  #verdict(): ChaosVerdict {
    const errors = new Set(this.#clients.flatMap((client) => [...client.errors]));
    return verdictOf({
      name: this.#product.name,
      acksAll: this.#options.ackWrites === 'replica',
      counted: this.#counted,
      history: this.#history,
      problems: this.#problems,
      errors: [...errors],
    });
  }
}
