import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { withUsers } from './acl.testkit.js';
import { User } from './user.js';

const names = (count: number, prefix: string) => Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const appWith = (patterns: readonly string[]) => `user app on >pw +@all ${patterns.join(' ')}`;

test('a reload compares the rules once for each user, and skips subscriptions that cannot be affected', async () => {
  const patterns = [...names(1000, '~k'), ...names(999, '&c')];
  await withUsers(appWith(patterns), async ({ logIn, reload, inside }) => {
    for (const channel of names(10, 'c')) await (await logIn('app')).ask('SUBSCRIBE', channel);
    const keyChecks = vi.spyOn(User.prototype, 'hasKeysOf');
    const channelChecks = vi.spyOn(User.prototype, 'mayUseChannel');
    reload(appWith([...patterns, '&more']));
    assert.equal(keyChecks.mock.calls.length, 1);
    assert.equal(channelChecks.mock.calls.length, 0);

    reload(appWith(patterns.filter((pattern) => pattern !== '&c3')));
    assert.equal(inside.sessions.size, 9);
    reload(appWith(['&c*']));
    reload(appWith(['&c?']));
    assert.equal(inside.sessions.size, 9);
  });
});

test('subscribers are closed if checking their channels would stall the node', async () => {
  const patterns = names(999, '&*x');
  await withUsers(appWith([...patterns, '&old*']), async ({ logIn, reload, logged, inside }) => {
    const [subscriber] = [await logIn('app'), await logIn('app')];
    const channels = names(500, `old${'.'.repeat(100)}`).map((name) => `${name}x0`);
    subscriber.write(`SUBSCRIBE ${channels.join(' ')}\r\n`);
    for (let i = 0; i < 500; i++) await subscriber.reply();
    const channelChecks = vi.spyOn(User.prototype, 'mayUseChannel');
    reload(appWith(patterns));
    assert.ok(channelChecks.mock.calls.length < 250);
    assert.equal(inside.sessions.size, 1);
    assert.match(logged.join(), /Closed 1 subscribers whose users have lost a channel pattern/);
  });
});
