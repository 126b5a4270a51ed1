import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, it } from 'vitest';
import { nodeAddressText } from '../../admin/connection/node-address.js';
import { resolve } from '../../server/index.js';
import { clusterOptions, hasProcesses, isOfCluster } from '../settings/cluster-settings.js';
import { assignedSettings, type Flags, loadSettings } from '../settings/settings.js';
import { type MachinePlan, planMachine } from './machine-plan.js';
import { withFormerDirectory } from './node-directories.js';

const MB = 2 ** 20;
const root = mkdtempSync(join(tmpdir(), 'nuthatch-'));
afterAll(() => rmSync(root, { recursive: true }));

async function planOf(flags: Flags, cores = 4, memoryBytes = 8192 * MB): Promise<MachinePlan> {
  const { settings } = await loadSettings({ data: join(root, 'new'), ...flags }, {});
  return planMachine(settings, { cores, memory: { bytes: memoryBytes, file: undefined } });
}

/** Returns a data directory in which nodes have run from these subdirectories. */
function usedDirectory(...subdirectories: readonly string[]): string {
  const data = mkdtempSync(join(root, 'data-'));
  for (const name of subdirectories) {
    mkdirSync(join(data, name, 'meta'), { recursive: true });
    writeFileSync(join(data, name, 'meta', 'identity'), '');
  }
  return data;
}

describe('the nodes of --processes', () => {
  it('get consecutive ports, a directory each and an equal share of the memory', async () => {
    const { nodes, addresses } = await planOf({
      processes: '2',
      port: '7000',
      data: 'd',
      'max-memory': '64mb',
    });
    assert.deepEqual(addresses, ['127.0.0.1:7000', '127.0.0.1:7001']);
    assert.deepEqual(
      nodes.map((node) => [node.port, node['bus-port'], node.data, node['max-memory']]),
      [
        [7000, 17_000, join('d', '7000'), { bytes: 32 * MB }],
        [7001, 17_001, join('d', '7001'), { bytes: 32 * MB }],
      ],
    );
    assert.deepEqual((await planOf({ processes: 'auto' })).nodes[3]['max-memory'], { bytes: 1024 * MB });
  });

  it('may each use as much memory as a single node', async () => {
    const GB = 1024 * MB;
    const shareOf = async (flags: Flags) => (await planOf(flags, 4, 512 * GB)).nodes[0]['max-memory'];
    assert.deepEqual(await shareOf({ processes: '4', 'max-memory': '64gb' }), { bytes: 16 * GB });
    assert.deepEqual(await shareOf({ processes: '16' }), { bytes: 16 * GB });
    assert.deepEqual(await shareOf({ processes: 'auto' }), { bytes: 32 * GB });
    await assert.rejects(
      loadSettings({ 'max-memory': '64gb' }, {}),
      /--max-memory 64gb is too large for one node\. Use at most 32gb, or run several nodes with --processes/,
    );
  });

  it('are cluster nodes that start no processes themselves, even if there is only one', async () => {
    const [node, ...others] = (await planOf({ processes: '1' })).nodes;
    assert.deepEqual([isOfCluster(node), hasProcesses(node), others], [true, false, []]);
  });

  it('use the directories of single nodes by default', async () => {
    const { settings } = await loadSettings({ processes: '2', port: '23999' }, {});
    const [, second] = planMachine(settings, {
      cores: 1,
      memory: { bytes: 1024 * MB, file: undefined },
    }).nodes;
    assert.equal(second.data, join(resolve({ port: 24_000, cluster: {} }).cluster?.dataFolder ?? ''));
  });

  it('join each other at the announced address, and the other machines', async () => {
    const flags = {
      processes: '2',
      host: '::1',
      'announce-host': 'a',
      'bus-port': '9000',
      join: 'a@9000,b@9000',
    };
    const { nodes } = await planOf(flags);
    assert.deepEqual(
      nodes.map((node) => node.join.map(nodeAddressText)),
      [
        ['b:6379@9000', 'a:6380@9001'],
        ['b:6379@9000', 'a:6379@9000'],
      ],
    );
  });

  it('receive all other settings unchanged, including secrets that no environment variable could hold', async () => {
    const secret = 'with a \0 and a line break\n';
    const flags = { processes: '2', password: ' p ', 'cluster-secret': secret, zone: 'z', 'max-stale': '5s' };
    const [, sent] = (await planOf(flags)).nodes;
    const { settings } = assignedSettings(JSON.parse(JSON.stringify(sent)));
    assert.deepEqual(settings, sent);
    assert.deepEqual([settings.password, settings['max-stale']], [' p ', 5000]);
    assert.deepEqual([clusterOptions(settings)?.secret, clusterOptions(settings)?.zone], [secret, 'z']);
  });

  it('use the default for an option that an older supervisor does not know', () => {
    assert.equal(assignedSettings({ port: 7000 }).settings['log-level'], 'info');
  });

  it('are as many as cores and memory allow with auto, and one for a witness', async () => {
    const count = async (cores: number, memoryBytes: number, flags: Flags = {}) =>
      (await planOf({ processes: 'auto', ...flags }, cores, memoryBytes)).nodes.length;
    assert.equal(await count(6, 8192 * MB), 6);
    assert.equal(await count(64, 1024 * MB), 4);
    assert.equal(await count(64, 200 * MB), 1);
    assert.equal(await count(512, 2 ** 40), 256);
    assert.equal(await count(6, 8192 * MB, { voter: true }), 1);
  });

  it('are refused with the reason if they cannot work', async () => {
    const refusals: readonly [Flags, RegExp][] = [
      [
        { processes: '0' },
        /--processes 0 is too small\. Use a whole number from 1 to 256, or auto, or off\./,
      ],
      [{ processes: '2', port: '0' }, /--port 0 cannot be used with --processes 2/],
      [{ processes: 'auto', 'bus-port': '0' }, /--bus-port 0 cannot be used with --processes auto/],
      [{ processes: '2', 'free-port': true }, /--free-port true cannot be used in a cluster/],
      [{ processes: '2', voter: true }, /--processes 2 cannot be used for a witness/],
      [{ processes: '2', port: '55535' }, /the bus ports 65535 to 65536, but the highest port is 65535/],
      [
        { processes: '3', port: '7000', 'bus-port': '7002' },
        /7000 to 7002 and the bus ports 7002 to 7004, .* overlap/,
      ],
      [
        { processes: '3', 'max-memory': '5mb' },
        /is 5\.0 MB for all 3 nodes together, but each node needs at least 2\.0 MB/,
      ],
      [
        { processes: '2', 'max-memory': '65gb' },
        /is 65\.0 GB for all 2 nodes together, but a node can use at most 32\.0 GB/,
      ],
    ];
    for (const [flags, message] of refusals) await assert.rejects(planOf(flags), message);
  });
});

