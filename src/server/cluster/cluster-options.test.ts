import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { resolve } from '../config/options.js';

describe('the options of a cluster node', () => {
  it('have defaults that are derived from host and port', () => {
    const { cluster } = resolve({ port: 7000, cluster: {} });
    assert.deepEqual(cluster, {
      join: [],
      busPort: 17_000,
      announceHost: '127.0.0.1',
      secret: '',
      secondarySecret: '',
      busTls: 'off',
      dataFolder: './nuthatch-data/7000',
      zone: '',
      isWitness: false,
      machinePorts: [],
    });
    assert.equal(resolve({}).cluster, undefined);
    assert.equal(resolve({ port: 0, cluster: {} }).cluster?.busPort, 0);
  });

  it('are all validated', () => {
    const wrong = {
      join: ['a', '[a]:1', 'a:0'],
      busPort: 65_536,
      announceHost: '0.0.0.0',
      secret: 'short',
      dataFolder: '',
      zone: 'a b',
      isWitness: 1 as unknown as boolean,
      machinePorts: [7000, 0],
      more: 1,
    };
    assert.throws(
      () => resolve({ host: '10.0.0.1', password: 'x', cluster: wrong }),
      (error: { problems: readonly string[] }) => {
        const named = error.problems.map((line) => /cluster\.(\w+)/.exec(line)?.[1]);
        assert.deepEqual(named, [
          'more',
          'busPort',
          'announceHost',
          'join',
          'join',
          'join',
          'secret',
          'dataFolder',
          'zone',
          'isWitness',
          'machinePorts',
        ]);
        return true;
      },
    );
    assert.throws(() => resolve({ host: '10.0.0.1', password: 'x', cluster: {} }), /cluster\.secret/);
    assert.throws(() => resolve({ port: 60_000, cluster: {} }), /not a valid port\. Set cluster\.busPort/);
    assert.throws(() => resolve({ port: 7, cluster: { busPort: 7 } }), /busPort and port are both 7/);
    assert.throws(
      () => resolve({ host: '::', password: 'x', cluster: { secret: 'x'.repeat(16) } }),
      /announceHost/,
    );
  });
});
