/**
 * Clients add and remove members of hashes, sets and sorted sets, while a primary is killed and slots move. After each
 * removal, a client reads its whole collection, so every removal is checked again in each later round. `--verbose` shows
 * the counts.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'vitest';
import { tagsFor } from '../chaos/keys.js';
import { Links, NoAnswer, type NodeAddress, Unreachable } from '../chaos/links.js';
import { ask, newestTopology } from '../chaos/products.js';
import { ownerOf, readSlots } from '../chaos/slots.js';
import { replyTimeoutMs } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import type { Plain } from '../harness/frames.js';
import { Loops } from '../harness/loops.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { isFullRun, sized } from '../harness/test-size.js';

const TYPES = [
  { add: 'HSET', remove: 'HDEL', read: (key: string) => ['HKEYS', key] },
  { add: 'SADD', remove: 'SREM', read: (key: string) => ['SMEMBERS', key] },
  { add: 'ZADD', remove: 'ZREM', read: (key: string) => ['ZRANGE', key, '0', '-1'] },
];
/** The number of keys for each type and shard. */
const KEYS = sized({ usual: 1, full: 4 });
const MEMBERS = 30;
/** The number of TTL changes in one pipeline. */
const RENEWALS = sized({ usual: 100, full: 1_000 });
const RETRY_MS = 50;

test('no acknowledged removal of a member is undone by a failover or a resize', async (t) => {
  const cluster = new ProcessCluster();
  const loops = new Loops();
  const clients: RetryingClient[] = [];
  t.onTestFinished(async () => {
    loops.stop();
    for (const client of clients) client.close();
    await cluster.stop();
  });
  await cluster.create(2);
  const nodes = cluster.nodes.map(({ port }) => ({ host: '127.0.0.1', port }));
  let slots: Plain | undefined;
  await eventually(async () => {
    slots = await ask(nodes[0], '', ['CLUSTER', 'SLOTS']);
    return Array.isArray(slots);
  });
  const owners = readSlots(slots as Plain[], nodes);
  const primaries = [...new Set(owners.map(({ primary }) => primary))];
  const tags = tagsFor(2, (slot, shard) => ownerOf(owners, slot)?.primary === primaries[shard]);

  const checked: Record<string, number> = { HDEL: 0, SREM: 0, ZREM: 0 };
  for (const { add, remove, read } of TYPES)
    for (let i = 0; i < 2 * KEYS; i++) {
      const key = `{${tags[i % 2]}}:${remove}:${i}`;
      const client = new RetryingClient(nodes);
      clients.push(client);
      loops.repeat(key, async (round) => {
        const members = Array.from({ length: MEMBERS }, (_, n) => String(round + n));
        const added = round === 1 ? ['0', ...members] : members.slice(-1);
        // A member is also its own value or score. The removal waits for the replica, so the addition cannot be lost either.
        await client.send(
          [add, key, ...added.flatMap((one) => [one, one])],
          [remove, key, String(round - 1)],
        );
        const [found] = await client.send(read(key));
        assert.deepEqual(new Set(found), new Set(members));
        checked[remove]++;
      });
    }
  const check = async (when: string): Promise<void> => {
    await loops.check();
    const counts = Object.entries(checked).map(([command, count]) => `${count} ${command}`);
    console.log(`${when}: ${counts.join(', ')} acknowledged and checked, none undone, no member lost.`);
  };
  await check('Before the faults');

  const killed = cluster.nodes[primaries[1]];
  const areInSync = async (): Promise<boolean> =>
    (await newestTopology(nodes, ''))?.shards.every(({ replicas }) => replicas[0]?.isInSync) === true;
  await eventually(areInSync, 'the replicas are in sync', { intervalMs: RETRY_MS });
  await killed.stop('SIGKILL');
  await check('After the failover');
  await killed.start({});
  await cluster.healthy();
  // Packages renew the TTL of a tag's set with every write. If each renewal sent the set, the move could not keep up.
  const tagger = new RetryingClient(nodes);
  clients.push(tagger);
  const tagSets = tags.map((tag) => `{${tag}}:tag`);
  const listed = Array.from({ length: 1_000 }, (_, n) => String(n).padStart(40, '0'));
  for (const key of tagSets) await tagger.send(['SADD', key, 'gone', ...listed], ['SREM', key, 'gone']);
  loops.repeat('the sets of tags', async () => {
    for (const key of tagSets) {
      const writes = listed.slice(0, RENEWALS).flatMap((member) => [
        ['SADD', key, member],
        ['EXPIRE', key, '3600'],
      ]);
      const [count] = await tagger.send(['SCARD', key], ...writes);
      assert.equal(Number(count), listed.length);
    }
  });
  await cluster.resize('remove-shard', '2');
  await check('After removing a shard');
  if (!isFullRun) return;
  await cluster.resize('add-shard');
  await check('After adding a shard');
});

/** Sends commands again until one node has acknowledged all of them. */
class RetryingClient {
  readonly #links: Links;
  #node = 0;
  #isClosed = false;

  constructor(nodes: readonly NodeAddress[]) {
    this.#links = new Links(nodes, []);
  }

  async send(...commands: string[][]): Promise<readonly Plain[]> {
    for (; !this.#isClosed; await sleep(RETRY_MS)) {
      try {
        await this.#links.reach(this.#node);
        const replies = await this.#links.ask(this.#node, commands, replyTimeoutMs);
        const error = replies.find((reply) => typeof reply === 'string' && reply.startsWith('-'));
        if (error === undefined) return replies;
        assert.match(String(error), /^-(MOVED|CLUSTERDOWN|READONLY|MASTERDOWN|LOADING|CUTOFF|UNCERTAIN) /);
      } catch (error) {
        if (!(error instanceof Unreachable || error instanceof NoAnswer)) throw error;
      }
      this.#node = this.#links.after(this.#node);
    }
    throw new Error('The client has been closed.');
  }

  close(): void {
    this.#isClosed = true;
    this.#links.close();
  }
}
