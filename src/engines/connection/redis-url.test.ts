import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { test } from 'vitest';
import { ClientOptionsError } from '../errors/errors.js';
import type { ServerAddress } from './connection-options.js';
import { parseRedisUrl, splitUrls } from './redis-url.js';

test('splits a list of URLs, but not a password or a list of Sentinels', () => {
  const urls = ['redis://:a,b@one', 'redis+sentinel://two,three/group', 'rediss://four'];
  for (const separator of [',', ', ', ' ', '\r\n']) assert.deepEqual(splitUrls(urls.join(separator)), urls);
});

test('parses the address, credentials, database and TLS setting of a URL', () => {
  const expected: Record<string, ServerAddress> = {
    'redis://cache.example': { host: 'cache.example' },
    'redis://10.0.0.1:6380/': { host: '10.0.0.1', port: 6380 },
    'redis://[::1]:7000/5': { host: '::1', port: 7000, database: 5 },
    'redis://:secret@h': { host: 'h', password: 'secret' },
    'redis://app:se%40c%2Fr%20et%25@h:1/15': {
      host: 'h',
      port: 1,
      username: 'app',
      password: 'se@c/r et%',
      database: 15,
    },
    'rediss://h': { host: 'h', tls: true },
  };
  for (const [url, address] of Object.entries(expected)) assert.deepEqual(parseRedisUrl(url), address, url);
});

test('accepts the URL forms of other Redis clients', () => {
  const expected: Record<string, ServerAddress> = {
    'cache.example': { host: 'cache.example' },
    'redis:6380': { host: 'redis', port: 6380 },
    'localhost:6379/2': { host: 'localhost', port: 6379, database: 2 },
    'app:secret@h:1': { host: 'h', port: 1, username: 'app', password: 'secret' },
    '//h:1': { host: 'h', port: 1 },
    '::1': { host: '::1' },
    '[::1]:7000': { host: '::1', port: 7000 },
    'REDIS://h:1/3/': { host: 'h', port: 1, database: 3 },
    'valkey://h': { host: 'h' },
    'valkeys://h': { host: 'h', tls: true },
    'tcp://h:1': { host: 'h', port: 1 },
    ' "redis://h:1"\r\n': { host: 'h', port: 1 },
    "'redis://:p@h'": { host: 'h', password: 'p' },
    'redis://:p@ss@h': { host: 'h', password: 'p@ss' },
    'redis://:a,b=c@h': { host: 'h', password: 'a,b=c' },
    'redis://h?db=5': { host: 'h', database: 5 },
    'redis://h/5?database=5&protocol=3&socket_timeout=2&family=0': { host: 'h', database: 5 },
    'redis://h?username=app&password=p%26q': { host: 'h', username: 'app', password: 'p&q' },
    'redis://h?ssl=true': { host: 'h', tls: true },
    'rediss://h?ssl_cert_reqs=none': { host: 'h', tls: { rejectUnauthorized: false } },
    'rediss://h?ssl_cert_reqs=CERT_REQUIRED': { host: 'h', tls: true },
    'rediss://h#insecure': { host: 'h', tls: { rejectUnauthorized: false } },
    '/run/redis.sock': { host: '/run/redis.sock' },
    '/run/redis.sock?db=1': { host: '/run/redis.sock', database: 1 },
    'unix:/run/redis.sock': { host: '/run/redis.sock' },
    'unix:///run/redis.sock?db=2': { host: '/run/redis.sock', database: 2 },
    'unix://app:p%40ss@/run/my%20redis.sock?db=2': {
      host: '/run/my redis.sock',
      username: 'app',
      password: 'p@ss',
      database: 2,
    },
    'redis+unix:///r.sock?db=3&user=app&pass=p': {
      host: '/r.sock',
      username: 'app',
      password: 'p',
      database: 3,
    },
    'redis+socket:///r.sock?virtual_host=4': { host: '/r.sock', database: 4 },
  };
  for (const [url, address] of Object.entries(expected)) assert.deepEqual(parseRedisUrl(url), address, url);
});

