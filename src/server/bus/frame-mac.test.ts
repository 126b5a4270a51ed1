import assert from 'node:assert/strict';
import { createHmac, randomBytes } from 'node:crypto';
import { test } from 'vitest';
import { FrameMac } from './frame-mac.js';

test('a short frame has the HMAC that Node.js computes, and any change of a frame changes its tag', () => {
  const key = randomBytes(32);
  const mac = new FrameMac(key);
  for (const [number, length] of [0, 1, 512, 100, 513, 5000].entries()) {
    const body = randomBytes(length);
    const nonce = Buffer.from([0, 0, 0, 0, 0, number, 4, 0, 0, 0, 0, 0]);
    const hmac = createHmac('sha256', key).update(nonce).update(body).digest().subarray(0, 16);
    assert.equal(mac.tag(4, body).equals(hmac), length <= 512);
  }
  const body = Buffer.alloc(600);
  const tags = [mac.tag(4, body), new FrameMac(key).tag(4, body), new FrameMac(key).tag(5, body)];
  tags.push(new FrameMac(key).tag(4, body.fill(1, 599)));
  assert.equal(new Set(tags.map((tag) => tag.toString('hex'))).size, 4);
});
