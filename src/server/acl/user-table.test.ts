import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'vitest';
import type { HotKey } from '../../store/index.js';
import { systemClock } from '../config/options.js';
import { eventually, resp3, type TestClient, withNode } from '../test-client.testkit.js';
import { noPermission, withAclFile, withUsers } from './acl.testkit.js';
import { loadUsers } from './load-users.js';

const OK = '+OK\r\n';
const NIL = '$-1\r\n';
const NOAUTH = '-NOAUTH Authentication required.\r\n';
const WRONGPASS = '-WRONGPASS invalid username-password pair or user is disabled.\r\n';
const APP = 'user app on >pw ~a:* ~b:* &c:* +@all\n';

async function infoField(client: TestClient, name: string): Promise<number> {
  return Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(String(await client.ask('INFO')))?.[1]);
}

test('a client is the user default until it logs in, and again after RESET', async () => {
  await withUsers(`${APP}user default off\nuser gone off >pw +@all`, async ({ connect }) => {
    const client = await connect();
    await client.exchange('GET a:1', NOAUTH);
    for (const login of ['pw', 'default pw', 'app wrong', 'gone pw', 'nobody pw'])
      await client.exchange(`AUTH ${login}`, WRONGPASS);
    await client.ask('HELLO', '2', 'AUTH', 'app', 'pw');
    await client.exchange('AUTH app wrong', WRONGPASS);
    await client.exchange('ACL WHOAMI', '$3\r\napp\r\n');
    assert.match(String(await client.ask('CLIENT', 'INFO')), / user=app /);
    await client.exchange('RESET', '+RESET\r\n');
    await client.exchange('GET a:1', NOAUTH);
  });
});

test('a restricted user default is checked without a login, also in a pipeline', async () => {
  await withUsers('user default on nopass ~a:* +get', async ({ connect }) => {
    const client = await connect();
    client.write(
      '*2\r\n$3\r\nGET\r\n$3\r\na:1\r\n*2\r\n$3\r\nGET\r\n$3\r\nx:1\r\n*2\r\n$3\r\nDEL\r\n$3\r\na:1\r\n',
    );
    await client.expect(NIL, noPermission.key, noPermission.command('del'));
  });
});

test('a rule for a first argument allows only that argument, until another rule covers the command', async () => {
  await withUsers('user app on >pw ~a +select|1 +get|a +get|b', async ({ logIn, reload }) => {
    const client = await logIn('app');
    await client.exchange('SELECT 1', OK);
    await client.exchange('SELECT 2', noPermission.command('select'));
    await client.exchange('GET a', NIL);
    await client.exchange('GET b', noPermission.key);
    reload('user app on >pw +select|1 -@connection');
    await client.exchange('SELECT 1', noPermission.command('select'));
  });
});

test('a first argument ignores the case of ASCII letters only', async () => {
  await withUsers('user app on >pw ~* +get|KEY +get|é', async ({ logIn }) => {
    const client = await logIn('app');
    await client.exchange('GET Key', NIL);
    await client.exchange('GET \xc3\xa9', NIL);
    // In Latin-1, 0xe3 is the lower case of 0xc3.
    await client.exchange('GET \xe3\xa9', noPermission.command('get'));
  });
});

test('warnings are logged at the start and at each reload', async () => {
  await withUsers('user app on >pw +lpop', async ({ logged, inside }) => {
    const count = () => logged.filter((line) => line.includes('does not have: "lpop"')).length;
    assert.equal(count(), 1);
    inside.users.configure();
    assert.equal(count(), 2);
  });
});

test('every user may ask for INFO server, and for no other section', async () => {
  await withUsers('user app on >pw', async ({ logIn }) => {
    const client = await logIn('app');
    assert.match(String(await client.ask('INFO', 'server')), /nuthatch_version/);
    for (const words of ['INFO', 'INFO keyspace', 'INFO server all'])
      await client.exchange(words, noPermission.command('info'));
  });
});

