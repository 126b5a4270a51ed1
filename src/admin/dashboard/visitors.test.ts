import assert from 'node:assert/strict';
import { test } from 'vitest';
import { MAX_FAILURES, Visitors } from './visitors.js';

const basic = (login: string) => ({
  host: 'localhost',
  authorization: `Basic ${Buffer.from(login).toString('base64')}`,
});
const guarded = (password: string) =>
  new Visitors({ host: '0.0.0.0', names: ['Cache.example'], password: () => password });

test('only IP addresses, localhost and the listed names are valid hosts, on any port', () => {
  const statusOf = (host: string | undefined) =>
    guarded('secret').check({ ...basic(':secret'), host }, 'a', 0)?.status;
  for (const host of ['127.0.0.1:1', '10.0.0.1', '[::1]:8379', 'LOCALHOST', 'cache.example.:443'])
    assert.equal(statusOf(host), undefined, host);
  for (const host of [
    undefined,
    '',
    'other.example',
    'localhost.example',
    '127.0.0.1.example',
    'a@localhost',
  ])
    assert.equal(statusOf(host), 403, host);
});

test('a dashboard that other machines can reach does not start without a password', () => {
  for (const host of ['0.0.0.0', '::', '10.0.0.1', '127.0.0.1.example'])
    assert.throws(() => new Visitors({ host, names: [], password: undefined }), /needs a password/);
  assert.throws(
    () => new Visitors({ host: '::1', names: ['proxy'], password: undefined }),
    /needs a password/,
  );
  const open = new Visitors({ host: '127.0.0.1', names: [], password: undefined });
  assert.equal(open.check({ host: 'localhost' }, 'a', 0), undefined);
});

test('the login accepts any user name, and only the whole password', () => {
  const visitors = guarded('pä:ss');
  for (const login of [':pä:ss', 'admin:pä:ss'])
    assert.equal(visitors.check(basic(login), 'a', 0), undefined);
  for (const login of ['', 'admin:', 'pä:ss', ':pä:ss '])
    assert.equal(visitors.check(basic(login), 'a', 0)?.status, 401);
  assert.match(visitors.check({ host: 'localhost' }, 'a', 0)?.headers?.['www-authenticate'] ?? '', /^Basic/);
});

test('after too many wrong passwords, an address has to wait even with the right one', () => {
  const visitors = guarded('secret');
  for (let i = 0; i < MAX_FAILURES; i++) assert.equal(visitors.check(basic(':guess'), 'a', 0)?.status, 401);
  assert.deepEqual(visitors.check(basic(':secret'), 'a', 20_000)?.headers, { 'retry-after': '40' });
  assert.equal(visitors.check(basic(':secret'), 'b', 20_000), undefined);
  assert.equal(visitors.check(basic(':secret'), 'a', 60_000), undefined);
});

test('guessing from many addresses is limited too', () => {
  const visitors = guarded('secret');
  const statuses = Array.from({ length: 1100 }, (_, i) => visitors.check(basic(':guess'), `${i}`, 0)?.status);
  assert.equal(statuses.at(-1), 429);
});
