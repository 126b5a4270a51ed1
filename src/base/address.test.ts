import assert from 'node:assert/strict';
import { test } from 'vitest';
import { addressText, splitAddress } from './index.js';

test('an address is split into host and port, with and without brackets', () => {
  for (const [host, port] of [
    ['10.0.0.1', 6379],
    ['fd00::1', 1],
    ['cache.example.com', 65_535],
  ] as const)
    assert.deepEqual(splitAddress(addressText(host, port)), { host, port });
  assert.equal(addressText('::1', 7000), '[::1]:7000');
});

test('an address without a host or a valid port is refused', () => {
  for (const text of ['', ':1', 'a', 'a:', 'a:0', 'a:65536', '::1:1', 'a:1@2'])
    assert.equal(splitAddress(text), undefined, text);
});
