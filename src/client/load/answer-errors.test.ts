/** Tests that a previous value never overrules an error that is an answer, whichever way the loader has been started. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { KeysFailed } from '../batch/keys-failed.js';
import { CacheWorld, read } from '../cache-world.testkit.js';
import { isAnswer } from './answer-errors.js';

class Revoked extends Error {}

const answers = [
  Object.assign(new Error('Forbidden'), { status: 403 }),
  Object.assign(new Error('No row'), { code: 'P2025' }),
  new Revoked(),
];
const behavior = {
  ttl: '10s',
  jitter: 0,
  staleIfError: '1h',
  unsharedErrors: (error: unknown) => error instanceof Revoked,
} as const;

/** For each path: the age of the value, the options of the read, and whether the read ends before its loader does. */
const paths = {
  staleIfError: [11_000, {}, false],
  errorTtl: [11_000, { errorTtl: '1s' }, false],
  'a forced load': [0, { forceFresh: true }, false],
  'an early refresh': [9_999, {}, false],
  'an early refresh in the background': [9_999, { earlyRefresh: 'background' }, true],
  staleWhileRevalidate: [11_000, { staleWhileRevalidate: '1h' }, true],
  softTimeout: [11_000, { softTimeout: '10ms' }, true],
} as const;

for (const [path, [ageMs, options, endsFirst]] of Object.entries(paths))
  test(`an answer reaches its caller, and deletes the previous value: ${path}`, async () => {
    for (const answer of answers)
      for (const isBatch of [false, true]) {
        const world = new CacheWorld();
        const [cache, other] = [
          world.cache(behavior),
          world.cache({ ...behavior, staleWhileRevalidate: '1h' }),
        ];
        await read(
          world,
          cache.getOrLoad('k', () => world.after(1_000, () => 'old')),
        );
        await world.pass(ageMs);
        const deny = (): Promise<never> => world.after(50, () => Promise.reject(answer)).then();
        const call = isBatch
          ? cache.getOrLoadMany(['k'], deny, options).then(
              ([value]) => value,
              (error: KeysFailed) => error.cause,
            )
          : cache.getOrLoad('k', deny, options).catch((error) => error);
        assert.equal(await read(world, call, 100), endsFirst ? 'old' : answer);
        assert.equal(await other.peek('k'), undefined);
        await assert.rejects(
          other.getOrLoad('k', () => Promise.reject(new Error('down'))),
          /down/,
        );
      }
  });

test('a process that waits for a denied load gets no stale value either', async () => {
  const world = new CacheWorld();
  const caches = Array.from({ length: 6 }, () => world.cache(behavior));
  await caches[0].set('k', 'old');
  await caches[0].expire('k');
  const deny = (): Promise<never> => world.after(50, () => Promise.reject(answers[0])).then();
  const calls = caches.map((cache) => cache.getOrLoad('k', deny).catch((error) => error));
  assert.deepEqual(await read(world, Promise.all(calls)), Array(6).fill(answers[0]));
});

test('the denials of common clients are answers, but the errors of a broken process are not', () => {
  const countsAsAnswer = ([message, fields]: readonly [string, object]): boolean =>
    isAnswer(Object.assign(new Error(message), fields), { unsharedErrors: undefined });
  const denials = [
    ['7 PERMISSION_DENIED: No.', { code: 7 }],
    ['16 UNAUTHENTICATED: No.', { code: 16 }],
    ['No.', { $metadata: { httpStatusCode: 403 } }],
    ['No.', { extensions: { code: 'FORBIDDEN' } }],
    ['No.', { data: { httpStatus: 404 } }],
    ['No.', { code: 'permission-denied' }],
    ['No.', { code: 403 }],
    ['No.', { name: 'AccessDeniedError' }],
    ['Forbidden', {}],
  ] as const;
  const failures = [
    ['14 UNAVAILABLE: No connection.', { code: 14 }],
    ['Bucket not found.', { $metadata: { httpStatusCode: 503 } }],
    ['Cannot find module.', { code: 'ERR_MODULE_NOT_FOUND' }],
    ['getaddrinfo ENOTFOUND db', { code: 'ENOTFOUND' }],
    ['EACCES: permission denied', { code: 'EACCES' }],
    ['Access denied for user.', { code: 'ER_ACCESS_DENIED_ERROR' }],
    ['Tenant or user not found', { code: 'XX000', severity: 'FATAL' }],
  ] as const;
  assert.deepEqual(denials.filter(countsAsAnswer), denials);
  assert.deepEqual(failures.filter(countsAsAnswer), []);
});