test('every user may ask for the id of the node', async () => {
  await withUsers('user app on >pw', async ({ logIn }) => {
    const client = await logIn('app');
    assert.match(String(await client.ask('CLUSTER', 'MYID')), /^[0-9a-f]{40}$/);
    await client.exchange('CLUSTER NODES', noPermission.command('cluster|nodes'));
  });
});

test('every user may skip a reply, even the error for a request that it may not send', async () => {
  await withUsers('user app on >pw +echo', async ({ logIn }) => {
    const client = await logIn('app');
    client.write('CLIENT REPLY SKIP\r\nLEASE.PUSHES 0\r\n');
    await client.quiet();
    await client.exchange('CLIENT REPLY OFF', noPermission.command('client|reply'));
  });
});

test('PUBSUB CHANNELS lists only the channels of the user', async () => {
  await withUsers(APP, async ({ logIn, connect }) => {
    for (const channel of ['c:1', 'other']) await (await connect()).ask('SUBSCRIBE', channel);
    assert.deepEqual(await (await logIn('app')).ask('PUBSUB', 'CHANNELS'), ['c:1']);
  });
});

test('a reload does not open a locked node, unless the file says nopass', async () => {
  await withUsers(`${APP}user default off`, async ({ connect, reload, inside }) => {
    assert.match(reload(APP).join(), /would let anyone run every command/);
    assert.match(inside.users.configure({ aclFile: '' }).join(), /would let anyone run every command/);
    await (await connect()).exchange('FLUSHALL', NOAUTH);
    assert.deepEqual(reload('user default on nopass ~* &* +@all'), []);
    await (await connect()).exchange('FLUSHALL', OK);
  });
});

test('new permissions apply to open connections, and to commands that are already queued', async () => {
  await withUsers(APP, async ({ logIn, reload }) => {
    const client = await logIn('app');
    await client.exchange('MULTI', OK);
    for (const key of ['a:1', 'b:1']) await client.exchange(`SET ${key} v`, '+QUEUED\r\n');
    assert.deepEqual(reload('user app on >other ~a:* ~x:* +@all'), []);
    await client.exchange('EXEC', '*2\r\n', OK, noPermission.key);
    await client.exchange('GET x:1', NIL);
    reload('user app on >other ~* &* +@all');
    await client.exchange('GET b:1', NIL);
  });
});

test('a connection is closed only if it would go on receiving what its user has lost', async () => {
  const holders = {
    'SUBSCRIBE c:1': 'user app on >pw ~* +@all',
    'SSUBSCRIBE c:1': 'user app on >pw ~* &d:* +@all',
    'PSUBSCRIBE c:*': 'user app on >pw ~* &c* +@all',
    'CLIENT TRACKING ON BCAST': 'user app on >pw ~a:* &c:* +@all',
    'LEASE.GET b:1 WAIT 60000': 'user app on >pw ~a:* &c:* +@all',
    MONITOR: 'user app on >pw ~a:* &c:* +@all',
    PING: 'user app off >pw ~* &* +@all',
    'ECHO removed': 'user other',
  };
  const wide = 'user app on >pw ~* &c:* +@all';
  await withUsers(wide, async ({ logIn, connect, reload, inside }) => {
    await (await connect()).ask('LEASE.GET', 'b:1', 'LEASE', '60000');
    for (const [words, narrow] of Object.entries(holders)) {
      reload(wide);
      const client = await logIn('app');
      client.send(...words.split(' '));
      if (words.includes('WAIT')) await eventually(() => inside.stats.leaseWaits === 1, 'the client waits');
      else await client.reply();
      const count = inside.sessions.size;
      reload(`${wide} -flushall &more`);
      assert.equal(inside.sessions.size, count, words);
      reload(narrow);
      await client.closed();
    }
  });
});

