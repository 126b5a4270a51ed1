// `npm run tool -- compatibility-failover` runs redlock and a rate limiter on a cluster whose primary is killed. The exit code is 1
// if a lock gets a second holder, or if the limiter forgets a request that it has allowed.
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from 'ioredis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import Redlock from 'redlock';
import { ProcessCluster } from '../../../dist/test/harness/process-cluster.js';

const HOUR_S = 3600;
const CALLERS = 4;
const BEFORE_KILL_MS = 2000;
const AFTER_KILL_MS = 6000;

const cluster = new ProcessCluster();
try {
  await cluster.create(2);
  process.exitCode = (await runThroughFailover()) ? 0 : 1;
} finally {
  await cluster.stop();
}

async function runThroughFailover() {
  const seeds = cluster.nodes.map(({ port }) => ({ host: '127.0.0.1', port }));
  const redis = new Cluster(seeds, { maxRedirections: 100 }).on('error', () => {});
  const redlock = new Redlock([redis], { retryCount: 0 }).on('clientError', () => {});
  const limiter = new RateLimiterRedis({ storeClient: redis, points: 1e9, duration: HOUR_S });
  const takes = (name) =>
    redlock.lock(name, 1000 * HOUR_S).then(
      () => true,
      () => false,
    );
  const locks = [];
  const counts = [];
  let [attempts, failures, longestMs, isOver] = [0, 0, 0, false];
  const call = async () => {
    while (!isOver) {
      const [name, startMs] = [`{user}:lock:${attempts++}`, performance.now()];
      if (await takes(name)) locks.push(name);
      else failures++;
      await limiter.consume('{user}').then(
        ({ consumedPoints }) => counts.push(consumedPoints),
        () => failures++,
      );
      longestMs = Math.max(longestMs, performance.now() - startMs);
    }
  };

  const slot = await redis.cluster('KEYSLOT', 'user');
  const [, , [, primaryPort]] = (await redis.cluster('SLOTS')).find(
    ([first, last]) => first <= slot && slot <= last,
  );
  const callers = Array.from({ length: CALLERS }, call);
  await sleep(BEFORE_KILL_MS);
  await cluster.nodes.find(({ port }) => port === primaryPort).stop('SIGKILL');
  const before = { locks: locks.length, counts: counts.length };
  await sleep(AFTER_KILL_MS);
  isOver = true;
  await Promise.all(callers);
  const heldTwice = (await Promise.all(locks.map(takes))).filter(Boolean).length;
  const forgotten = counts.length - new Set(counts).size;
  redis.disconnect();

  console.log(
    `The primary was killed. ${failures} calls failed, and the longest wait was ${Math.round(longestMs)} ms.`,
  );
  console.log(
    `redlock: ${before.locks} locks before the kill, ${locks.length - before.locks} after it, ${heldTwice} granted twice.`,
  );
  console.log(
    `rate-limiter-flexible: ${before.counts} requests before the kill, ${counts.length - before.counts} after it, ${forgotten} forgotten.`,
  );
  return heldTwice === 0 && forgotten === 0 && locks.length > before.locks;
}
