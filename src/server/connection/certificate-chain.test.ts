import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { test } from 'vitest';
import { certificateWarnings, chainOf, coversHost } from './certificate-chain.js';
import { clientOnly, intermediate, leaf, renewedIntermediate, root } from './chain.testkit.js';
import { certificateFacts } from './tls-options.js';

const DAY_MS = 86_400_000;
const endOf = (pem: string): number => Date.parse(new X509Certificate(pem).validTo);
const renewed = { cert: leaf + renewedIntermediate, ca: root };

test('a chain expires with its first certificate, whichever file has the intermediate', () => {
  for (const tls of [{ cert: leaf + intermediate }, { cert: leaf, ca: root + intermediate }]) {
    assert.equal(certificateFacts(tls).expiresAtMs, endOf(intermediate));
    assert.match(certificateWarnings(tls, undefined, Date.UTC(2100)).join(), /before the node's own/);
    assert.match(certificateWarnings(tls, undefined, endOf(intermediate) + 1).join(), /chain expired on/);
  }
});

test('an intermediate that has been renewed, or that has not signed the certificate, does not count', () => {
  assert.equal(chainOf({ cert: leaf + intermediate, ca: renewedIntermediate }).expiresAtMs, endOf(leaf));
  assert.equal(chainOf({ cert: root, ca: intermediate }).expiresAtMs, endOf(root));
});

test('the warning about the end of a certificate begins 14 days before it', () => {
  assert.deepEqual(certificateWarnings(renewed, '127.0.0.1', endOf(leaf) - 15 * DAY_MS), []);
  assert.match(certificateWarnings(renewed, '127.0.0.1', endOf(leaf) - 13 * DAY_MS).join(), /expires on/);
});

test('a certificate must list the announced address or name', () => {
  for (const host of ['127.0.0.1', '::1', 'a.cache.test', 'a.cache.test.'])
    assert.ok(coversHost(renewed, host), host);
  for (const host of ['127.0.0.2', 'cache.test', 'a.b.cache.test', 'node'])
    assert.match(certificateWarnings(renewed, host, Date.UTC(2100)).join(), /does not list/, host);
});

test('a certificate must already be valid, and must have been issued for a server', () => {
  assert.match(certificateWarnings(renewed, undefined, Date.UTC(2000)).join(), /not valid before/);
  assert.match(certificateWarnings({ cert: clientOnly }, undefined, Date.UTC(2100)).join(), /serverAuth/);
});