test('ACL LOAD keeps the users if the file is invalid, and answers a user that it removes', async () => {
  await withUsers(APP, async ({ logIn, path }) => {
    const client = await logIn('app');
    writeFileSync(path, 'user new on >pw\nuser app +gett');
    const problem = `${path}:2: Word 3 is refused. "+gett" names an unknown command or category. Did you mean +get?`;
    await client.exchange(
      'ACL LOAD',
      `-ERR ${problem} WARNING: ACL errors detected, no change to the previously active ACL rules was performed\r\n`,
    );
    assert.deepEqual(await client.ask('ACL', 'USERS'), ['app', 'default']);
    writeFileSync(path, 'user new on >pw');
    client.write('ACL LOAD\r\nGET a:1\r\n');
    assert.equal(await client.closed(), OK);
  });
  await withNode({}, async ({ connect }) => {
    await (await connect()).exchange(
      'ACL LOAD',
      '-ERR This Redis instance is not configured to use an ACL file.',
    );
  });
});

test('INFO shows a refused ACL LOAD until another one succeeds', async () => {
  await withUsers(APP, async ({ logIn, path }) => {
    const client = await logIn('app');
    for (const [text, flag] of [
      ['user app +gett', 1],
      [APP, 0],
    ] as const) {
      writeFileSync(path, text);
      await client.ask('ACL', 'LOAD');
      assert.match(String(await client.ask('INFO', 'server')), new RegExp(`reload_refused:${flag}`));
    }
  });
});

test('the password options belong to the user default, unless the file defines it', async () => {
  const body: Parameters<typeof withUsers>[1] = async ({ connect, reload, logged, inside }) => {
    const client = await connect();
    await client.exchange('AUTH option', OK);
    await client.exchange('CONFIG SET requirepass set', OK);
    reload(APP);
    await client.exchange('AUTH set', OK);
    assert.match(logged.join(), /The password from CONFIG SET requirepass stays in use/);
    inside.users.configure({ password: 'changed' });
    await client.exchange('AUTH set', WRONGPASS);
    await client.exchange('AUTH changed', OK);

    assert.match(reload('user default on nopass ~* +@all').join(), /lets the user default in without one/);
    reload('user default on >file ~* &* +@all');
    assert.match(logged.join(), /The password option has no effect/);
    await client.exchange('AUTH changed', WRONGPASS);
    await client.exchange('AUTH file', OK);
    assert.match(JSON.stringify(await client.ask('CONFIG', 'SET', 'requirepass', 'x')), /so change it there/);
  };
  await withUsers(APP, body, { password: 'option' });
});

test('nobody may log in without a password on an address that other machines can reach', async () => {
  const problemsOf = (content: string, password = ''): Promise<string> =>
    withAclFile(content, (aclFile) =>
      loadUsers({ password, secondaryPassword: '', aclFile }, '10.0.0.1').problems.join(),
    );
  assert.match(await problemsOf(APP), /"default" needs no password.* add the line "user default off"/);
  assert.match(
    await problemsOf('user probe on nopass +ping', 'pw'),
    /"probe" needs no password.* Replace nopass/,
  );
  assert.equal(await problemsOf(APP, 'pw'), '');
  assert.equal(await problemsOf(`${APP}user default off nopass`), '');
  await withUsers(APP, async ({ logged }) =>
    assert.match(logged.join(), /may run every command as the user default/),
  );
  await assert.rejects(
    withUsers('user app +gett', async () => {}),
    { code: 'NUTHATCH_OPTIONS', message: /users\.acl:1: / },
  );
});

test('INFO counts the connections and logins that still use an old password', async () => {
  await withUsers(APP, async ({ logIn, connect, reload }) => {
    const admin = await connect();
    const counts = async () => [
      await infoField(admin, 'secondary_password_clients'),
      await infoField(admin, 'secondary_password_logins'),
    ];
    const clients = [await logIn('app')];
    assert.deepEqual(await counts(), [0, 0]);
    reload('user app on >new >pw');
    clients.push(await logIn('app'));
    assert.deepEqual(await counts(), [2, 1]);
    for (const client of clients) await client.exchange('AUTH app new', OK);
    assert.deepEqual(await counts(), [0, 1]);
  });
});

test('CLIENT KILL USER closes only the connections of that user', async () => {
  await withUsers(APP, async ({ logIn, connect }) => {
    const [app, admin, other] = [await logIn('app'), await connect(), await connect()];
    await admin.exchange('CLIENT KILL USER app', ':1\r\n');
    await app.closed();
    await other.quiet();
  });
});

