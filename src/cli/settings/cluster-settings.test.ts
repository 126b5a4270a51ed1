import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { resolve } from '../../server/index.js';
import { clusterOptions } from './cluster-settings.js';
import { type Flags, loadSettings, SettingsError } from './settings.js';
import type { Variables } from './variables.js';

const SECRET = '0123456789abcdef';

async function problemsOf(flags: Flags, variables: Variables = {}): Promise<string> {
  try {
    await loadSettings(flags, variables);
  } catch (error) {
    assert.ok(error instanceof SettingsError);
    return error.problems.join('\n');
  }
  return 'none';
}

async function optionsOf(flags: Flags) {
  return clusterOptions((await loadSettings(flags, {})).settings);
}

describe('settings of a cluster node', () => {
  it('cause a warning and have no effect on a standalone node', async () => {
    assert.equal(await optionsOf({}), undefined);
    const { settings, warnings } = await loadSettings({ zone: 'a' }, { NUTHATCH_CLUSTER_SECRET: SECRET });
    assert.equal(clusterOptions(settings), undefined);
    assert.deepEqual(warnings, [
      'NUTHATCH_CLUSTER_SECRET has no effect without --cluster or --join.',
      '--zone a has no effect without --cluster or --join.',
    ]);
  });

  it('include a liveness port, whose warning asks for --processes', async () => {
    for (const cluster of [false, true]) {
      const { warnings } = await loadSettings({ 'liveness-port': '9378', ...(cluster && { cluster }) }, {});
      assert.match(warnings.join(), /^--liveness-port 9378 has no effect without --processes/);
    }
    await assert.rejects(loadSettings({ 'liveness-port': '0' }, {}), /a port from 1 to 65535, or off/);
  });

  it('are not reported as having no effect if --join is set but invalid', async () => {
    await assert.rejects(loadSettings({ join: 'a_b', zone: 'a' }, {}), ({ message }: Error) => {
      assert.match(message, /"a_b", which is not a valid node address/);
      assert.doesNotMatch(message, /has no effect/);
      return true;
    });
  });

  it('take effect if cluster, join or voter is set', async () => {
    const plain = { join: [], secret: '', secondarySecret: '', busTls: 'off', zone: '', isWitness: false };
    assert.deepEqual(await optionsOf({ cluster: true }), plain);
    assert.deepEqual(await optionsOf({ voter: true }), { ...plain, isWitness: true });
    const join = '10.0.0.1:7000,b,[::1]:1@2';
    assert.deepEqual(await optionsOf({ join }), {
      ...plain,
      join: ['10.0.0.1:17000', 'b:16379', '[::1]:2'],
    });
    const all = await optionsOf({
      cluster: true,
      zone: 'rack-1',
      data: './d',
      'bus-port': '9',
      'announce-host': 'b',
      'cluster-secret': SECRET,
      'max-stale': 'always',
    });
    assert.deepEqual(all, {
      ...plain,
      secret: SECRET,
      zone: 'rack-1',
      dataFolder: './d',
      busPort: 9,
      announceHost: 'b',
    });
    for (const cluster of [all, await optionsOf({ join }), await optionsOf({ cluster: true })])
      assert.ok(resolve({ port: 7000, cluster }).cluster);
  });

  it('cause a warning if other machines cannot connect to this node', async () => {
    const joins = async (join: string) => (await loadSettings({ join }, {})).warnings;
    const [warning] = await joins('127.0.0.1:7001,10.0.0.2');
    assert.match(
      warning ?? '',
      /^--join .*refers to 10\.0\.0\.2, .* at 127\.0\.0\.1\. Set --host to an address that other machines can reach\.$/,
    );
    assert.deepEqual(await joins('127.0.0.1:7001,localhost:7002'), []);
  });

  it('are checked together, and problems name the flag or variable', async () => {
    const flags = { cluster: true, host: '0.0.0.0', port: '60000', 'free-port': true, password: 'x' };
    const problems = await problemsOf(flags, { NUTHATCH_ZONE: 'two words' });
    assert.match(problems, /^NUTHATCH_ZONE="two words" is not a valid name/m);
    assert.match(
      problems,
      /^--port 60000 is too high for the default bus port.*Set --bus-port, or use a lower port\.$/m,
    );
    assert.match(problems, /^--host 0\.0\.0\.0 listens on all addresses.*--announce-host\.$/m);
    assert.match(problems, /^--host 0\.0\.0\.0 can be reached.*NUTHATCH_CLUSTER_SECRET/m);
    assert.match(problems, /^--free-port true cannot be used in a cluster/m);
    assert.match(
      await problemsOf({ join: 'a,b_c' }),
      /^--join a,b_c contains "b_c", which is not a valid node address/,
    );
    assert.match(
      await problemsOf({ cluster: true, port: '7', 'bus-port': '7' }),
      /^--bus-port 7 is the same as the client port/,
    );
    assert.match(
      await problemsOf({ cluster: true, 'announce-host': '::' }),
      /^--announce-host :: is a wildcard address/,
    );
  });

  it('require a long secret, and never show it', async () => {
    const short = await problemsOf({ cluster: true, 'cluster-secret': 'hunter2' });
    assert.equal(
      short,
      '--cluster-secret is too short: its length is 7. Use a string of at least 16 characters, such as the output of `openssl rand -hex 32`.',
    );
  });
});
