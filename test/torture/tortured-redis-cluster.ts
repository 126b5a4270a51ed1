/**
 * A real cluster of Redis or Valkey servers whose slots always move: first the empty slot, so that callers are sent to
 * its new node for each missing key (ASK), then the keys one by one, then the slot is its (MOVED).
 *
 * With `killsPrimaries` a primary is killed every KILL_MS, and comes back as a replica of its successor. Replication is
 * asynchronous, so what it acknowledged in its last moment may be lost: `lost` reports when that was, and which keys
 * may be affected. No slot moves while it is replaced, since Redis does not keep the state of a move through that.
 */
import { textSlot } from '#layers/base';
import { RedisCluster } from '../harness/redis-cluster.js';
import { nowNs } from '../harness/rows.js';
import type { Seeded } from '../harness/seeded.js';
import { namesOf } from './operations.js';
import type { TorturedServer } from './server.js';

const LONGEST_MOVE_PAUSE_MS = 60;
const KILL_MS = 10_000;
/** For the last moves to reach the replicas. */
const BEFORE_KILL_MS = 1_000;
const AWAY_MS = 1_000;
/** Reads that no node answers may join a load of this process that began before. */
const MAX_STALE_MS = 1_500;

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export interface RedisClusterTorture {
  readonly program: string;
  readonly keys: number;
  readonly killsPrimaries: boolean;
}

export class TorturedRedisCluster implements TorturedServer {
  readonly maxStaleMs: number;
  readonly losesNodes: boolean;
  ended: string | undefined;
  lost: TorturedServer['lost'];
  readonly #cluster: RedisCluster;
  readonly #random: Seeded;
  readonly #keys: readonly number[];
  readonly #counts = { moves: 0, kills: 0 };
  #isEnding = false;
  #underWay: Promise<void> = Promise.resolve();

  private constructor(cluster: RedisCluster, random: Seeded, { keys, killsPrimaries }: RedisClusterTorture) {
    this.#cluster = cluster;
    this.#random = random;
    this.#keys = Array.from({ length: keys }, (_, key) => key);
    this.losesNodes = killsPrimaries;
    this.maxStaleMs = killsPrimaries ? MAX_STALE_MS : 0;
  }

  static async start(random: Seeded, torture: RedisClusterTorture): Promise<TorturedRedisCluster> {
    const cluster = await RedisCluster.start(torture.program);
    const all = new TorturedRedisCluster(cluster, random, torture);
    all.#underWay = all.#torture().catch((error: Error) => {
      all.ended = error.message;
    });
    return all;
  }

  get urls(): readonly string[] {
    return this.#cluster.urls;
  }

  prefixOf(): readonly string[] {
    return [];
  }

  get story(): string {
    const { moves, kills } = this.#counts;
    return `${moves} slots moved, ${kills} primaries killed`;
  }

  async rest(): Promise<void> {
    this.#isEnding = true;
    await this.#underWay;
  }

  async stop(): Promise<void> {
    this.#isEnding = true;
    await this.#underWay;
    await this.#cluster.stop();
  }

  async #torture(): Promise<void> {
    let killMs = performance.now() + KILL_MS;
    while (!this.#isEnding) {
      if (this.losesNodes && performance.now() >= killMs) {
        await this.#kill();
        killMs = performance.now() + KILL_MS;
      } else await this.#move();
    }
  }

  async #move(): Promise<void> {
    const slot = this.#drawSlot();
    const from = await this.#cluster.ownerOf(slot);
    const others = (await this.#cluster.primaries()).filter((node) => node !== from);
    if (from === undefined || others.length === 0) return;
    const to = this.#random.pick(others);
    this.#counts.moves++;
    await this.#cluster.beginMove(slot, from, to);
    await pause(this.#random.below(LONGEST_MOVE_PAUSE_MS));
    for (const key of new Set(this.#keys.flatMap(namesOf).filter((name) => textSlot(name) === slot))) {
      await this.#cluster.migrate(from, to, [key]);
      await pause(this.#random.below(LONGEST_MOVE_PAUSE_MS));
    }
    // Whatever else is there.
    await this.#cluster.moveRest(slot, from, to);
  }

  async #kill(): Promise<void> {
    await pause(BEFORE_KILL_MS);
    const slot = this.#drawSlot();
    const primary = await this.#cluster.ownerOf(slot);
    if (primary === undefined) return;
    const owned = await this.#cluster.slotsOf(primary);
    this.#counts.kills++;
    await this.#cluster.kill(primary);
    const isAffected = (key: number): boolean => namesOf(key).some((name) => owned.has(textSlot(name)));
    this.lost?.(new Set(this.#keys.filter(isAffected)), nowNs());
    await this.#cluster.replaced(slot, primary);
    await pause(AWAY_MS);
    await this.#cluster.restart(primary);
    await this.#cluster.ready();
  }

  #drawSlot(): number {
    return textSlot(this.#random.pick(namesOf(this.#random.pick(this.#keys))));
  }
}
