import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { nodeAddressText, parseNodeAddress } from './node-address.js';

const parsed = (text: string) => {
  const node = parseNodeAddress(text);
  return 'problem' in node ? node.problem : [node.host, node.port, node.busPort];
};

describe('the address of a node', () => {
  it('has a bus port, which is port + 10,000 by default', () => {
    assert.deepEqual(parsed('10.0.0.1:7000'), ['10.0.0.1', 7000, 17_000]);
    assert.deepEqual(parsed(' cache-1.example.com '), ['cache-1.example.com', 6379, 16_379]);
    assert.deepEqual(parsed('[fd00::1]:7000@9'), ['fd00::1', 7000, 9]);
    assert.deepEqual(parsed('10.0.0.1:60000@40000'), ['10.0.0.1', 60_000, 40_000]);
    assert.deepEqual(parsed('[::1]'), ['::1', 6379, 16_379]);
    for (const text of ['10.0.0.1:7000', '[::1]:6379', 'a:60000@1'])
      assert.equal(nodeAddressText(parseNodeAddress(text) as never), text);
  });

  it('is rejected with a reason if any part is invalid', () => {
    for (const text of [
      '',
      'a b',
      'a:',
      'a:x',
      'a:1@',
      ':1',
      '1.2.3',
      '[1.2.3.4]:1',
      'a:123456',
      '-a:1',
      'a:1:2',
    ])
      assert.match(String(parsed(text)), /^is not a valid node address\. Use HOST:PORT, or /, text);
    assert.match(String(parsed('fd00::1')), /in brackets/);
    assert.match(String(parsed('a:0')), /has the invalid port 0/);
    assert.match(String(parsed('a:65536')), /has the invalid port 65536/);
    assert.match(String(parsed('a:1@0')), /has the invalid bus port 0/);
    assert.match(String(parsed('a:1@65536')), /has the invalid bus port 65536/);
    assert.match(String(parsed('a:55536')), /Write it as a:55536@BUSPORT/);
    assert.deepEqual(parsed('a:55535'), ['a', 55_535, 65_535]);
  });
});
