import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { test } from 'vitest';
import { ReplyFailure } from '../errors/errors.js';
import type { ConnectionOptions } from './connection-options.js';
import { eventually, GREETING } from './fake-server.testkit.js';
import { code, withConnection, withReady } from './staged-connection.testkit.js';
import { utf8Text } from './string-decoders.js';

const SECRET = 'pass word%7';

test('sends the handshake in one write, and accepts calls only after it has been answered', async () => {
  const options = {
    username: 'app',
    password: SECRET,
    clientName: 'web-1',
    database: 3,
    setup: [['CLIENT', 'TRACKING', 'ON']],
    optionalSetup: [['LEASE.ACKS', 'PUSH']],
  };
  await withConnection(options, async ({ connection, server, events }) => {
    const ready = connection.ready();
    const peer = await server.peer();
    const commands: string[] = [];
    for (let i = 0; i < 6; i++) commands.push((await peer.request()).join(' '));
    assert.match(commands[2], /^CLIENT SETINFO LIB-VER \d+\.\d+\.\d+/);
    commands[2] = 'version';
    assert.deepEqual(commands, [
      `HELLO 3 AUTH app ${SECRET} SETNAME web-1`,
      'CLIENT SETINFO LIB-NAME nuthatch',
      'version',
      'SELECT 3',
      'CLIENT TRACKING ON',
      'LEASE.ACKS PUSH',
    ]);
    assert.deepEqual(peer.chunks, [6], 'one write');
    // An older server rejects SETINFO, which must not fail the handshake.
    peer.write(`${GREETING}-ERR unknown subcommand 'SETINFO'\r\n+OK\r\n+OK\r\n`);
    await assert.rejects(connection.call(['GET', 'early']), code('NOT_CONNECTED'));
    peer.write("+OK\r\n-ERR unknown command 'LEASE.ACKS'\r\n");
    await ready;
    const server_ = { server: 'redis', version: '7.4.0', id: 17, mode: 'standalone', role: 'master' };
    assert.deepEqual(connection.server, server_);
    assert.deepEqual(events, [{ kind: 'ready', server: server_ }]);
    const call = connection.call(['GET', 'k'], { decode: utf8Text });
    assert.deepEqual(await peer.request(), ['GET', 'k']);
    peer.write('$1\r\nv\r\n');
    assert.equal(await call, 'v');
  });
});

test('logs in as the default user if there is a password but no user name', async () => {
  await withConnection({ password: SECRET }, async ({ connection, server }) => {
    connection.connect();
    const [hello] = await (await server.peer()).greet();
    assert.deepEqual(hello, ['HELLO', '3', 'AUTH', 'default', SECRET]);
  });
});

const NOAUTH = '-NOAUTH Authentication required.\r\n';

const refusals: readonly [
  name: string,
  options: ConnectionOptions,
  answers: string,
  code: string,
  message: RegExp,
][] = [
  [
    'a wrong password',
    { username: 'app', password: SECRET },
    `-WRONGPASS invalid username-password pair or user is disabled.\r\n${NOAUTH}${NOAUTH}`,
    'AUTHENTICATION',
    /rejected the login of user 'app' \(WRONGPASS\)\. Check the user name and the password\.$/,
  ],
  [
    'no password',
    {},
    `-NOAUTH HELLO must be called with the client already authenticated\r\n${NOAUTH}${NOAUTH}`,
    'AUTHENTICATION',
    /requires a password\. Use redis:\/\/:PASSWORD@HOST:PORT, or/,
  ],
  [
    'a server that echoes unknown commands',
    { password: SECRET },
    `-ERR unknown command \`HELLO\`, with args beginning with: \`3\`, \`AUTH\`, \`default\`, \`${SECRET}\`, \r\n${NOAUTH}`,
    'UNSUPPORTED_SERVER',
    /does not support RESP3\. Use Nuthatch, Valkey, or Redis 6 or newer/,
  ],
  [
    'an unknown error that echoes the password',
    { password: SECRET },
    `-OOPS ${SECRET}\r\n`,
    'SETUP_REFUSED',
    /refused the connection with the error OOPS\.$/,
  ],
  ['RESP2 only', {}, '-NOPROTO unsupported protocol version\r\n', 'UNSUPPORTED_SERVER', /RESP3/],
  ['an answer in RESP2', {}, '*2\r\n$5\r\nproto\r\n:2\r\n', 'UNSUPPORTED_SERVER', /RESP3/],
  [
    'a refused database',
    { database: 99 },
    `${GREETING}+OK\r\n+OK\r\n-ERR DB index is out of range\r\n`,
    'SETUP_REFUSED',
    /refused to select database 99\. The server answered SELECT with an error: ERR DB index is out of range$/,
  ],
  [
    'a refused setup command',
    { setup: [['CLIENT', 'TRACKING', 'ON'], ['PING']] },
    `${GREETING}+OK\r\n+OK\r\n-ERR no\r\n`,
    'SETUP_REFUSED',
    /refused a setup command\. The server answered CLIENT with an error: ERR no$/,
  ],
];

