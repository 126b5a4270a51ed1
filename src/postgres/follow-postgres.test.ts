import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'vitest';
import { eventually } from '#test/harness/eventually.js';
import { type Cache, createCache } from '../client/index.js';
import { followPostgres } from './index.js';

const memory = { maxBytes: '1mb' } as const;

test('invalid arguments are reported without their passwords', async () => {
  await using cache = createCache({ memory });
  const url = 'postgres://app:secret@127.0.0.1:1/shop';
  for (const [options, expected] of [
    [url, /received a string. Pass { url }/],
    [{ url: undefined }, /url must be a string such as .*, but is not set/],
    [{ url: 'mysql://app:secret@db/shop' }, /url must look like postgres:/],
    [{ url: 'postgres://app:se/cret@db/shop' }, /Encode characters such as \//],
    [{ url: 'host=db password=se cret' }, /url is not a list of keyword=value/],
    [{ url, replicas: ['host=db2,db3 password=secret'] }, /replicas\[0\] has several hosts/],
    [{ url, maxLag: 5 }, /maxLag must be a duration from 200 ms to a day .*, but is 5\./],
    [{ url, maxlag: '5s' }, /Did you mean maxLag/],
    [{ url, name: "a'b" }, /name must be a string of up to 40 letters/],
    [
      { url, replicas: url, connection: url },
      /replicas must be an array of URLs. connection must be an object/,
    ],
    [{ url, replicas: [url, 'db2'] }, /replicas\[1\] must look like/],
  ] as const)
    assert.throws(
      () => followPostgres(cache, options as never),
      ({ code, message }: Error & { code: string }) =>
        code === 'OPTIONS' && expected.test(message) && !message.includes('cret'),
      String(expected),
    );
  assert.throws(() => followPostgres(url as never, { url }), { code: 'ARGUMENT' });
  await cache.close();
  assert.throws(() => followPostgres(cache, { url }), /this one is closed/);
});

test('reads work while the database refuses every connection, and closing the cache stops the follower', async (t) => {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.onTestFinished(() => {
    server.close();
  });
  const cache = createCache({ memory });
  const followed = followPostgres(cache, {
    url: ` postgresql://app@127.0.0.1:${(server.address() as AddressInfo).port}/shop\n`,
  });
  assert.equal(await followed.getOrLoad('k', () => 7, { dependsOn: { users: true } }), 7);
  await eventually(() => followed.stats().problem !== undefined);
  assert.match(followed.stats().problem ?? '', /^A request to PostgreSQL failed/);
  await cache.close();
  await assert.rejects(followed.caughtUp(), { code: 'CLOSED' });
});

/** This function is never called. The compiler checks it. */
export async function types(cache: Cache, users: Cache<{ name: string }>): Promise<unknown[]> {
  const followed = followPostgres(cache, { url: process.env['DATABASE_URL'] });
  const dependsOn = { users: { id: 7 }, settings: true };
  const name: string = await followed.getOrLoad(7, () => 'Ada', { dependsOn });
  const found: string | undefined = await followed.getOrLoad<string>('k', (ctx) => ctx.notFound());
  const user: { name: string } = await followPostgres(users, { url: '' }).getOrLoad(7, () => ({ name }));
  const counts: (number | undefined)[] = await followed.getOrLoadMany(
    [1, 2],
    (ids) => new Map(ids.map((id) => [id, id + 1])),
    {
      dependsOn: (id) => ({ users: { id: id + 0 } }),
    },
  );
  // @ts-expect-error The loader of a typed part must return its type.
  await followed.part<number>('n:').getOrLoad('k', () => 'text');
  // @ts-expect-error A table needs a column.
  await followed.getOrLoad('k', () => 1, { dependsOn: { users: 7 } });
  return [found, user, counts];
}
