/**
 * A cluster of each release is upgraded node by node while programs of both versions use it. No read fails or returns a
 * deleted value, every delete is acknowledged, and the data directories are taken over.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Cache, createCache } from '#layers/client';
import { buildRelease, missingRelease, RELEASES, type Release } from '../harness/releases.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';
import { freePort } from '../harness/servers.js';

const SECRET = 'a secret that only these nodes know';
const NODES = 4;
const KEYS = 50;
const HEALTHY_WITHIN_MS = 120_000;
const PAUSE_MS = 20;

let folder: string;
const running = new Map<string, Command>();
let release: Release | undefined;

afterEach(async () => {
  for (const node of running.values()) node.signal('SIGKILL');
  await Promise.all([...running.values()].map((node) => node.ended));
  running.clear();
  rmSync(folder, { recursive: true, force: true });
  release?.remove();
});

async function start(address: string, others: readonly string[], program?: string): Promise<void> {
  const [port, busPort] = address.replace('127.0.0.1:', '').split('@') as [string, string];
  const place = ['--port', port, '--bus-port', busPort, '--data', join(folder, port)];
  const args = ['start', ...place, '--join', others.join(','), '--max-memory', '32mb'];
  const node = new Command(args, {
    variables: { NUTHATCH_CLUSTER_SECRET: SECRET },
    ...(program !== undefined && { program }),
  });
  running.set(address, node);
  await node.printed(/ready on /);
}

/** Resolves when the doctor finds nothing wrong or risky. */
async function healthy(port: string): Promise<void> {
  for (const endMs = performance.now() + HEALTHY_WITHIN_MS; ; ) {
    const { code, stdout } = await nuthatch(['cluster', 'doctor', '--port', port]);
    if (code === 0) return;
    assert.ok(performance.now() < endMs, stdout);
    await sleep(10 * PAUSE_MS);
  }
}

/** A program that reads rows through its cache, and changes them in the database and then deletes them in the cache. */
class Program {
  reads = 0;
  changes = 0;
  readonly #cache: Cache;
  readonly #rows: number[];
  readonly #prefix: string;

  constructor(cache: Cache, prefix: string) {
    this.#cache = cache;
    this.#prefix = prefix;
    this.#rows = Array.from({ length: KEYS }, () => 0);
  }

  async run(isOver: () => boolean): Promise<void> {
    const works = this.#rows.map(async (_, row) => {
      while (!isOver()) {
        await this.#use(row);
        await sleep(PAUSE_MS);
      }
    });
    await Promise.all(works);
  }

  async #use(row: number): Promise<void> {
    const key = `${this.#prefix}:${row}`;
    const rows = this.#rows;
    assert.equal(
      await this.#cache.getOrLoad(key, () => rows[row]),
      rows[row],
      `${key} is as in the database`,
    );
    this.reads++;
    rows[row] = (rows[row] as number) + 1;
    await this.#cache.delete(key);
    this.changes++;
  }
}

for (const commit of RELEASES)
  test(`a cluster of ${commit} is upgraded while it is used`, { skip: missingRelease(commit) }, () =>
    upgrade(commit),
  );

async function upgrade(commit: string): Promise<void> {
  folder = mkdtempSync(join(tmpdir(), 'nuthatch-upgrade-'));
  release = await buildRelease(commit);
  const oldProgram = release.program;
  const addresses: string[] = [];
  for (let i = 0; i < NODES; i++) addresses.push(`127.0.0.1:${await freePort()}@${await freePort()}`);
  const ports = addresses.map((address) => /:(\d+)@/.exec(address)?.[1] as string);
  const others = (address: string) => addresses.filter((other) => other !== address);
  await Promise.all(addresses.map((address) => start(address, others(address), oldProgram)));
  const begun = await nuthatch(['cluster', 'init', '--shards', '2', ...addresses], { program: oldProgram });
  assert.equal(begun.code, 0, begun.stderr);
  await healthy(ports[0] as string);

  const nodes = ports.map((port) => `redis://127.0.0.1:${port}`);
  const options = { nodes, invalidationDeadline: '60s', near: { maxBytes: '1mb' } } as const;
  const caches = [createCache(options), release.createCache(options)];
  const programs = caches.map((cache, place) => new Program(cache, `program-${place}`));
  await Promise.all(caches.map((cache) => cache.ready()));
  await caches[0]?.set('kept', 'from before the upgrade', { ttl: '1d' });
  let isOver = false;
  const work = Promise.all(programs.map((program) => program.run(() => isOver)));
  // A failure is reported when the work is awaited, and ends the upgrade before.
  work.catch(() => {
    isOver = true;
  });

  for (const address of addresses) {
    if (isOver) break;
    running.get(address)?.signal('SIGTERM');
    assert.equal((await running.get(address)?.ended)?.code, 0);
    await start(address, others(address));
    await healthy(/:(\d+)@/.exec(address)?.[1] as string);
  }
  isOver = true;
  await work;
  for (const { reads, changes } of programs) assert.ok(reads > KEYS && changes > KEYS);
  assert.equal(await caches[1]?.get('kept'), 'from before the upgrade');
  for (const cache of caches) await cache.close();
}
