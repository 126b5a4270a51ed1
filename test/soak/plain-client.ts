/** Uses the cluster through ioredis. It keeps changing and checking hashes, sets and sorted sets, and can fill the memory. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from 'ioredis';
import type { ClusterEngine } from '../postgres/torture/engines.js';
import type { Journal } from './journal.js';
import { type Judge, nowMs } from './judge.js';

const TYPES = [
  { add: 'hset', remove: 'hdel', read: 'hkeys', range: [] },
  { add: 'sadd', remove: 'srem', read: 'smembers', range: [] },
  { add: 'zadd', remove: 'zrem', read: 'zrange', range: [0, -1] },
] as const;
const KEYS_PER_TYPE = 2;
const MEMBERS = 30;
const ROUND_MS = 200;
const FILLER = { value: Buffer.alloc(16_000), batch: 64, pauseMs: 100 };

export class PlainClient {
  readonly #client: Cluster;
  readonly #judge: Judge;
  readonly #journal: Journal;
  /** When the latest complete round of each key began. */
  readonly #checkedMs = new Map<string, number>();

  constructor({ cluster, password }: ClusterEngine, judge: Judge, journal: Journal) {
    const nodes = cluster.nodes.all.map(({ host, port }) => ({ host, port }));
    this.#client = new Cluster(nodes, { redisOptions: { password } }).on('error', () => {});
    this.#judge = judge;
    this.#journal = journal;
    for (const type of TYPES)
      for (let at = 0; at < KEYS_PER_TYPE; at++) void this.#keepChanging(`${type.add}:${at}`, type);
  }

  hasCheckedAllSince(ms: number): boolean {
    return Math.min(...this.#checkedMs.values()) > ms;
  }

  /** Writes up to 10 MB per second during the work, and deletes those values afterwards. */
  async whileFilling(work: () => Promise<void>): Promise<void> {
    const batches: string[][] = [];
    let isFilling = true;
    const fill = async (): Promise<void> => {
      for (; isFilling; await sleep(FILLER.pauseMs)) {
        const keys = Array.from({ length: FILLER.batch }, (_, at) => `filler:${batches.length}:${at}`);
        batches.push(keys);
        await Promise.all(keys.map((key) => this.#send('set', key, FILLER.value)));
      }
    };
    const filled = fill();
    try {
      await work();
    } finally {
      isFilling = false;
      await filled;
      for (const keys of batches) await Promise.all(keys.map((key) => this.#send('del', key)));
    }
  }

  /** Each round adds a member, removes the oldest one, and reads the whole collection. */
  async #keepChanging(key: string, { add, remove, read, range }: (typeof TYPES)[number]): Promise<void> {
    let previous = { members: [] as number[], startMs: nowMs() };
    for (let added = 0; ; added++, await sleep(ROUND_MS)) {
      this.#checkedMs.set(key, previous.startMs);
      const startMs = nowMs();
      const removed = added - MEMBERS;
      // A member is also its own value or score.
      await this.#send(add, key, added, added);
      await this.#send(remove, key, removed);
      const members = ((await this.#send(read, key, ...range)) as string[]).map(Number);
      const text = `${key} should have the members ${Math.max(0, removed + 1)} to ${added}, but has [${members}].`;
      if (!members.every((member) => member > removed && member <= added))
        this.#journal.fail('removed member has returned', () => text);
      if ([...previous.members, added].some((member) => member > removed && !members.includes(member)))
        this.#judge.add({
          kind: 'loss',
          source: 'ioredis',
          key,
          startMs: previous.startMs,
          endMs: nowMs(),
          text,
        });
      previous = { members, startMs };
      this.#journal.count('Collections changed and checked');
    }
  }

  /** Retries a command until it is acknowledged. */
  async #send(command: string, key: string, ...args: (number | Buffer)[]): Promise<unknown> {
    for (; ; await sleep(ROUND_MS)) {
      const startMs = nowMs();
      try {
        return await this.#client.call(command, key, ...args);
      } catch (error) {
        this.#judge.add({
          kind: 'error',
          source: 'ioredis',
          key,
          startMs,
          endMs: nowMs(),
          text: String(error),
        });
      }
    }
  }
}
