/**
 * The application that is measured: a `node:http` server that reads three products for each request.
 *
 *   GET /4/17/9      reads the products 4, 17 and 9 concurrently
 *   GET /4/17/9/2    first invalidates the product 2, and awaits that
 *
 * The response is `[time, id, version, id, version, id, version]`. The time is taken after the invalidation and before
 * the reads, from the monotonic clock that all processes share. An error ends the process, and with it the benchmark.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Session } from 'node:inspector/promises';
import type { AddressInfo } from 'node:net';
import { type CacheSetup, openCache } from './caches.js';
import { Database } from './database.js';

export interface ApplicationSetup extends CacheSetup {
  readonly databasePath: string;
}

/** After the setup, the process answers these messages. */
export type Question = 'port' | 'loads' | 'start profile' | 'stop profile';

const SAMPLING_INTERVAL_US = 250;

const [setup] = (await once(process, 'message')) as [ApplicationSetup];
const database = new Database(setup.databasePath);
const cache = await openCache(setup, (id) => database.load(id));

// The connections of the references are idle while another row starts or is profiled.
const withoutTimeouts = { keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 };
const server = createServer(withoutTimeouts, async (request, response) => {
  const [, first, second, third, changed] = (request.url as string).split('/');
  if (changed !== undefined) await cache.invalidate(Number(changed));
  const timeNs = Number(process.hrtime.bigint());
  const [a, b, c] = await Promise.all([
    cache.read(Number(first)),
    cache.read(Number(second)),
    cache.read(Number(third)),
  ]);
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify([timeNs, a.id, a.version, b.id, b.version, c.id, c.version]));
});
await once(server.listen(0, '127.0.0.1'), 'listening');

const inspector = new Session();
const answers: Record<Question, () => unknown> = {
  port: () => (server.address() as AddressInfo).port,
  loads: () => database.loads,
  'start profile': async () => {
    inspector.connect();
    await inspector.post('Profiler.enable');
    await inspector.post('Profiler.setSamplingInterval', { interval: SAMPLING_INTERVAL_US });
    return inspector.post('Profiler.start');
  },
  'stop profile': async () => {
    const { profile } = await inspector.post('Profiler.stop');
    inspector.disconnect();
    return profile;
  },
};
process.on('message', async (question: Question) => process.send?.(await answers[question]()));
process.on('disconnect', () => process.exit());
process.send?.('ready');
