/** Runs `nuthatch call` as a process, and checks its output, its connections and its exit codes. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'vitest';
import { freePort } from '../harness/ports.js';
import { Command, nuthatch, withNode } from '../harness/run-nuthatch.js';

describe('nuthatch call', () => {
  it('explains how to start a node if none runs', async () => {
    const port = await freePort();
    const { code, stderr } = await nuthatch(['call', '-p', String(port), 'PING']);
    assert.equal(code, 69);
    assert.equal(
      stderr,
      `Nothing is listening on 127.0.0.1:${port}. Start a node with \`nuthatch start --port ${port}\`, or use --host and --port to connect to a different one.\n`,
    );
  });

  it('fails as a health probe with -h HOST if no node runs, and prints the help for -h alone', async () => {
    const variables = { NUTHATCH_PORT: String(await freePort()) };
    assert.equal((await nuthatch(['call', '-h', '127.0.0.1', 'PING'], { variables })).code, 69);
    for (const args of [
      ['-h', '127.0.0.1', 'PING'],
      ['call', '-h', '--raw', 'PING'],
    ])
      assert.equal((await nuthatch(args, { variables })).code, 64);
    const help = await nuthatch(['call', '-h']);
    assert.match(help.stdout, /^Usage: nuthatch call.*-h, --help/s);
    assert.equal(help.code, 0);
    assert.match(
      (await nuthatch(['call', '--cacert', 'a'])).stderr,
      /option of redis-cli\. Use --tls-ca instead/,
    );
  });

  it('takes -h, -a and -u as redis-cli does', async () => {
    await withNode(['--password', 'p@ss'], async (_node, port) => {
      const call = async (...args: string[]) => (await nuthatch(['call', ...args])).stdout;
      assert.equal(
        await call('-h', '127.0.0.1', '-p', String(port), '-a', 'p@ss', '-n', '2', 'SET', 'k', '-h'),
        'OK\n',
      );
      assert.equal(
        await call('-u', `redis://default:p%40ss@127.0.0.1:${port}/2`, '--json=true', 'GET', 'k'),
        '"-h"\n',
      );
      assert.equal(await call('-u', `redis://p%40ss@127.0.0.1:${port}`, 'DBSIZE'), '0\n');
      const stranger = await nuthatch(['call', '-u', `redis://nobody:p%40ss@127.0.0.1:${port}`, 'PING']);
      assert.match(stranger.stderr, /WRONGPASS/);
    });
  });

  it('reads NUTHATCH_PASSWORD_FILE like the node and the other commands, even if the password ends in whitespace', async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'nuthatch-call-'));
    t.onTestFinished(() => rmSync(directory, { recursive: true }));
    const variables = { NUTHATCH_PASSWORD_FILE: join(directory, 'password') };
    writeFileSync(variables.NUTHATCH_PASSWORD_FILE, 'horse \n\n');
    await withNode(
      [],
      async (_node, port) => {
        const run = (...args: string[]) =>
          nuthatch(args, { variables: { ...variables, NUTHATCH_PORT: String(port) } });
        assert.equal((await run('call', 'PING')).stdout, 'PONG\n');
        assert.equal((await run('call', '--password', 'horse', 'PING')).stdout, 'PONG\n');
        assert.equal((await run('hotkeys')).code, 0);
        assert.match((await run('cluster', 'status')).stderr, /this node is in no cluster/);
      },
      { variables },
    );
  });

  it('prints replies in the raw, the human-readable or the JSON format', async () => {
    await withNode([], async (_node, port) => {
      const call = (...args: string[]) => nuthatch(['call', '-p', String(port), ...args]);
      assert.equal((await call('SET', 'k', 'two words \u00e9')).stdout, 'OK\n');
      assert.equal((await call('GET', 'k')).stdout, 'two words \u00e9\n');
      assert.equal((await call('--no-raw', 'GET', 'k')).stdout, '"two words \\xc3\\xa9"\n');
      assert.equal(
        (await call('--no-raw', 'MGET', 'k', 'none')).stdout,
        '1) "two words \\xc3\\xa9"\n2) (nil)\n',
      );
      assert.equal((await call('--json', 'MGET', 'k', 'none')).stdout, '["two words \u00e9",null]\n');
      assert.equal((await call('--json', 'CONFIG', 'GET', 'maxmemory')).stdout, '{"maxmemory":"16777216"}\n');
      assert.equal(
        (await call('--no-raw', '--resp', '3', 'CONFIG', 'GET', 'maxmemory')).stdout,
        '1# "maxmemory" => "16777216"\n',
      );
      assert.equal((await call('-n', '3', 'DBSIZE')).stdout, '0\n');
      assert.equal((await call('INCRBY', 'n', '-5')).stdout, '-5\n');
      assert.match((await call('--no-raw', 'INFO', 'server')).stdout, /^# Server\r\n/);
      const error = await call('INCR', 'k');
      assert.deepEqual(error, {
        code: 1,
        signal: undefined,
        stdout: '',
        stderr: 'ERR value is not an integer or out of range\n',
      });
    });
  });

  it('reads commands from standard input', async () => {
    await withNode([], async (_node, port) => {
      const input = Buffer.from(
        'SET a "x\\x00y"\n\nGET a\nGET "open\nMULTI\r\nINCR n\nINCR a\nEXEC\nCLIENT REPLY SKIP\nPING\nSET \xff 1\nSTRLEN \xff\n',
        'latin1',
      );
      const { code, stdout, stderr } = await nuthatch(['call', '-p', String(port), '--no-raw', '-'], {
        input,
      });
      assert.equal(
        stdout,
        'OK\n"x\\x00y"\nOK\nQUEUED\nQUEUED\n1) (integer) 1\n2) (error) ERR value is not an integer or out of range\nOK\n(integer) 1\n',
      );
      assert.equal(
        stderr,
        'Line 4 was skipped, because a closing quote is missing or is not followed by a space.\n',
      );
      assert.equal(code, 64);
      const keys = await nuthatch(['call', '-p', String(port), '--no-raw'], { input: 'EXISTS n\n' });
      assert.deepEqual([keys.code, keys.stdout], [0, '(integer) 1\n']);
    });
  });

  it('prints what is published until it is stopped', async () => {
    await withNode([], async (_node, port) => {
      const subscriber = new Command(['call', '-p', String(port), '--json', 'SUBSCRIBE', 'news']);
      await subscriber.printed(/\["subscribe","news",1\]\n/);
      assert.equal((await nuthatch(['call', '-p', String(port), 'PUBLISH', 'news', 'hello'])).stdout, '1\n');
      await subscriber.printed(/\["message","news","hello"\]\n/);
      subscriber.signal('SIGINT');
      assert.equal((await subscriber.ended).signal, 'SIGINT');
    });
  });

  it('follows a limited number of MOVED redirections with the same password, but not inside a transaction', async () => {
    const heard: string[] = [];
    /** Creates a server that redirects every command to the other server, with an address that has no host. */
    const server = (next: () => number) =>
      createServer((socket) => {
        socket.setEncoding('latin1').on('data', (text: string) => {
          const [name = ''] = text.split('\r\n').slice(2);
          heard.push(name);
          socket.write(/AUTH|MULTI/.test(name) ? '+OK\r\n' : `-MOVED 7 :${next()}\r\n`);
        });
      }).listen(0, '127.0.0.1');
    const portOf = (one: Server) => (one.address() as AddressInfo).port;
    const servers: Server[] = [server(() => portOf(servers[1])), server(() => portOf(servers[0]))];
    await Promise.all(servers.map((one) => once(one, 'listening')));
    try {
      const args = ['call', '-p', `${portOf(servers[0])}`, '--password', 'x'];
      const lost = await nuthatch([...args, 'GET', 'k']);
      assert.deepEqual([lost.code, lost.stderr], [1, `MOVED 7 :${portOf(servers[0])}\n`]);
      assert.deepEqual(heard, Array.from({ length: 4 }, () => ['AUTH', 'GET']).flat());
      heard.length = 0;
      const transaction = await nuthatch(args, { input: 'MULTI\nGET k\n' });
      assert.match(
        transaction.stderr,
        /^MOVED .*\nA transaction cannot move to another node\. Use --host and --port to run it on :\d+\./,
      );
      assert.deepEqual(heard, ['AUTH', 'MULTI', 'GET']);
      const deadPort = await freePort();
      servers.push(server(() => deadPort));
      await once(servers[2], 'listening');
      const dead = await nuthatch(['call', '-p', `${portOf(servers[2])}`, 'DEL', 'k']);
      assert.equal(dead.code, 69);
      assert.match(dead.stderr, /^The command was not executed\. It was redirected to .* failing over/);
    } finally {
      for (const one of servers) one.close();
    }
  });

  it('reports a server that does not speak the protocol', async () => {
    const port = await freePort();
    const script = `require('net').createServer(s=>s.end('HTTP/1.1 400 Bad Request\\r\\n\\r\\n')).listen(${port},'127.0.0.1',()=>console.log('up'))`;
    const web = spawn(process.execPath, ['-e', script], { stdio: ['ignore', 'pipe', 'inherit'] });
    try {
      await once(web.stdout, 'data');
      const { code, stderr } = await nuthatch(['call', '-p', String(port), 'PING']);
      assert.equal(code, 69);
      assert.match(
        stderr,
        /does not speak the Redis protocol: Protocol error: not a reply: "HTTP\/1\.1 400 Bad Request/,
      );
    } finally {
      web.kill();
      await once(web, 'close');
    }
  });
});
