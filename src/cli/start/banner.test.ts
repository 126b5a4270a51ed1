import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { banner, commandName, machineBanner } from './banner.js';
import { listenProblem } from './listen-problem.js';
import { memoryBudget } from './memory-budget.js';

const GB = 1024 ** 3;
const range = { min: 2 * 1024 ** 2, max: 1024 * GB };
const machine = { bytes: 16 * GB, file: undefined };
const container = { bytes: 4 * GB, file: '/sys/fs/cgroup/memory.max' };

describe('the memory budget', () => {
  it('has an amount and a reason', () => {
    assert.deepEqual(memoryBudget({ percent: 50 }, range, machine), {
      bytes: 8 * GB,
      reason: 'half of the 16.0 GB of this machine',
      warning: undefined,
    });
    assert.deepEqual(memoryBudget({ percent: 75 }, range, container), {
      bytes: 3 * GB,
      reason: '75% of the 4.0 GB that /sys/fs/cgroup/memory.max allows',
      warning: undefined,
    });
    assert.deepEqual(memoryBudget({ bytes: GB }, range, machine), {
      bytes: GB,
      reason: 'as configured',
      warning: undefined,
    });
  });

  it('warns if it exceeds the memory of the machine', () => {
    assert.equal(
      memoryBudget({ bytes: 5 * GB }, range, container).warning,
      'max-memory is 5.0 GB, which is more than the 4.0 GB that /sys/fs/cgroup/memory.max allows. Lower it, or the process may run out of memory.',
    );
  });

  it('stays within the limits of a node', () => {
    assert.deepEqual(memoryBudget({ percent: 50 }, range, { bytes: 1024 ** 2, file: '/limit' }), {
      bytes: range.min,
      reason: 'the minimum for a node; half of the 1.0 MB that /limit allows would be 512 KB',
      warning: undefined,
    });
    const narrow = { ...range, max: 32 * GB };
    assert.deepEqual(memoryBudget({ percent: 50 }, narrow, { bytes: 128 * GB, file: undefined }), {
      bytes: 32 * GB,
      reason: 'the maximum for a node; half of the 128 GB of this machine would be 64.0 GB',
      warning: undefined,
    });
  });
});

describe('the banner', () => {
  const facts = {
    version: '1.2.3',
    host: '127.0.0.1',
    port: 6379,
    takenPort: undefined,
    hasPassword: false,
    budget: memoryBudget({ percent: 50 }, range, machine),
    pid: 42,
    command: 'nuthatch',
    isOfCluster: false,
    speaksTls: false,
  };

  it('shows cluster clients and `cluster status` for a cluster node', () => {
    const text = banner({ ...facts, isOfCluster: true }, false);
    assert.match(text, /redis-cli -c -p 6379\n.*new Cluster\(.*createCluster\(/s);
    assert.match(text, /cluster {5}nuthatch cluster status -p 6379\n/);
  });

  it('shows the options for TLS', () => {
    const text = banner({ ...facts, speaksTls: true }, false);
    assert.match(text, /redis-cli --tls -p 6379\n.*call --tls -p 6379 SET.*'rediss:\/\/127\.0\.0\.1:6379'/s);
  });

  it('shows the address, the clients and the memory', () => {
    assert.equal(
      banner(facts, false),
      `
Nuthatch 1.2.3 is ready on 127.0.0.1:6379

  redis-cli   redis-cli -p 6379
  shell       nuthatch call -p 6379 SET key value
  nuthatch    createCache('redis://127.0.0.1:6379')
  ioredis     new Redis('redis://127.0.0.1:6379')
  node-redis  createClient({ url: 'redis://127.0.0.1:6379' })
  memory      up to 8.0 GB, half of the 16.0 GB of this machine (--max-memory)
  stop        Ctrl-C, or kill 42

`,
    );
  });

  it('shows the port that was chosen instead and a reachable address, but not the password', () => {
    const text = banner({ ...facts, host: '::', port: 7000, takenPort: 6379, hasPassword: true }, true);
    assert.match(text, /ready on \u001b\[1m\[::\]:7000\u001b\[22m \(port 6379 is in use\)/);
    assert.match(text, /redis-cli -h ::1 -p 7000 --askpass\n/);
    assert.match(text, /nuthatch call --host ::1 -p 7000 SET/);
    assert.match(text, /redis:\/\/:PASSWORD@\[::1\]:7000/);
    assert.match(banner({ ...facts, host: '0.0.0.0' }, false), /redis-cli -p 6379\n/);
  });
});

describe('commandName', () => {
  it('returns the command by which this program was called', () => {
    assert.equal(commandName('/usr/local/bin/nuthatch', '/srv'), 'nuthatch');
    assert.equal(commandName('/srv/app/node_modules/.bin/nuthatch', '/srv/app'), 'npx nuthatch');
    assert.equal(commandName('/srv/app/dist/cli/main.js', '/srv/app'), 'node dist/cli/main.js');
  });
});

describe('listenProblem', () => {
  it('has a remedy for each known error', () => {
    const problem = (code: string) =>
      listenProblem(
        Object.assign(new Error(code), { code }),
        { host: '10.0.0.1', port: 80 },
        { allowsFreePort: true },
      ) ?? '';
    assert.match(
      problem('EADDRINUSE'),
      /Port 80 on 10\.0\.0\.1 is already in use.*ss -tanp 'sport = :80'.*\n.*--port.*--free-port/,
    );
    assert.match(problem('EACCES'), /is not allowed to listen on port 80.*--port/);
    assert.match(problem('EADDRNOTAVAIL'), /10\.0\.0\.1 is not an address of this machine.*--host/);
    assert.match(problem('ENOTFOUND'), /name 10\.0\.0\.1 could not be resolved.*--host/);
    assert.equal(problem('EMFILE'), '');
    const taken = Object.assign(new Error(), { code: 'EADDRINUSE' });
    assert.doesNotMatch(
      listenProblem(taken, { host: '10.0.0.1', port: 80 }, { allowsFreePort: false }) ?? '',
      /free-port/,
    );
  });
});

describe('the banner of a supervisor', () => {
  it('shows the ports, the memory of each node, and the address for cluster init', () => {
    const text = machineBanner(
      {
        version: '0.1.0',
        host: '0.0.0.0',
        ports: [6379, 6380, 6381, 6382],
        httpPort: 9379,
        address: '10.0.0.1:6379',
        hasPassword: false,
        speaksTls: true,
        budget: { bytes: 8 * GB, reason: 'as configured', warning: undefined },
        pid: 7,
        command: 'nuthatch',
      },
      false,
    );
    assert.match(text, /is running 4 cluster nodes on 0\.0\.0\.0, ports 6379 to 6382\n/);
    assert.match(text, /redis-cli -c --tls -p 6379\n.*nuthatch cluster init --tls 10\.0\.0\.1:6379 /s);
    assert.match(text, /http:\/\/127\.0\.0\.1:9379\/metrics \(ports 9379 to 9382\)/);
    assert.match(text, /up to 2\.0 GB per node and 8\.0 GB in total/);
  });
});
