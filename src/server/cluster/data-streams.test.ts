/** Streams share the client port with clients. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { type TestContext, test } from 'vitest';
import { eventually as poll } from '#test/harness/eventually.js';
import type { NodeOptions } from '../config/options.js';
import { authority, nodeTls } from '../connection/certificates.testkit.js';
import { type RunningNode, startNode } from '../node.js';
import { closeAtEnd, eventually, hostOptions, SECRET } from './clusters.testkit.js';

const log = { debug() {}, info() {}, warn() {}, error() {} };

async function twoNodes(t: TestContext, options: NodeOptions): Promise<RunningNode[]> {
  const nodes: RunningNode[] = [];
  for (let i = 0; i < 2; i++) {
    const join = nodes.map(({ cluster }) => `127.0.0.1:${cluster?.busPort}`);
    const cluster = { ...options.cluster, join, secret: SECRET, dataFolder: hostOptions(t).folder };
    const node = await startNode({ ...options, port: 0, maxMemoryBytes: 2 ** 25, log, cluster });
    closeAtEnd(t, () => node.stop());
    nodes.push(node);
  }
  return nodes;
}

async function replicates(nodes: readonly RunningNode[]): Promise<void> {
  const addresses = nodes.map(({ port }) => `127.0.0.1:${port}`);
  for (const { cluster } of nodes) await cluster?.begin({ shards: 1, replicas: 1, addresses });
  const connections = async (): Promise<string> =>
    (await Promise.all(nodes.map(({ cluster }) => cluster?.status())))
      .map((one) => one?.bus?.connections)
      .join();
  // One for messages and one for replication, in each direction.
  await poll(async () => (await connections()) === '4,4', 'both nodes have streams');
}

test('a node that has no room for clients refuses them, and still accepts streams', async (t) => {
  const nodes = await twoNodes(t, { maxClients: 1 });
  for (const { port } of nodes) connect(port, '127.0.0.1').on('error', () => {});
  await eventually(() => nodes.every((node) => node.traffic().clients === 1));
  for (const request of ['', 'PING\r\n']) {
    const refused = connect(nodes[0].port, '127.0.0.1').on('error', () => {});
    refused.write(request);
    assert.match(String(await once(refused, 'data')), /max number of clients reached/);
  }
  await replicates(nodes);
});

test('a stream does not count as a client, and needs no password', async (t) => {
  const nodes = await twoNodes(t, { password: 'only for clients' });
  await replicates(nodes);
  assert.ok(nodes.every((node) => node.traffic().clients === 0));
});

for (const busTls of ['off', 'require'] as const) {
  test(`streams reach a port that requires certificates of clients, with busTls ${busTls}`, async (t) => {
    const tls = { ...nodeTls, ca: authority, clientCertificates: 'required' } as const;
    const nodes = await twoNodes(t, { tls, cluster: { busTls } });
    await replicates(nodes);
    assert.equal((await nodes[0].cluster?.status())?.bus?.plainConnections, busTls === 'off' ? 4 : 0);
  });
}
