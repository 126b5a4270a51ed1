/** Runs the `nuthatch` command as a process, and checks its output, its exit codes and how it handles signals. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, it } from 'vitest';
import { NpmStart } from '../harness/npm-start.js';
import { freePort } from '../harness/ports.js';
import { type Command, nuthatch, withNode } from '../harness/run-nuthatch.js';

const folder = mkdtempSync(join(tmpdir(), 'nuthatch-cli-'));
afterAll(() => rmSync(folder, { recursive: true }));

function fileWith(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

/** Sends SIGTERM. A second signal is sent again and again until the node exits, because it does not count right after the first. */
async function terminate(node: Command, signals: 1 | 2): Promise<void> {
  node.signal('SIGTERM');
  await node.printed(/"stopping: SIGTERM"/);
  if (signals === 1) return;
  const timer = setInterval(() => node.signal('SIGTERM'), 200);
  await node.ended.finally(() => clearInterval(timer));
}

describe('nuthatch', () => {
  it('prints help and version, and refuses unknown commands and flags', async () => {
    const help = await nuthatch([]);
    assert.equal(help.code, 0);
    assert.match(help.stdout, /Usage: nuthatch/);
    assert.equal((await nuthatch(['--help'])).stdout, help.stdout);
    assert.match((await nuthatch(['--version'])).stdout, /^\d+\.\d+\.\d+\n$/);
    const ofStart = await nuthatch(['help', 'start']);
    assert.deepEqual(ofStart, await nuthatch(['start', '--help']));
    assert.match(ofStart.stdout, /^Usage: nuthatch start/);
    assert.match((await nuthatch(['cluster', 'help', 'init'])).stdout, /^Usage: nuthatch cluster init/);
    const command = await nuthatch(['strat', '--help']);
    assert.equal(command.code, 64);
    assert.equal(command.stderr, "error: unknown command 'strat'\nDid you mean `nuthatch start`?\n");
    const flag = await nuthatch(['start', '--max-memry', '1gb']);
    assert.equal(flag.code, 64);
    assert.match(flag.stderr, /--max-memry is not a known option\. Did you mean --max-memory\?/);
  });
});

