import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'vitest';
import { Random } from '../base/index.js';
import { KEY_HEAD_BYTES, patternOf, prefixesOf } from './key-prefixes.js';

test.each([
  ['shop:user:7', ['shop:', 'shop:user:']],
  ['shop:user:ann', ['shop:', 'shop:user:']],
  ['shop:\0tag:team:1', ['shop:', 'shop:\0tag:', 'shop:\0tag:team:']],
  ['shop:v2:7:8', ['shop:', 'shop:v2:']],
  ['{user:7}:cart', ['{user:', '{user:*}:cart']],
  ['{shop}:7', ['{shop}:']],
  ['shop:{7}:cart', ['shop:', 'shop:{*}:cart']],
  [':1:views.page.9f86d081', [':1:', ':1:views.', ':1:views.page.']],
  ['/blog/7', ['/blog/']],
  ['sess_9f86d081', ['sess_']],
  ['user7', ['user*']],
  ['tenant123:cart:7', ['tenant*:', 'tenant*:cart:']],
  ['7:cart', ['*:cart']],
  ['ann.lee@example.com:inbox', ['*:inbox']],
  ['login:ann-lee@example.com', ['login:']],
  ['login:ann.lee%40example.com:7', ['login:']],
  ['productRecommendationsByCustomer::7', ['productRecommendationsByCustomer:']],
  ['kQzXwPbnRtYvLmHs7dGfJcAeUoWiNxZq:cart', ['*:cart']],
  ['@acme/web:7', ['@acme/', '@acme/web:']],
  ['$app:7', ['$app:']],
  ['app:::7', ['app:']],
  ['limit:10.0.0.1', ['limit:']],
  ['deadbeef-face-4bad-beef-123456789abc:cart', ['*:cart']],
  [
    'monthly_report_of_the_customer_123456789012',
    [
      'monthly_',
      'monthly_report_',
      'monthly_report_of_',
      'monthly_report_of_the_',
      'monthly_report_of_the_customer_',
    ],
  ],
  ['blob:\x01\xff\x02', ['blob:']],
  ['\x01\xff\0\x02', ['*']],
  ['9f86d081884c7d65', ['*']],
  ['ann', ['*']],
  ['', ['*']],
])('the prefixes of %j are %j', (key, prefixes) => {
  assert.deepEqual(prefixesOf(patternOf(Buffer.from(key, 'latin1'), key.length)), prefixes);
});

test('no piece of a digest becomes a prefix', () => {
  const patterns = new Set<string>();
  for (let round = 0; round < 2000; round++) {
    const digest = createHash('sha256').update(`${round}`).digest('base64url');
    for (const key of [`shop:nuthatch:sql2:${digest}`, `shop:\0tag:16385:id=#${digest.slice(0, 8)}`])
      patterns.add(patternOf(Buffer.from(key), key.length));
  }
  assert.deepEqual([...patterns], ['shop:nuthatch:sql2:', 'shop:\0tag:*:id=#']);
});

test('any key has a few short prefixes, which begin like the key and have the same parents', () => {
  const random = new Random(1);
  const alphabet = Buffer.from('aaaabbbb11::{}.-@*\0\xff\n', 'latin1');
  for (let round = 0; round < 2000; round++) {
    const key = Buffer.alloc(random.below(KEY_HEAD_BYTES)).map(() => alphabet[random.below(alphabet.length)]);
    const prefixes = prefixesOf(patternOf(key, key.length));
    assert.ok(prefixes.length >= 1 && prefixes.length <= 6);
    for (const [i, prefix] of prefixes.entries()) {
      assert.ok(prefix.length <= 65 && String.fromCharCode(...key).startsWith(prefix.split('*')[0]));
      assert.deepEqual(prefixesOf(prefix), prefixes.slice(0, i + 1));
    }
  }
});
