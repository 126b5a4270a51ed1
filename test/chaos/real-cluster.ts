/** A cluster of real nodes, and the faults that can be done to it. */
import { becomesTrue, type Condition } from '../harness/eventually.js';
import { nowNs } from '../harness/rows.js';
import type { Net, Place } from './network.js';
import { type ChaosNode, Nodes } from './nodes.js';
import { ask, ownersOf, type Product } from './products.js';
import { ownerOf } from './slots.js';

/** The guarantee is 10 s on an idle machine. */
const WELL_MS = 90_000;
const LOOK_MS = 250;

export interface RealClusterOptions {
  readonly product: Product;
  readonly network: Net;
  /** At the first places. */
  readonly nodes: number;
  readonly shards: number;
  /** Each node gets its own disk, which can be filled. */
  readonly hasSmallDisks: boolean;
}

export class RealCluster {
  readonly nodes: Nodes;
  readonly #product: Product;
  readonly #network: Net;
  readonly #shards: number;

  constructor({ product, network, nodes, shards, hasSmallDisks }: RealClusterOptions) {
    this.#product = product;
    this.#network = network;
    this.#shards = shards;
    this.nodes = new Nodes(product, network.places.slice(0, nodes), hasSmallDisks);
  }

  /** The cluster may not be healthy yet. */
  async form(): Promise<void> {
    const { all } = this.nodes;
    for (const node of all) this.nodes.start(node);
    const answers = (node: ChaosNode) => ask(node, this.#product.password, ['PING']);
    await until(
      async () => (await Promise.all(all.map(answers))).every((reply) => reply === 'PONG'),
      WELL_MS,
    );
    await this.#product.form(all, this.#shards);
  }

  /** Waits until every shard has a primary and all its replicas, or until `isOver`. Returns what is missing. */
  async problem(isOver: () => boolean): Promise<string | undefined> {
    let why: string | undefined;
    const isWell = await until(async () => {
      why = await this.#product.trouble(this.nodes.all, this.#shards);
      return why === undefined || isOver();
    }, WELL_MS);
    return isWell ? undefined : `not all is well within ${WELL_MS / 1000} s: ${why}`;
  }

  /** As the first node says that answers, except `but`. */
  async primaryOf(slot: number, but?: ChaosNode): Promise<ChaosNode | undefined> {
    const { all } = this.nodes;
    const owner = ownerOf(await ownersOf(this.#product, all, but), slot);
    return owner === undefined ? undefined : all[owner.primary];
  }

  // -- faults: each resolves when it is undone, with the time at which it happened

  /** It restarts after `gone`. */
  async kill(node: ChaosNode, gone: () => Promise<unknown>): Promise<number> {
    this.nodes.signal(node, 'SIGKILL');
    await this.nodes.ended(node);
    const toNs = nowNs();
    await gone();
    this.nodes.start(node);
    return toNs;
  }

  async stop(node: ChaosNode, ms: number): Promise<number> {
    this.nodes.signal(node, 'SIGSTOP');
    const toNs = nowNs();
    await pause(ms);
    this.nodes.signal(node, 'SIGCONT');
    return toNs;
  }

  /** They can still reach each other. */
  async cut(side: readonly Place[], ms: number): Promise<number> {
    this.#network.cutOff(side);
    const toNs = nowNs();
    await pause(ms);
    this.#network.heal(side);
    return toNs;
  }

  destroy(keepsLogs: boolean): void {
    this.nodes.destroy(keepsLogs);
    this.#network.destroy();
  }
}

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Polls slowly, because each check asks the nodes. Returns false after the timeout. */
export function until(condition: Condition, timeoutMs: number): Promise<boolean> {
  return becomesTrue(condition, { timeoutMs, intervalMs: LOOK_MS });
}