test('rejects invalid URLs without quoting anything that could be a password', () => {
  const wrong: readonly [url: string, problem: RegExp][] = [
    [
      'http://h',
      /^The URL scheme http:\/\/ is not supported\. Use the form redis:\/\/user:password@host:port\/database/,
    ],
    ['', /is empty\. Use the form redis:/],
    ['redis:', /has no host/],
    ['redis://:6379', /has no host/],
    ['redis:///5', /has no host/],
    ['redis://undefined:6379', /^The host in the URL is 'undefined'\. Check the variable/],
    ['6379', /^The host in the URL is '6379'/],
    ['redis://:hunter2@::1:16379', /IPv6 address with a port needs brackets/],
    ['redis://2001:db8:0:0:0:0:0:1:6379', /IPv6 address with a port needs brackets/],
    ['redis://h:99999', /cannot be parsed/],
    ['redis-cli -u redis://:hunter2@h', /cannot be parsed/],
    ['redis://user@h', /has a user name but no password/],
    ['redis://hunter2@h', /has a user name but no password/],
    ['redis://a:1,b:2', /lists several servers\. Pass a separate URL for each, as in \{ nodes/],
    ['h.example:6380,password=hunter2=,ssl=True', /like a \.NET connection string, .*Use the form redis:/],
    ['redis-sentinel://h:26379/0', /Sentinel URL \(redis-sentinel:\/\/\).*use the address of the server/],
    ['unix://run/redis.sock', /must contain an absolute path\. Use the form redis\+unix:/],
    ['redis://h/five', /^The path '\/five' in the URL is not a database number\. Use a path such as \/0/],
    ['redis://h/5/6', /not a database number/],
    ['redis://h/-1', /not a database number/],
    ['redis://h?db=x', /^The database in the URL must be a number, as in \?db=0, but is 'x'/],
    ['redis://h/1?db=2', /^The URL selects two databases, 1 and 2/],
    ['redis://h?keyPrefix=a:', /^The URL parameter 'keyPrefix' is not supported\. Use the option `prefix`/],
    ['redis://h?toString=1', /^The URL parameter 'toString' is not supported\. Remove it, or use/],
    ['redis://h?protocol=2', /^The URL asks for protocol '2', .* Remove the parameter/],
    ['rediss://h?ssl=false', /^The URL sets its TLS parameter to 'false', .* Remove the parameter/],
    ['redis://h?ssl=maybe', /^The URL sets its TLS parameter to 'maybe', .* Remove the parameter/],
    ['redis://h#x', /^The URL fragment '#x' is not supported\. Remove it/],
    ['redis://:hun%ter2@h', /The password in the URL contains an invalid % escape/],
    ['redis://:hun/ter2@h', /./],
    ['redis://:hun#ter2@h', /./],
    ['redis://:hun?ter2@h', /./],
    ['unix://u:hun/ter2@/r.sock', /./],
    ['unix:///r.sock?pass=hun&ter2@x', /an @ after its host/],
    ['redis://u:hun#ter2@h:6379', /./],
    ['redis://u:1#ter2@h:6379/0', /an @ after its host\. In a user name or password, write/],
    ['redis://u:1?ter2&x@h:6379/0', /an @ after its host/],
    ['redis://u:1/ter2@h:6379/0', /an @ after its host/],
  ];
  for (const [url, problem] of wrong) {
    assert.throws(
      () => parseRedisUrl(url),
      (error: unknown) => {
        assert.ok(error instanceof ClientOptionsError, url);
        assert.equal(error.code, 'OPTIONS');
        assert.match(error.problems.join(' '), problem, url);
        assert.ok(!inspect(error, { depth: 9 }).includes('ter2'), `${url}: ${inspect(error)}`);
        return true;
      },
      url,
    );
  }
});
