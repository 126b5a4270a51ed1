/**
 * A user who may run every command cannot read or change a key outside its pattern. Each request is also sent by an
 * unrestricted user, to show that the checks would notice a leak.
 */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { textSlot } from '#layers/base';
import { type NodeWithUsers, withUsers } from '#src/server/acl/acl.testkit.js';
import { RawConnection } from '../harness/connection.js';
import { fillIn, sampleRequests } from './acl-requests.js';

const DENIED = /NOPERM|The user executing the script can't/;
const USERS = 'user app on >pw ~app:* &* +@all\nuser admin on >pw ~* &* +@all';
const KEY = 'secret:key';
const TAG = 'secret:tag';
const values = { K: KEY, T: TAG, P: 'secret:', O: 'app:key', C: 'news', SLOT: String(textSlot(KEY)) };

/** Sends one request as `user`. Returns its reply, and whether it has revealed or changed the other key. */
async function attempt({ running }: NodeWithUsers, user: string, words: readonly string[]) {
  const logIn = async (name: string): Promise<RawConnection> => {
    const connection = await RawConnection.open(running.port);
    await connection.call('AUTH', name, 'pw');
    return connection;
  };
  const [admin, client] = [await logIn('admin'), await logIn(user)];
  for (const setup of ['FLUSHALL', 'HOTKEYS STOP', 'HOTKEYS RESET', 'SET app:key 1'])
    await admin.call(...setup.split(' '));
  await admin.call('LEASE.FILL', KEY, '*', '7', 'PX', '900000', 'TAGS', '1', TAG);
  const [, token] = (await admin.call('LEASE.GET', 'secret:loading')) as string[];
  // This leaves the name of the key in ACL LOG.
  await client.call('GET', KEY);
  // A node records only a sample of the commands for its hot keys, so a few accesses may all go unnoticed.
  if (words[0] === 'HOTKEYS') for (let i = 0; i < 50; i++) await admin.call('GET', KEY);
  const state = async (): Promise<string> =>
    JSON.stringify([
      ((await admin.call('LEASE.GET', KEY, 'NOLEASE')) as string[]).slice(0, 2),
      await admin.call('PEXPIRETIME', KEY),
      await admin.call('LEASE.RENEW', 'secret:loading', token),
    ]);
  const before = await state();
  const replies = [await client.call(...fillIn(words, values))];
  if (words[0] === 'RANDOMKEY') for (let i = 0; i < 200; i++) replies.push(await client.call('RANDOMKEY'));
  const isChanged = (await state()) !== before;
  if (words[0] === 'MONITOR' && user === 'admin') replies.push(String(await client.frame()));
  for (const each of [admin, client]) each.close();
  const reply = JSON.stringify(replies);
  return { reply, isChanged, isRevealed: reply.includes('secret') };
}

test('no command lets a user read or change a key outside its pattern', async () => {
  const options = { password: 'secret-password', slowlogThresholdUs: 0 };
  const body = async (node: NodeWithUsers): Promise<void> => {
    const [revealing, changing] = [new Set<string>(), new Set<string>()];
    for (const { name, words } of sampleRequests) {
      const request = words.join(' ');
      const restricted = await attempt(node, 'app', words);
      assert.deepEqual([restricted.isRevealed, restricted.isChanged], [false, false], request);
      if (words.some((word) => ['K', 'T', 'P'].includes(word)))
        assert.match(restricted.reply, DENIED, request);
      const unrestricted = await attempt(node, 'admin', words);
      assert.doesNotMatch(
        unrestricted.reply,
        /wrong number|syntax error|unknown (sub)?command|-NOPERM/,
        request,
      );
      if (unrestricted.isRevealed) revealing.add(name);
      if (unrestricted.isChanged) changing.add(name);
    }
    const listing =
      'keys scan randomkey acl|log config|get monitor hotkeys|get hotkeys|top slowlog|get cluster|getkeysinslot';
    assert.deepEqual([...revealing].sort(), listing.split(' ').sort());
    for (const name of 'set del rename lease.expire lease.void lease.deltag lease.expiretag flushall flushdb swapdb'.split(
      ' ',
    ))
      assert.ok(changing.has(name), name);
  };
  await withUsers(USERS, body, options);
});

test('a user who may only read a key cannot change it, and one who may only write it cannot read it', async () => {
  const users = `${USERS}\nuser reader on >pw ~app:* %R~secret:* &* +@all\nuser writer on >pw ~app:* %W~secret:* +@all`;
  await withUsers(users, async (node) => {
    const allowed: string[] = [];
    for (const { words } of sampleRequests.filter(({ words }) =>
      words.some((word) => /^[KTP]$/.test(word)),
    )) {
      const request = words.join(' ');
      assert.equal((await attempt(node, 'reader', words)).isChanged, false, request);
      if (!DENIED.test((await attempt(node, 'writer', words)).reply)) allowed.push(request);
    }
    const reading =
      /^(EVAL|GET|MGET|LCS|INCR|DECR|BITFIELD|LEASE\.INCR K|LEASE\.GET K(?! WRITE)|COPY K|RENAME(NX)? K)|K v (GET|IFEQ)|O O K/;
    assert.deepEqual(
      allowed.filter((request) => reading.test(request)),
      [],
    );
    assert.ok(allowed.includes('SET K v') && allowed.includes('LEASE.GET K WRITE'));
    assert.ok(allowed.some((request) => request.startsWith('LEASE.FILL K')));
    assert.match((await attempt(node, 'writer', ['LEASE.FILL', 'K', '*', 'v', 'IFSAME'])).reply, DENIED);
  });
});

test('a prefix is allowed only if a pattern covers every key that begins with it', async () => {
  await withUsers('user app on >pw ~a:* ~b:? ~c:*:x ~d\\* %R~e:* +@all', async ({ logIn }) => {
    const client = await logIn('app');
    for (const prefix of ['a:', 'a:1', 'a:\0']) assert.equal(await client.ask('LEASE.VOID', prefix), 0);
    for (const prefix of ['', 'a', 'b:1', 'c:1:x', 'd*', 'e:'])
      assert.match(JSON.stringify(await client.ask('LEASE.VOID', prefix)), /NOPERM/, prefix);
  });
});
