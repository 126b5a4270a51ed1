import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientOptionsError } from '../errors/errors.js';
import { readSentinelUrl, type SentinelUrl } from './sentinel-url.js';

test('parses the Sentinels, the group name and the server settings of a Sentinel URL', () => {
  const [a, b] = [{ host: 'a' }, { host: 'b', port: 26_380 }];
  const expected: Record<string, SentinelUrl | undefined> = {
    'redis+sentinel://a/shop': { group: 'shop', server: {}, sentinels: [a] },
    'redis+sentinel://app:p%40ss@a,b:26380/shop.EU-1/2': {
      group: 'shop.EU-1',
      server: { username: 'app', password: 'p@ss', database: 2 },
      sentinels: [a, b],
    },
    'rediss+sentinel://:p@[::1]:1/shop?sentinel_password=q%26&sentinel_username=w&db=3&ssl_cert_reqs=none': {
      group: 'shop',
      server: { password: 'p', database: 3, tls: { rejectUnauthorized: false } },
      sentinels: [{ host: '::1', port: 1, username: 'w', password: 'q&' }],
    },
    '"valkey-sentinel://a/shop/"': { group: 'shop', server: {}, sentinels: [a] },
    'sentinel://a/shop': { group: 'shop', server: {}, sentinels: [a] },
    'redis://a/1': undefined,
  };
  for (const [url, found] of Object.entries(expected)) assert.deepEqual(readSentinelUrl(url), found, url);
});

test('rejects invalid Sentinel URLs without quoting anything that could be a password', () => {
  const wrong: readonly [url: string, problem: RegExp][] = [
    ['redis+sentinel://a', /must list the Sentinels and name their group\. Use the form redis\+sentinel:/],
    ['redis+sentinel://a,b/0', /name their group/],
    ['redis+sentinel:///shop', /must list the Sentinels/],
    ['redis+sentinel://a,,b/shop', /has no host/],
    ['redis+sentinel://a/shop/x', /path '\/x' in the URL is not a database number/],
    ['redis+sentinel://app@a/shop', /has a user name but no password/],
    ['redis+sentinel://a/0#shop', /name their group/],
    ['redis+sentinel://a/shop?nodes=b', /parameter 'nodes'/],
    ['redis+sentinel://:hun/ter2@a/shop', /./],
    ['redis+sentinel://:hun?ter2@a/shop', /./],
  ];
  for (const [url, problem] of wrong) {
    assert.throws(
      () => readSentinelUrl(url),
      (error: unknown) => {
        assert.ok(error instanceof ClientOptionsError, url);
        assert.match(error.message, problem, url);
        assert.ok(!error.message.includes('ter2'), error.message);
        return true;
      },
      url,
    );
  }
});
