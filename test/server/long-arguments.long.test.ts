/**
 * Arguments of 20 MB in the place of a name, a number or a pattern. Each gets a reply at once: such an argument is not
 * converted to a string (Node.js limits their length), not matched and not kept.
 */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, test } from 'vitest';
import { RawConnection } from '../harness/connection.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';

const long = Buffer.alloc(20_000_000, 'a');
const digits = Buffer.alloc(20_000_000, '1');
const tooLong = (what: string): string =>
  `-ERR ${what} is too long: it has ${long.length} bytes, the limit is 131072`;

let node: TestServer;

beforeAll(async () => {
  node = await startNuthatch(['--max-clients-memory', '1gb'], ['--max-old-space-size=256']);
});

afterAll(async () => node?.stop());

/** The command, and the beginning of its reply. */
const cases: readonly [args: (string | Buffer)[], reply: string | number | null][] = [
  [[long], "-ERR unknown command 'aaaa"],
  [['CLIENT', long], "-ERR unknown subcommand 'aaaa"],
  [['KEYS', long], tooLong('pattern')],
  [['SCAN', '0', 'MATCH', long], tooLong('pattern')],
  [['SCAN', digits], '-ERR invalid cursor'],
  [['CONFIG', 'GET', long], tooLong('pattern')],
  [['COMMAND', 'LIST', 'FILTERBY', 'PATTERN', long], tooLong('pattern')],
  [['PUBSUB', 'CHANNELS', long], tooLong('pattern')],
  [['PSUBSCRIBE', long], tooLong('pattern')],
  [['SUBSCRIBE', long], tooLong('channel')],
  [['UNSUBSCRIBE', long], tooLong('channel')],
  [['PUBLISH', long, 'message'], tooLong('channel')],
  [['WATCH', long], 'OK'],
  [['CLIENT', 'SETNAME', long], '-ERR Client names have 1024 bytes at most'],
  [['AUTH', long], '-ERR AUTH <password> called without any password configured'],
  [['INCRBY', 'n', digits], '-ERR value is not an integer or out of range'],
  [['INCRBYFLOAT', 'n', digits], '-ERR value is not a valid float'],
  [['GET', long], null],
];

test('an argument of 20 MB in the place of a name gets a short reply', async () => {
  const client = await RawConnection.open(node.port);
  for (const [args, reply] of cases) {
    const answer = await client.call(...args);
    const shown =
      typeof answer === 'string' && typeof reply === 'string' ? answer.slice(0, reply.length) : answer;
    assert.deepEqual(shown, reply, String(args[0]).slice(0, 20));
    assert.ok(
      typeof answer !== 'string' || answer.length < 1000,
      'the reply does not repeat the whole argument',
    );
  }
  assert.equal(node.ended, undefined, node.output);
  client.close();
});

test('a pattern may be longer than the longest string of Node.js', async () => {
  const client = await RawConnection.open(node.port);
  const answer = await client.call('KEYS', Buffer.alloc(120_000_000, 'a'));
  assert.equal(answer, '-ERR pattern is too long: it has 120000000 bytes, the limit is 131072');
  client.close();
});

test('a client with a read lease can use keys that are too long to exist, also while they are measured', async () => {
  const client = await RawConnection.open(node.port);
  await client.call('HELLO', '3');
  assert.equal(await client.call('CLIENT', 'TRACKING', 'ON'), 'OK');
  assert.equal(await client.call('LEASE.PUSHES', '0'), '0');
  assert.equal(await client.call('HOTKEYS', 'START', 'METRICS', '2', 'CPU', 'NET'), 'OK');
  assert.equal(await client.call('GET', long), null);
  assert.deepEqual(await client.call('MGET', long, long), [null, null]);
  assert.equal(await client.call('DEL', long), '0');
  assert.equal(await client.call('GETDEL', long), null);
  assert.equal(await client.call('EXPIRE', long, '9'), '0');
  assert.equal(await client.call('RENAME', long, 'b'), '-ERR no such key');
  assert.equal(await client.call('LEASE.EXPIRE', long), '0');
  assert.equal(await client.call('LEASE.DELTAG', long), '0');
  assert.equal(await client.call('LEASE.PUSHES', '0', long, '5'), '0');
  for (const write of [
    ['SET', long, 'a'],
    ['LEASE.FILL', long, '*', 'a'],
    ['LEASE.GET', long],
  ])
    assert.match(String(await client.call(...write)), /^-ERR key is too long/, String(write[0]));
  client.close();
});
