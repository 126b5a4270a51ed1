import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, it } from 'vitest';
import { hasProcesses, isOfCluster } from '../settings/cluster-settings.js';
import { type Flags, loadSettings } from '../settings/settings.js';
import { nodeCount, nodePlans, shapeOf, type UpOptions, upOptions } from './up-options.js';

const options = (flags = {}, variables = {}) => upOptions(flags, variables, []) as UpOptions;

/** Parses arguments like commander. */
function flagsOf(args: readonly string[]): Flags {
  const flags: Record<string, string | boolean> = {};
  for (let i = 1; i < args.length; i++) {
    const name = args[i].replace(/^--/, '');
    const value = args[i + 1];
    if (name.startsWith('no-')) flags[name.slice(3)] = false;
    else if (value === undefined || value.startsWith('--')) flags[name] = true;
    else {
      flags[name] = value;
      i++;
    }
  }
  return flags;
}

describe('options of nuthatch up', () => {
  it('default to one shard per core with one replica each, starting at port 6379', () => {
    const { data, password } = options();
    assert.deepEqual([data, password], [undefined, '']);
    assert.deepEqual(shapeOf(options(), undefined, 4), { shards: 4, replicas: 1, port: 6379 });
    const variables = { NUTHATCH_PORT: '7000', NUTHATCH_DATA: './d', NUTHATCH_PASSWORD: 'p' };
    const given = options({ shards: '3', replicas: '2', maxMemory: '64mb', freePorts: true }, variables);
    assert.deepEqual(
      [given.shards, given.replicas, given.port, given.data, given.password, given.takesFreePorts],
      [3, 2, 7000, './d', 'p', true],
    );
    assert.deepEqual(given.maxMemory, { bytes: 64 * 1024 * 1024 });
  });

  it('choose the port of the dashboard, or turn it off', () => {
    const variables = { NUTHATCH_DASHBOARD_PORT: '9000' };
    assert.equal(options().dashboardPort, 8379);
    assert.equal(options({}, variables).dashboardPort, 9000);
    assert.equal(options({ dashboardPort: '0' }, variables).dashboardPort, 0);
    assert.equal(options({ dashboard: false }, variables).dashboardPort, undefined);
    const wrong = upOptions({ dashboardPort: '70000' }, {}, ['--no-dashboard']);
    assert.match(
      String('problems' in wrong && wrong.problems),
      /^--dashboard-port 70000 is too large.*--no-dashboard is an option of `nuthatch up` itself/,
    );
  });

  it('give each node an HTTP port of its own', () => {
    const httpPorts = (flags = {}, variables = {}) => {
      const shape = { shards: 1, replicas: 1, port: 7000, nodes: [1, 2, 5] };
      const plans = nodePlans(shape, [], '16mb', String, false, options(flags, variables).httpPort);
      return plans.map(({ args }) => flagsOf(args)['http-port']).join();
    };
    assert.equal(httpPorts({}, { NUTHATCH_HTTP_PORT: '9379' }), '9379,9380,9383');
    assert.equal(httpPorts({ httpPort: '0' }), '0,0,0');
    assert.equal(httpPorts(), 'off,off,off');
  });

  it('read the password from a file', () => {
    const path = join(mkdtempSync(join(tmpdir(), 'nuthatch-')), 'password');
    writeFileSync(path, 'pass word\n');
    assert.equal(options({ passwordFile: path }).password, 'pass word');
    assert.equal(options({}, { NUTHATCH_PASSWORD_FILE: path }).password, 'pass word');
    assert.equal(options({ password: 'x', passwordFile: path }).password, 'x');
    rmSync(dirname(path), { recursive: true });
    const gone = upOptions({ passwordFile: path }, {}, []);
    assert.match(String('problems' in gone && gone.problems), /cannot be read \(no such file or directory\)/);
  });

  it('are checked together', () => {
    const wrong = upOptions({ shards: '0', replicas: 'x', port: '0', maxMemory: '1' }, {}, []);
    assert.ok('problems' in wrong);
    assert.deepEqual(
      wrong.problems.map((line) => line.replace(/\. Use .*/, '')),
      [
        '--shards 0 is too small',
        '--replicas x is not a whole number',
        '--port 0 is too small',
        '--max-memory 1 is too small',
      ],
    );
  });

  it('must come before --, and the options of the nodes after it', () => {
    const problemsOf = (...rest: string[]) => {
      const wrong = upOptions({}, {}, rest);
      return 'problems' in wrong ? wrong.problems.join('\n') : '';
    };
    assert.equal(problemsOf('--max-stale', '5s'), '');
    assert.match(
      problemsOf('--max-memory=64mb'),
      /^--max-memory is an option of `nuthatch up` itself\. Write it before "--"/,
    );
    assert.match(problemsOf('3'), /^The argument "3" is unexpected/);
    assert.match(problemsOf('--port', '1'), /^--port cannot be passed after "--"/);
  });

  it('reject node options that nuthatch up sets itself', () => {
    const rest = ['--host', '0.0.0.0', '--port=3', '--max-stale', '5s', '--no-voter'];
    assert.deepEqual(upOptions({}, {}, rest), {
      problems: ['--host', '--port', '--no-voter'].map(
        (flag) => `${flag} cannot be passed after "--", because \`nuthatch up\` sets it for each node.`,
      ),
    });
  });

  it('must match the cluster in the data directory', () => {
    const before = { shards: 3, replicas: 2, port: 7000 };
    assert.deepEqual(shapeOf(options({ data: './d' }), before, 4), before);
    assert.deepEqual(shapeOf(options({ data: './d', shards: '3', port: '8000' }), before, 4), {
      ...before,
      port: 8000,
    });
    assert.deepEqual(shapeOf(options({ data: './d', shards: '1' }), before, 4), {
      refused:
        './d contains a cluster of 3 shards with 2 replicas each, but you asked for 1 shard with 2 replicas each. Use --shards 3 --replicas 2, or a different --data directory.',
    });
    assert.deepEqual(shapeOf(options({ shards: '17' }), undefined, 2), {
      refused:
        'A cluster of 17 shards with 1 replica each needs 34 nodes, but a machine with 2 cores can run at most 32. Lower --shards or --replicas. One shard per core is fastest.',
    });
    const far = shapeOf(options({ port: '55530' }), undefined, 4);
    assert.match((far as { refused: string }).refused, /8 nodes would need ports up to 55537, .* is 55535/);
  });

  it('add a witness to a single primary with one replica, which could not fail over otherwise', () => {
    assert.equal(nodeCount({ shards: 1, replicas: 1 }), 3);
    assert.equal(nodeCount({ shards: 2, replicas: 0 }), 2);
    assert.equal(nodeCount({ shards: 3, replicas: 1 }), 6);
  });

  it('start the same nodes again after shards were added and removed', () => {
    const before = { shards: 1, replicas: 1, port: 7000, nodes: [1, 3, 5] };
    assert.deepEqual(shapeOf(options({ data: './d', shards: '1' }), before, 4), before);
    assert.deepEqual(
      nodePlans(before, [], '64mb', String, false).map(({ name, args }) => [name, args.includes('--voter')]),
      [
        ['node 1 (7000)', false],
        ['node 3 (7002)', true],
        ['node 5 (7004)', false],
      ],
    );
  });

  it('override the inherited environment variables for each node', async () => {
    const variables = {
      NUTHATCH_PORT: '1',
      NUTHATCH_BUS_PORT: '2',
      NUTHATCH_HOST: '0.0.0.0',
      NUTHATCH_VOTER: 'true',
      NUTHATCH_FREE_PORT: 'true',
      NUTHATCH_DATA: './mine',
      NUTHATCH_JOIN: 'other',
      NUTHATCH_PROCESSES: 'auto',
    };
    const shape = { shards: 1, replicas: 1, port: 7000 };
    const plans = nodePlans(shape, ['--max-stale', '5s'], '64mb', (i) => `d/${i}`, true);
    assert.deepEqual(
      plans.map(({ name, logFolder }) => `${name} ${logFolder}`),
      ['node 1 (7000) d/1', 'node 2 (7001) d/2', 'node 3 (7002) d/3'],
    );
    for (const [i, { args }] of plans.entries()) {
      const { settings } = await loadSettings(flagsOf(args), variables);
      assert.ok(isOfCluster(settings) && !hasProcesses(settings));
      assert.deepEqual(
        [
          settings.port,
          settings['bus-port'],
          settings.host,
          settings.voter,
          settings.data,
          settings['max-stale'],
        ],
        [7000 + i, 17_000 + i, '127.0.0.1', i === 2, `d/${i + 1}`, 5000],
      );
      assert.deepEqual(
        settings.join.map(({ port }) => port),
        [7000, 7001, 7002].filter((port) => port !== 7000 + i),
      );
    }
  });
});
