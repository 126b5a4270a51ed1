/** An invalidation that nobody awaits reaches the servers, even if the process ends in the same tick. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { test } from 'vitest';
import { type CacheOptions, createCache } from '#layers/client';
import { certificate, privateKey } from '#src/engines/connection/certificate.testkit.js';
import { eventually } from '../harness/eventually.js';
import { freePort } from '../harness/ports.js';
import { missingRedis, startRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { clusterEngine, type ModelEngine, nodeEngine, redisEngine } from '../model/engines.js';

const WARNING = /\[NUTHATCH_EXIT_BEFORE_INVALIDATION\] NuthatchWarning: .* Await the call/;
/** A batch has at most 1,000 keys in flight. */
const MANY = 1_100;

/**
 * Each call must invalidate the values of the part whose prefix it has. They have the keys 0 to `keys - 1`, and the prefix as
 * their tag.
 */
const invalidations = [
  { prefix: 'a', keys: 1, call: 'part.delete(0)' },
  { prefix: 'b', keys: 1, call: 'part.expire(0)' },
  { prefix: 'c', keys: 20, call: "part.deleteByTag('c')" },
  { prefix: 'd', keys: 20, call: "part.expireByTag('d')" },
  { prefix: 'e', keys: MANY, call: `part.deleteMany([...Array(${MANY}).keys()])` },
  { prefix: 'f', keys: 1, call: "part.set(0, 'new'); part.delete(0)" },
  { prefix: 'g', keys: 1, call: "part.set(0, 'new', { tags: ['g'] }); part.delete(0)" },
  { prefix: 'h', keys: 20, call: "part.set(0, 'new', { tags: ['h'] }); part.deleteByTag('h')" },
];

for (const [name, start, skip] of [
  ['a node', () => serve(nodeEngine()), false],
  ['two independent nodes', () => serve(nodeEngine(2)), false],
  ['a cluster', () => serve(clusterEngine()), false],
  ['Redis', () => serve(redisEngine()), missingRedis()],
  ['a Redis Cluster', () => serve(redisEngine({ isCluster: true })), missingRedis()],
  ['Redis with TLS', redisWithTls, missingRedis()],
] as const) {
  test(`every invalidation of a key or a tag is sent on exit to ${name}`, skipFor(skip), async (t) => {
    const { options, stop } = await start();
    t.onTestFinished(stop);
    // A lone call and a mix of calls take different paths, because a write sends the tags that were collected before it.
    await assertSent(options, options, invalidations.slice(2, 3), 'process.exit(1)');
    await assertSent(options, options, invalidations, 'process.exit(1)');
  });
}

test(
  'an invalidation is sent over TLS, even if the previous reply has come very fast',
  skipFor(missingRedis()),
  async (t) => {
    const { options, stop } = await redisWithTls();
    t.onTestFinished(stop);
    // The process pauses right after its write, so the reply is there before the socket reports that write as complete.
    const call = `
    const earlier = part.delete('other');
    await new Promise((resolve) => process.nextTick(resolve));
    setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100));
    await earlier;
    part.delete(0)`;
    await assertSent(options, options, [{ prefix: 'a', keys: 1, call }], 'process.exit(1)');
  },
);

test('invalidations are also sent if the process crashes', async (t) => {
  const { options, stop } = await serve(nodeEngine());
  t.onTestFinished(stop);
  for (const end of ["throw new Error('crash')", "Promise.reject(new Error('crash'))"])
    await assertSent(options, options, invalidations, end);
});

test('invalidations are also sent to the other regions', async (t) => {
  const [own, other] = await Promise.all([serve(nodeEngine()), serve(nodeEngine())]);
  t.onTestFinished(async () => {
    await Promise.all([own.stop(), other.stop()]);
  });
  const options = { ...own.options, alsoInvalidate: other.options.nodes as string[] };
  await assertSent(options, other.options, invalidations.slice(0, 5), 'process.exit(1)');
});

