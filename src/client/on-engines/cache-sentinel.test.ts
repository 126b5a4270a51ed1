import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type CacheSentinel, sentinelUrlOf } from '../../engines/connection/cache-sentinel.js';
import { FakeServer } from '../../engines/connection/fake-server.testkit.js';
import { createCache } from '../index.js';

test('converts the sentinel option to a URL, and rejects invalid values', () => {
  const hosts = ['10.0.0.1', 'b.example:26380', '[::1]:1'];
  assert.equal(
    sentinelUrlOf({ hosts, group: 'shop', database: 2 }, []),
    'redis+sentinel://10.0.0.1,b.example:26380,[::1]:1/shop/2',
  );
  for (const [given, problem] of [
    [{ hosts: [], group: 'shop' }, /^sentinel\.hosts must be an array .* is \[\]\.$/],
    [{ hosts: '10.0.0.1', group: 'shop' }, /^sentinel\.hosts must be an array .* is "10\.0\.0\.1"\.$/],
    [{ hosts: ['redis://a'], group: 'shop' }, /^sentinel\.hosts must .* is \["redis:\/\/a"\]/],
    [{ hosts }, /^sentinel\.group must be the name of a group.* is undefined/],
    [{ hosts, group: 'shop', database: -1 }, /^sentinel\.database must be an integer .* is -1/],
    [{ hosts, group: 'shop', name: 'shop' }, /^sentinel\.name is not an option/],
  ] as [CacheSentinel, RegExp][]) {
    const problems: string[] = [];
    sentinelUrlOf(given, problems);
    assert.equal(problems.length, 1, problems.join(' '));
    assert.match(problems[0], problem);
    assert.throws(() => createCache({ sentinel: given }), { name: 'ClientOptionsError' });
  }
});

test('a cache connects to the Sentinels in its sentinel option', async () => {
  const sentinel = await FakeServer.start();
  const cache = createCache({ sentinel: { hosts: [`127.0.0.1:${sentinel.port}`], group: 'shop' } });
  assert.deepEqual((await (await sentinel.peer()).request())[0], 'HELLO');
  await cache.close();
  await sentinel.stop();
});