describe('nuthatch start', () => {
  it('reports all invalid settings together, without showing secrets', async () => {
    const config = fileWith('wrong.toml', 'port = 70000\nmax-memry = 1\n');
    const variables = { NUTHATCH_IDLE_TIMEOUT: '5', NUTHATCH_PASSWORD: 'hunter2' };
    const args = ['start', '--bogus', '--max-memory', 'lots', '--config', config];
    const { code, stdout, stderr } = await nuthatch(args, { variables });
    assert.equal(code, 64);
    assert.equal(stdout, '');
    assert.match(stderr, /^The node cannot start, because its configuration has 5 problems:\n/);
    for (const problem of [
      '--bogus is not a known option',
      '--max-memory lots is',
      'NUTHATCH_IDLE_TIMEOUT=5 is',
      'wrong.toml:1: port',
      'wrong.toml:2: max-memry',
    ]) {
      assert.ok(stderr.includes(problem), problem);
    }
    assert.ok(!stderr.includes('hunter2'));
  });

  it('requires a password if other machines can connect', async () => {
    const { code, stderr } = await nuthatch(['start', '--host', '0.0.0.0', '--port', '0']);
    assert.equal(code, 64);
    assert.match(stderr, /--host 0\.0\.0\.0 can be reached from other machines.*NUTHATCH_PASSWORD/);
  });

  it('reports that its port is in use, or picks another one with --free-port', async () => {
    await withNode([], async (_node, port) => {
      const refused = await nuthatch(['start', '--port', String(port)]);
      assert.equal(refused.code, 69);
      assert.match(
        refused.stderr,
        new RegExp(`Port ${port} on 127\\.0\\.0\\.1 is already in use.*ss -tanp.*\n.*--port.*--free-port`),
      );
      await withNode(
        ['--port', String(port), '--free-port', '--log-format', 'human'],
        async (other, otherPort) => {
          assert.notEqual(otherPort, port);
          assert.ok(other.stdout.includes(`(port ${port} is in use)`));
        },
      );
    });
  });

  it('refuses an address of another machine', async () => {
    // This address is in TEST-NET-1, which is never assigned to a machine.
    const { code, stderr } = await nuthatch([
      'start',
      '--host',
      '192.0.2.1',
      '--port',
      '0',
      '--password',
      'x',
    ]);
    assert.equal(code, 69);
    assert.match(stderr, /192\.0\.2\.1 is not an address of this machine/);
  });

  it('prints how to connect, for people or as JSON', async () => {
    await withNode(['--log-format', 'human'], async (node, port) => {
      await node.printed(/stop {8}Ctrl-C/);
      assert.ok(node.stdout.includes(`redis-cli -p ${port}\n`));
      assert.ok(node.stdout.includes(`redis://127.0.0.1:${port}`));
      assert.match(node.stdout, /memory {6}up to 16\.0 MB, as configured/);
      // The output is not a terminal, so it must have no colors.
      assert.ok(!node.stdout.includes('\u001b'));
    });
    await withNode([], async (node, port) => {
      const ready = JSON.parse(node.stdout.split('\n')[0]) as Record<string, unknown>;
      assert.equal(ready['level'], 'info');
      assert.equal(ready['port'], port);
      assert.equal(ready['maxMemoryBytes'], 16 * 1024 * 1024);
      assert.equal(ready['pid'], node.child.pid);
      assert.match(String(ready['time']), /^\d{4}-\d\d-\d\dT/);
    });
  });

  it('reads settings from a file, and the password from another', async () => {
    const password = fileWith('password', 'pässword\n');
    const config = fileWith('node.toml', `password-file = ${JSON.stringify(password)}\nmax-clients = 7\n`);
    await withNode(['--config', config], async (_node, port) => {
      const refused = await nuthatch(['call', '-p', String(port), 'GET', 'a']);
      assert.equal(refused.code, 1);
      assert.match(refused.stderr, /^NOAUTH Authentication required\.\n.*--password.*NUTHATCH_PASSWORD/);
      const variables = { NUTHATCH_PASSWORD: 'pässword', NUTHATCH_PORT: String(port) };
      const config = await nuthatch(['call', 'CONFIG', 'GET', 'maxclients'], { variables });
      assert.equal(config.stdout, 'maxclients\n7\n');
      const wrong = await nuthatch(['call', '-p', String(port), '--password', 'x', 'PING']);
      assert.equal(wrong.code, 1);
      assert.match(wrong.stderr, /^The node rejected AUTH: WRONGPASS/);
    });
    await withNode([], async (_node, port) => {
      const variables = { NUTHATCH_PASSWORD: 'x', NUTHATCH_PORT: String(port) };
      const ping = await nuthatch(['call', '--json', 'PING'], { variables });
      assert.deepEqual([ping.code, ping.stdout], [0, '"PONG"\n']);
      assert.equal(ping.stderr, 'The node does not require a password, so the password was ignored.\n');
    });
  });

  it('answers the commands that it has received before it exits with code 0 on SIGTERM', async () => {
    await withNode([], async (node, port) => {
      const requests = 2000;
      const socket = connect(port, '127.0.0.1');
      let received = '';
      socket.setEncoding('latin1').on('data', (text: string) => (received += text));
      socket.write('SET k v\r\n');
      while (!received.startsWith('+OK\r\n')) await once(socket, 'data');
      received = '';
      const closed = once(socket, 'close');
      socket.write('GET k\r\n'.repeat(requests));
      // The first reply shows that the requests have arrived.
      await once(socket, 'data');
      node.signal('SIGTERM');
      await closed;
      assert.equal(received, '$1\r\nv\r\n'.repeat(requests));
      const { code, stdout } = await node.ended;
      assert.equal(code, 0);
      assert.match(stdout, /"message":"stopping: SIGTERM"/);
    });
  });

  it('does not wait forever for clients that never read, and exits immediately on a second signal', async () => {
    for (const [timeout, signals, expected] of [
      ['100ms', 1, 0],
      ['1h', 2, 143],
    ] as const) {
      await withNode(['--drain-timeout', timeout], async (node, port) => {
        const socket = connect(port, '127.0.0.1');
        socket.on('error', () => {});
        const value = 'x'.repeat(4_000_000);
        socket.write(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${value.length}\r\n${value}\r\n`);
        await once(socket, 'data');
        socket.pause();
        socket.write('GET k\r\n'.repeat(20));
        // Once a second client has been answered, the output buffer of the first one is full.
        await nuthatch(['call', '-p', String(port), 'PING']);
        await terminate(node, signals);
        assert.equal((await node.ended).code, expected, timeout);
        socket.destroy();
      });
    }
  });

  it('exits after the stop timeout if its disk hangs, or immediately on a second signal', async () => {
    for (const [timeout, signals] of [
      ['1s', 1],
      ['1h', 2],
    ] as const) {
      const data = join(folder, `hangs-${timeout}`);
      const [port, bus] = [await freePort(), await freePort()];
      const cluster = ['--cluster', '--port', `${port}`, '--bus-port', `${bus}`, '--data', data];
      await withNode([...cluster, '--stop-timeout', timeout], async (node) => {
        // Opening this pipe for writing blocks, since it has no reader.
        execFileSync('sh', ['-c', 'mkfifo "$0"', join(data, 'meta', 'register.new')]);
        const asked = connect(port, '127.0.0.1');
        asked.on('error', () => {}).resume();
        asked.write(`CLUSTER INIT 1 0 127.0.0.1:${port}@${bus}\r\n`);
        const isBegun = async () =>
          (await nuthatch(['call', '-p', `${port}`, 'CLUSTER', 'STATUS'])).stdout.includes('"clusterId":"');
        while (!(await isBegun()));
        await terminate(node, signals);
        assert.equal((await node.ended).signal, 'SIGTERM');
      });
    }
  });

  it('stops when a client sends SHUTDOWN', async () => {
    await withNode([], async (node, port) => {
      const shutdown = await nuthatch(['call', '-p', String(port), 'SHUTDOWN', 'NOSAVE']);
      assert.deepEqual([shutdown.code, shutdown.stderr], [0, '']);
      const { code, stdout } = await node.ended;
      assert.equal(code, 0);
      assert.match(stdout, /SHUTDOWN/);
    });
  });

  it('logs an uncaught error and exits with code 70', async () => {
    const trap = "data:text/javascript,process.on('SIGUSR2',()=>{throw new Error('boom')})";
    const options = { nodeArgs: ['--import', trap] };
    for (const format of ['json', 'human']) {
      await withNode(
        ['--log-format', format],
        async (node) => {
          node.signal('SIGUSR2');
          const { code, stdout } = await node.ended;
          assert.equal(code, 70, format);
          assert.match(stdout, /because of a bug in Nuthatch\. Please report it/);
          assert.match(stdout, /boom/);
        },
        options,
      );
    }
  });

  it('does not report a bug if the system refuses it memory', () => {
    const trap = "data:text/javascript,process.on('SIGUSR2',()=>new ArrayBuffer(2**52))";
    return withNode(
      [],
      async (node) => {
        node.signal('SIGUSR2');
        const { code, stdout } = await node.ended;
        assert.equal(code, 69);
        assert.match(stdout, /has refused it more memory/);
      },
      { nodeArgs: ['--import', trap] },
    );
  });

  it('has a log level that CONFIG reads and sets with the level names of Redis', async () => {
    await withNode(['--log-level', 'WARNING', '--log-format', 'human'], async (node, port) => {
      const config = async (...words: string[]) =>
        (await nuthatch(['call', '-p', String(port), 'CONFIG', ...words])).stdout;
      assert.equal(await config('GET', 'loglevel'), 'loglevel\nwarning\n');
      for (const level of ['verbose', 'debug']) {
        assert.equal(await config('SET', 'loglevel', level), 'OK\n');
        assert.equal(await config('GET', 'loglevel'), `loglevel\n${level}\n`);
      }
      const wrong = connect(port, '127.0.0.1');
      wrong.on('error', () => {});
      wrong.end('*1\r\nx\r\n').resume();
      await node.printed(/DEBUG/);
    });
  });

  it('keeps running when its output is closed', async () => {
    // At this level each bad client logs a line to the broken pipe.
    await withNode(['--log-level', 'debug'], async (node, port) => {
      node.child.stdout?.destroy();
      for (let i = 0; i < 3; i++) {
        const wrong = connect(port, '127.0.0.1');
        wrong.on('error', () => {});
        wrong.end('*1\r\nx\r\n');
        await once(wrong.resume(), 'close');
      }
      assert.equal((await nuthatch(['call', '-p', String(port), 'PING'])).stdout, 'PONG\n');
      node.signal('SIGTERM');
      assert.equal((await node.ended).code, 0);
    });
  });
});

describe('npm start', () => {
  it('stops the node when npm is stopped', async () => {
    const npm = new NpmStart([
      '--lone',
      '--no-shop',
      '--port',
      '0',
      '--log-format',
      'json',
      '--max-memory',
      '16mb',
    ]);
    try {
      await npm.printed('"message":"ready on');
      await npm.end();
    } finally {
      npm.kill();
    }
    assert.match(npm.output, /"message":"stopping: SIGTERM"/);
  });
});
