/** A process that has finished its work exits, although its cache is still open and keeps trying to connect. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, test } from 'vitest';
import type { CacheOptions } from '#layers/client';

const job = fileURLToPath(new URL('./finished-job.js', import.meta.url));
/** Distinguishes a hang from a busy machine. */
const LIMIT_MS = 60_000;

const outages: Readonly<Record<string, (addresses: readonly string[]) => CacheOptions>> = {
  'its servers are silent': (addresses) => ({ nodes: addresses }),
  'name lookups hang': (addresses) => ({ url: addresses[0].replace('127.0.0.1', 'localhost') }),
};

describe('a finished job exits', { concurrent: true }, () => {
  for (const [outage, optionsOf] of Object.entries(outages)) {
    test(`while ${outage}`, async (t) => {
      const servers = Array.from({ length: 12 }, () =>
        createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1'),
      );
      t.onTestFinished(() => {
        for (const server of servers) server.close();
      });
      await Promise.all(servers.map((server) => once(server, 'listening')));
      const addresses = servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`);
      await promisify(execFile)(process.execPath, [job, JSON.stringify(optionsOf(addresses))], {
        timeout: LIMIT_MS,
      });
    });
  }
});