test('failed logins are logged with a rate limit, and without passwords or unknown names', async () => {
  let passedMs = 0;
  const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + passedMs };
  const names = Array.from({ length: 20 }, (_, i) => `u${i}`);
  const body: Parameters<typeof withUsers>[1] = async ({ connect, logged }) => {
    const client = await connect();
    const lines = () => logged.filter((line) => line.includes('tried to log in'));
    for (const name of ['hunter2', ...names, 'hunter2'])
      await client.exchange(`AUTH ${name} hunter2`, WRONGPASS);
    assert.deepEqual(lines().slice(0, 2), [
      'A client at 127.0.0.1 tried to log in as a user that does not exist.',
      'A client at 127.0.0.1 tried to log in as the user "u0" with a wrong password.',
    ]);
    assert.equal(lines().length, 10);
    passedMs = 60_000;
    await client.exchange('AUTH u0 hunter2', WRONGPASS);
    assert.match(lines()[10], /Failed logins that were not logged: 12\.$/);
    assert.equal(await infoField(client, 'acl_access_denied_auth'), 23);
  };
  await withUsers(names.map((name) => `user ${name} on >pw`).join('\n'), body, { clock });
});

test('ACL LOG is bounded in entries and in the length of each', async () => {
  await withUsers(APP, async ({ logIn, connect, inside }) => {
    const [app, admin] = [await logIn('app'), await connect()];
    await admin.exchange('CONFIG SET acllog-max-len 2', OK);
    for (const key of ['x', 'y', 'z'.repeat(10_000)]) await app.exchange(`GET ${key}`, noPermission.key);
    assert.deepEqual(
      inside.aclLog.entries.map(({ object }) => object),
      [`${'z'.repeat(256)}...`, 'y'],
    );
  });
});

test('broadcast tracking and keyspace notifications name only the keys of the user', async () => {
  await withUsers('user app on >pw ~a:* &* +@all', async ({ logIn, connect }) => {
    const [app, admin] = [await logIn('app'), await connect()];
    await resp3(app);
    await app.exchange('CLIENT TRACKING ON BCAST', OK);
    await app.ask('PSUBSCRIBE', '*');
    await admin.exchange('CONFIG SET notify-keyspace-events KEA', OK);
    await admin.exchange('SET x:1 v', OK);
    await app.quiet();
    await admin.exchange('MSET x:2 v a:1 v', OK);
    const pushes = JSON.stringify([await app.reply(), await app.reply(), await app.reply()]);
    assert.equal(pushes.match(/a:1/g)?.length, 3);
    assert.doesNotMatch(pushes, /x:/);
    await app.quiet();
  });
});

test('a client that tracks keys is told to drop them when its user loses a key pattern', async () => {
  await withUsers('user app on >pw ~a:* ~b:* +@all', async ({ logIn, reload }) => {
    const app = await logIn('app');
    await resp3(app);
    await app.exchange('CLIENT TRACKING ON', OK);
    reload('user app on >pw ~a:* ~b:* ~c:* +@all');
    await app.quiet();
    reload('user app on >pw ~a:* +@all');
    await app.expect('>2\r\n$10\r\ninvalidate\r\n_\r\n');
  });
});

test('the key that keeps the node busy is named only to users who may see it', async () => {
  await withUsers(APP, async ({ logIn, inside }) => {
    const app = await logIn('app');
    await resp3(app);
    await app.exchange('LEASE.ACKS PUSH', OK);
    const { busyKey } = inside.hotKeys;
    busyKey.check = () => {};
    const shown = [];
    for (const key of ['x:1', 'a:1']) {
      busyKey.found = { by: 'writes', key: { db: 0, key } as HotKey };
      shown.push(JSON.stringify(await app.ask('INFO', 'hotkeys')).includes(key));
      inside.beginEvent(undefined);
      busyKey.onWarning(busyKey.found);
      inside.endEvent();
    }
    assert.deepEqual(shown, [false, true]);
    await app.expect('>3\r\n$4\r\nbusy\r\n$6\r\nwrites\r\n$3\r\na:1\r\n');
  });
});