test('the process warns if it exits before an invalidation is acknowledged, and only then', async (t) => {
  const { options, stop } = await serve(nodeEngine());
  t.onTestFinished(stop);
  for (const call of ["part('a:').clear()", "deleteByPrefix('a')", "delete('a')"])
    assert.match(await startScript(options, `cache.${call}; process.exit();`).finish(), WARNING, call);
  const awaited =
    "await cache.part('a:').clear(); await cache.delete('a'); await cache.deleteByTag('a'); process.exit();";
  assert.equal(await startScript(options, awaited).finish(), '');
  assert.equal(
    await startScript({ memory: { maxBytes: '8mb' } }, "cache.delete('a'); process.exit();").finish(),
    '',
  );
});

interface Servers {
  readonly options: CacheOptions;
  readonly stop: () => Promise<void>;
}

async function serve(starting: Promise<ModelEngine>): Promise<Servers> {
  const engine = await starting;
  return { options: engine.storage(1, false).options, stop: () => engine.stop() };
}

async function redisWithTls(): Promise<Servers> {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-exit-'));
  const [cert, key] = [join(directory, 'node.crt'), join(directory, 'node.key')];
  writeFileSync(cert, certificate);
  writeFileSync(key, privateKey);
  const port = await freePort();
  const files = ['--tls-cert-file', cert, '--tls-key-file', key];
  const server = await startRedis(['--tls-port', String(port), '--tls-auth-clients', 'no', ...files]);
  return {
    options: { url: `rediss://127.0.0.1:${port}`, connection: { tls: { rejectUnauthorized: false } } },
    async stop() {
      await server?.stop();
      rmSync(directory, { recursive: true });
    },
  };
}

/** Makes the calls in a process with the options `writer`, and checks their effect on a cache with the options `reader`. */
async function assertSent(
  writer: CacheOptions,
  reader: CacheOptions,
  calls: typeof invalidations,
  end: string,
): Promise<void> {
  await using cache = createCache({ ...reader, deadline: '10s', ttl: '1h', near: false });
  const keysOf = (count: number): number[] => [...Array(count).keys()];
  for (const { prefix, keys } of calls)
    await cache
      .part(`${prefix}:`)
      .setMany(new Map(keysOf(keys).map((key) => [key, 'old'])), { tags: [prefix] });
  const lines = calls.map(({ prefix, call }) => `{ const part = cache.part('${prefix}:'); ${call}; }`);
  // A server closes a connection whose replies it cannot deliver, even if it has not read all commands. To give it time for
  // many commands, the process blocks at the end of its `exit` event until its input is closed.
  const linger =
    "const { readFileSync } = await import('node:fs'); process.on('exit', () => readFileSync(0));";
  const script = startScript(writer, [calls.length > 1 ? linger : '', ...lines, end].join('\n'));
  await using _ = { [Symbol.asyncDispose]: async () => void (await script.finish()) };
  for (const { prefix, keys, call } of calls) {
    const isGone = async (): Promise<boolean> =>
      (await cache.part(`${prefix}:`).getMany(keysOf(keys))).every((value) => value === undefined);
    await eventually(isGone, `${call} has arrived after ${end}`);
  }
}

/**
 * Runs the body of an ES module in which `cache` is connected to all of its servers. `finish` closes the input of the process,
 * and resolves to its standard error.
 */
function startScript(options: CacheOptions, body: string): { finish(): Promise<string> } {
  const script = `
    const { createCache } = await import(${JSON.stringify(import.meta.resolve('#layers/client'))});
    const cache = createCache(${JSON.stringify({ ...options, deadline: '10s' })});
    await cache.deleteByPrefix('nothing');
    await cache.settled();
    ${body}`;
  const args = ['--input-type=module', '--eval', script];
  const running = promisify(execFile)(process.execPath, args, { timeout: 120_000 });
  const stderr = running.then(
    (ended) => ended.stderr,
    (error) => error.stderr,
  );
  return {
    finish() {
      running.child.stdin?.end();
      return stderr;
    },
  };
}
