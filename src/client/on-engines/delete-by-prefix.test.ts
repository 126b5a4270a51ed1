import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Argument } from '../../engines/connection/command-encoder.js';
import type { CallOptions } from '../../engines/connection/connection.js';
import type { CommandSender } from '../../engines/drivers/command-sender.js';
import { deleteByPrefix } from '../../engines/drivers/delete-by-prefix.js';
import { ClientError } from '../../engines/errors/errors.js';
import type { Reply } from '../../resp/index.js';
import { CacheWorld, read, watch } from '../cache-world.testkit.js';

const PAGE_MS = 100;
const DEADLINE_MS = 1_000;

/** A server that replies to each SCAN with one key, after PAGE_MS. */
class Server implements CommandSender {
  readonly keys: string[];
  readonly cursors: number[] = [];
  runId: string | undefined = 'first';
  failure: ClientError | undefined;
  readonly #world: CacheWorld;

  constructor(world: CacheWorld, count: number, name = 'k') {
    this.#world = world;
    this.keys = Array.from({ length: count }, (_, i) => name + i);
  }

  async call<B, R>(args: readonly Argument[], options?: CallOptions<B, R>): Promise<R> {
    if (this.failure !== undefined) throw this.failure;
    if (args[0] === 'INFO') return (this.runId === undefined ? '' : `run_id:${this.runId}\r\n`) as R;
    const at = Number(args[1]);
    this.cursors.push(at);
    const next = at + 1 < this.keys.length ? at + 1 : 0;
    const page: Reply[] = [
      Buffer.from(String(next)),
      this.keys.slice(at, at + 1).map((key) => Buffer.from(key)),
    ];
    return this.#world.after(PAGE_MS, () => options?.take?.(page as Reply<B>) as R);
  }
}

function clear(world: CacheWorld, caller: CommandSender, deleted: string[] = []): Promise<number> {
  const remove = (keys: Uint8Array[]) => keys.map(async (key) => Math.sign(deleted.push(String(key))));
  return deleteByPrefix(caller, { prefix: '', deadlineMs: DEADLINE_MS, time: world.time, remove });
}

/** Makes the connection fail for `outageMs` after five pages. */
async function interrupted(outageMs: number, runIds: readonly (string | undefined)[]) {
  const world = new CacheWorld();
  const server = new Server(world, 10);
  server.runId = runIds[0];
  const outcome = watch(clear(world, server));
  await world.pass(4.5 * PAGE_MS);
  server.failure = new ClientError('CONNECTION_LOST', 'the connection broke');
  await world.pass(outageMs);
  [server.failure, server.runId] = [undefined, runIds[1]];
  await world.pass(DEADLINE_MS);
  return {
    count: outcome.value,
    code: (outcome.error as ClientError | undefined)?.code,
    cursors: server.cursors,
  };
}

test('a scan may take longer than its deadline while it makes progress', async () => {
  const world = new CacheWorld();
  assert.equal(await read(world, clear(world, new Server(world, 50)), 50 * PAGE_MS), 50);
});

test('a scan continues from its cursor after a lost connection', async () => {
  const { count, cursors } = await interrupted(DEADLINE_MS / 2, ['first', 'first']);
  assert.equal(count, 10);
  assert.deepEqual(cursors, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
});

test('a scan fails if it cannot be sure that the same server process is replying', async () => {
  for (const runIds of [
    ['first', 'second'],
    [undefined, undefined],
  ]) {
    const { code, cursors } = await interrupted(DEADLINE_MS / 2, runIds);
    assert.equal(code, 'CONNECTION_LOST');
    assert.deepEqual(cursors, [0, 1, 2, 3, 4]);
  }
});

test('a scan fails if it makes no progress for the length of its deadline', async () => {
  assert.equal((await interrupted(2 * DEADLINE_MS, ['first', 'first'])).code, 'CONNECTION_LOST');
});

function clusterOf(servers: readonly Server[], haveMoved: () => boolean): CommandSender {
  return {
    call: () => assert.fail('a cluster has no SCAN'),
    primaries: async () => ({ callers: servers, haveMoved: async () => haveMoved() }),
  };
}

test('the primaries of a cluster are scanned in parallel', async () => {
  const world = new CacheWorld();
  const servers = ['a', 'b', 'c'].map((name) => new Server(world, 5, name));
  const cluster = clusterOf(servers, () => false);
  assert.equal(await read(world, clear(world, cluster), 5 * PAGE_MS), 15);
});

test('a key is found even if it moves to a primary that was already scanned', async () => {
  const world = new CacheWorld();
  const servers = [new Server(world, 0), new Server(world, 0)];
  const deleted: string[] = [];
  const cluster = clusterOf(servers, () => servers[0].keys.push('moved') > 0);
  await read(world, clear(world, cluster, deleted));
  assert.deepEqual(deleted, ['moved']);
});