for (const [name, options, answers, expected, message] of refusals) {
  test(`${name}: ready() rejects immediately, and the next attempt waits for a long backoff`, async () => {
    await withConnection(options, async ({ connection, server, time, events }) => {
      const ready = connection.ready();
      const peer = await server.peer();
      await peer.request();
      peer.write(answers);
      const error = await ready.then(
        () => assert.fail('it is ready'),
        (reason: unknown) => reason,
      );
      assert.ok(code(expected)(error));
      assert.match((error as Error).message, message);
      assert.equal((error as { retryable: boolean }).retryable, false);
      await assert.rejects(connection.ready(), code(expected), 'later calls of ready() too');
      await assert.rejects(connection.call(['GET', 'k']), code('NOT_CONNECTED'));
      const broken = events.at(-1);
      assert.ok(events.length === 1 && broken?.kind === 'broken' && broken.retryInMs >= 15_000);
      assert.ok(
        !inspect([events, error], { depth: 9 }).includes('word%7'),
        'events and errors show no password',
      );
      time.advance(broken.retryInMs);
      await (await server.peer()).request();
    });
  });
}

test('retries soon if the server is loading or has too many clients', async () => {
  for (const words of [
    'LOADING Redis is loading the dataset in memory',
    'ERR max number of clients reached',
  ]) {
    await withConnection({}, async ({ connection, server, time, events }) => {
      const ready = connection.ready();
      const peer = await server.peer();
      await peer.request();
      peer.write(`-${words}\r\n`);
      peer.socket.end();
      await eventually(() => connection.state === 'waiting', 'it was refused');
      const broken = events.at(-1);
      assert.ok(broken?.kind === 'broken' && broken.error.code === 'CONNECT_FAILED');
      assert.ok(broken.error.message.endsWith(words), broken.error.message);
      time.advance(broken.retryInMs);
      await (await server.peer()).greet();
      await ready;
    });
  }
});

test('reports a connection that is lost during the handshake as a failed attempt', async () => {
  await withConnection({}, async ({ connection, server, events }) => {
    connection.connect();
    const peer = await server.peer();
    for (let i = 0; i < 3; i++) await peer.request();
    peer.write(GREETING);
    peer.socket.end();
    await eventually(() => connection.state === 'waiting', 'the end was noticed');
    assert.deepEqual(
      events.map((event) => event.kind === 'broken' && [event.wasReady, event.error.code]),
      [[false, 'CONNECT_FAILED']],
    );
  });
});

test('handles a push message that arrives right after the handshake', async () => {
  await withReady({}, async ({ peer, happened }) => {
    peer.write('>1\r\n+hello\r\n');
    await eventually(() => happened.length === 1, 'the push was read');
  });
});

test('sends the `question` command with the handshake, and puts its reply or error in the greeting', async () => {
  for (const [reply, answer] of [
    ['$2\r\nhi\r\n', 'hi'],
    ['-LOADING not yet\r\n', 'LOADING'],
  ]) {
    const reached: string[] = [];
    const options = { question: ['INFO', 'server'], onReached: () => reached.push('reached') };
    await withConnection(options, async ({ connection, server }) => {
      const ready = connection.ready();
      const peer = await server.peer();
      await peer.greet();
      assert.deepEqual(await peer.request(), ['INFO', 'server']);
      assert.deepEqual([connection.state, reached, peer.chunks], ['connecting', ['reached'], [4]]);
      peer.write(reply);
      await ready;
      const got = connection.server?.answer;
      assert.equal(got instanceof ReplyFailure ? got.replyCode : got, answer);
    });
  }
});
