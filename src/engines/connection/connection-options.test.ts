import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientOptionsError } from '../errors/errors.js';
import { Connection } from './connection.js';
import {
  type ConnectionOptions,
  connectionDefaults,
  resolveConnectionOptions,
} from './connection-options.js';

test('applies defaults to options that are missing or undefined', () => {
  const none = resolveConnectionOptions();
  assert.equal(none.host, '127.0.0.1');
  assert.equal(none.deadlineMs, 200);
  const given = { deadlineMs: undefined, port: 1 } as unknown as ConnectionOptions;
  const some = resolveConnectionOptions(given);
  assert.deepEqual([some.deadlineMs, some.port], [200, 1]);
  assert.ok(Object.isFrozen(some) && Object.isFrozen(connectionDefaults));
});

test('lists all invalid options in one error, with their values but without the password', () => {
  const wrong = {
    host: 'redis://h',
    port: 0,
    database: -1,
    username: 'u',
    clientName: 'my app',
    setup: ['CLIENT TRACKING ON'],
    deadlineMs: 1.5,
    firstRetryMs: 100,
    maxRetryMs: 10,
    tls: { cert: 'no certificate' },
    prot: 6379,
  } as unknown as ConnectionOptions;
  assert.throws(
    () => new Connection(wrong),
    (error: unknown) => {
      assert.ok(error instanceof ClientOptionsError);
      const [unknown, ...rest] = error.problems;
      assert.match(unknown, /^prot is not a connection option\. The options are host, port, /);
      assert.match(rest.pop() ?? '', /^tls is invalid \(.*\)\. Check ca, cert, key and passphrase\.$/);
      assert.deepEqual(rest, [
        'port must be an integer from 1 to 65535, but is 0.',
        'database must be an integer from 0 to 2147483647, but is -1.',
        'deadlineMs must be an integer from 1 to 2147483647, but is 1.5.',
        'maxRetryMs must be at least firstRetryMs (100), but is 10.',
        `host must be a host name or an IP address such as '10.0.0.1', but is "redis://h".`,
        "username is 'u', but there is no password. Pass both or neither.",
        'clientName must be printable ASCII without spaces, but is "my app".',
        "setup must be an array of commands, such as [['CLIENT', 'TRACKING', 'ON']].",
      ]);
      return true;
    },
  );
  assert.throws(
    () => new Connection({ host: 'h:6379' }),
    /host must not include a port, but is "h:6379"\. Pass the port in/,
  );
  assert.equal(resolveConnectionOptions({ host: '::1' }).address, '[::1]:6379');
  const secret = { password: 12345, tls: 'yes' } as unknown as ConnectionOptions;
  assert.throws(() => new Connection(secret), /password must .* is of type number.*tls must .* is yes/);
});

test('a host may be the path of a Unix socket', () => {
  assert.equal(resolveConnectionOptions({ host: '/run/my redis.sock' }).address, '/run/my redis.sock');
  assert.equal(resolveConnectionOptions({ host: '/run/r.sock', tls: true }).tls?.servername, undefined);
  assert.throws(
    () => resolveConnectionOptions({ host: 'run/r.sock' }),
    /host must be a host name .* is "run\/r.sock"/,
  );
});