describe('a data directory that has been used before', () => {
  it('keeps all of its nodes with auto, even if the machine now has fewer cores', async () => {
    const { nodes, warnings } = await planOf(
      { processes: 'auto', data: usedDirectory('6379', '6380', '6381') },
      2,
    );
    assert.deepEqual([nodes.length, warnings], [3, []]);
  });

  it('causes a warning about the nodes that fewer processes or another port leave out', async () => {
    const data = usedDirectory('6379', '6380', '6381');
    assert.match(
      (await planOf({ processes: '2', data })).warnings.join(),
      /does not start: 6381\. .*cluster forget/,
    );
    assert.match(
      (await planOf({ processes: '3', port: '7000', data })).warnings.join(),
      /: 6379, 6380, 6381\./,
    );
    assert.deepEqual((await planOf({ processes: '4', data })).warnings, []);
  });

  it('keeps its node as the first one when --processes is added', async () => {
    const data = usedDirectory('.');
    const { nodes } = await planOf({ processes: '2', data });
    assert.deepEqual([nodes[0].data, nodes[1].data], [data, join(data, '6380')]);
  });

  it('keeps its first node when --processes is removed', async () => {
    const single = async (data: string) =>
      withFormerDirectory(await loadSettings({ cluster: true, data }, {}));
    const data = usedDirectory('6379', '6380');
    const { settings, warnings } = await single(data);
    assert.equal(settings.data, join(data, '6379'));
    assert.match(warnings.join(), /does not start: 6380\./);
    for (const own of [usedDirectory(), usedDirectory('.')])
      assert.equal((await single(own)).settings.data, own);
  });
});

describe('the HTTP ports of a machine', () => {
  const portsOf = async (flags: Flags): Promise<number[]> =>
    (await planOf({ processes: '3', ...flags })).nodes.map((node) => node['http-port']);

  it('are consecutive, or off on every node', async () => {
    assert.deepEqual(await portsOf({ 'http-port': '9379' }), [9379, 9380, 9381]);
    assert.deepEqual(await portsOf({}), [-1, -1, -1]);
  });

  it('must be known in advance, valid, and different from the other ports', async () => {
    for (const [port, problem] of [
      ['0', /--http-port 0 cannot be used with --processes/],
      ['65534', /HTTP ports 65534 to 65536, but the highest port/],
      ['6379', /is the same as the client port/],
      ['6381', /overlap/],
      ['16377', /overlap/],
    ] as const)
      await assert.rejects(portsOf({ 'http-port': port }), problem);
  });
});
