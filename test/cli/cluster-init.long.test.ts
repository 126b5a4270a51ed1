/** Creates a cluster from nodes on three loopback addresses: two that hold data, and a witness. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, it } from 'vitest';
import { freePort } from '../harness/ports.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';

const SECRET = 'a secret that only these nodes know';
/** All nodes use the same ports, each on its own address. */
const PORT = await freePort();
const BUS_PORT = await freePort();
const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
const addresses = hosts.map((host) => `${host}:${PORT}@${BUS_PORT}`);
const folder = mkdtempSync(join(tmpdir(), 'nuthatch-init-'));
const nodes: Command[] = [];
afterAll(async () => {
  for (const node of nodes) node.signal('SIGKILL');
  await Promise.all(nodes.map((node) => node.ended));
  rmSync(folder, { recursive: true });
});

async function start(host: string, more: readonly string[] = []): Promise<void> {
  const others = addresses.filter((address) => !address.startsWith(`${host}:`)).join(',');
  const ports = ['--port', String(PORT), '--bus-port', String(BUS_PORT)];
  const place = ['--host', host, ...ports, '--join', others, '--data', join(folder, host)];
  const variables = { NUTHATCH_CLUSTER_SECRET: SECRET };
  const node = new Command(['start', ...place, '--max-memory', '16mb', ...more], { variables });
  nodes.push(node);
  await node.printed(/ready on /);
}

const cluster = (...args: readonly string[]) => nuthatch(['cluster', ...args]);

describe('nuthatch cluster init', {
  ...skipFor(process.platform !== 'linux' && 'these tests need Linux'),
  timeout: 60_000,
}, () => {
  it('creates a healthy cluster from the named nodes, but only once', async () => {
    await Promise.all([start('127.0.0.1'), start('127.0.0.2'), start('127.0.0.3', ['--voter'])]);
    const waiting = await cluster('status', '--host', '127.0.0.2', '--port', String(PORT));
    assert.match(waiting.stdout, /^No cluster has been created yet\./);
    const tooMany = await cluster('init', '--shards', '2', ...addresses);
    assert.equal(tooMany.code, 1);
    assert.match(
      tooMany.stderr,
      /^A cluster of 2 shards with 1 replica each needs 4 data nodes, but you listed only 2\./,
    );

    const created = await cluster('init', ...addresses);
    assert.equal(created.code, 0, created.stderr);
    assert.match(
      created.stdout,
      /^The cluster was created\.\n\nok {2}1 shard with 1 replica each on 3 nodes\n/,
    );
    const doctor = await cluster('doctor', '--host', '127.0.0.3', '--port', String(PORT));
    assert.deepEqual(
      [doctor.stdout, doctor.code],
      [
        'ok  No problems or risks were found on 3 nodes.\n\nThere is too little data to estimate what more memory would save.\n',
        0,
      ],
    );
    const again = await cluster('init', ...addresses);
    assert.equal(again.code, 1);
    assert.match(again.stderr, /^127\.0\.0\.1:\d+@\d+ already belongs to the cluster/);
  });

  it('creates a cluster in which doctor finds full disks before any node has to write', async () => {
    // Each write to this device fails as on a full disk.
    for (const host of hosts) symlinkSync('/dev/full', join(folder, host, 'meta', 'probe.new'));
    const { code, stdout } = await cluster('doctor', '--json', '-p', String(PORT));
    assert.match(
      stdout,
      /3 of 3 voters cannot write to disk\. .* the next failure of a node will stop all writes/,
    );
    assert.match(stdout, /127\.0\.0\.2:\d+ cannot write to its data directory[^"]*ENOSPC/);
    assert.equal(code, 1);
  });

  it('creates a cluster in which doctor finds a replica with less memory than its primary', async () => {
    const status = JSON.parse((await cluster('status', '--json', '-p', String(PORT))).stdout);
    const [host] = status.shards[0].primary.address.split(':');
    await nuthatch(['call', '--host', host, '-p', String(PORT), 'CONFIG', 'SET', 'maxmemory', '64mb']);
    const { code, stdout } = await cluster('doctor', '--json', '-p', String(PORT));
    assert.match(
      stdout,
      /"risky","what":"The replica \S+ of shard 1 has less memory \(16\.0 MB\) than its primary \S+ \(64\.0 MB\)/,
    );
    assert.match(stdout, /with --max-memory 64mb/);
    assert.equal(code, 0);
  });
});
