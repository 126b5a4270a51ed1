/** A node and redis-server read the same ACL file, and must allow and deny the same requests with the same replies. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { withUsers } from '#src/server/acl/acl.testkit.js';
import { RawConnection } from '../harness/connection.js';
import { missingRedis70, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { fillIn, sampleRequests } from './acl-requests.js';

const rules = {
  elsewhere: '~app:* &other +@all',
  reader: '~app:* %R~k:* &n* +@all',
  writer: '~app:* %W~k:* &news +@all',
  collections: '~* +@hash +@sortedset -@write +@set',
  nothing: '~* &*',
  safe: '~* &* +@all -@dangerous -@write +set -client +client|id',
  categories: '~* &* +@read +@connection +@pubsub +@transaction -@slow +@bitmap +config -config|set',
};
const FILE = Object.entries(rules)
  .map(([name, own]) => `user ${name} on >pw >second ${own}\n`)
  .join('');
const values = { K: 'k:1', O: 'app:key', C: 'news', SLOT: '1' };

/** Calls `compare` with a function that runs a task on both servers, and checks that the results are equal. */
function onBoth(
  compare: (
    same: (what: string, task: (port: number) => Promise<unknown>) => Promise<void>,
    redis: number,
  ) => Promise<void>,
): Promise<void> {
  return withUsers(FILE, async ({ running, path }) => {
    const redis = (await startRedis(['--aclfile', path])) as TestServer;
    try {
      await compare(
        async (what, task) => assert.deepEqual(await task(running.port), await task(redis.port), what),
        redis.port,
      );
    } finally {
      await redis.stop();
    }
  });
}

/** Sends requests over a new connection, and returns their replies. */
async function replies(port: number, ...requests: readonly (readonly string[])[]): Promise<unknown[]> {
  const connection = await RawConnection.open(port);
  const all = [];
  for (const words of requests) all.push(await connection.call(...words));
  connection.close();
  return all;
}

test('the same requests are denied with the same errors', skipFor(missingRedis70()), async () => {
  await onBoth(async (same, redis) => {
    const known = new Set((await replies(redis, ['COMMAND', 'LIST']))[0] as string[]);
    for (const { name, words } of sampleRequests) {
      // IFEQ is an option of Valkey.
      if (!known.has(name) || words.includes('IFEQ')) continue;
      // A node tells every user its id, so that clients can check which node has answered (docs/server/users.md).
      if (name === 'cluster|myid') continue;
      for (const [user, own] of Object.entries(rules)) {
        // Only on a node do these commands need access to all keys (docs/server/users.md).
        if (/^(flush|swapdb|monitor|shutdown|config\|set)/.test(name) && !own.startsWith('~*')) continue;
        await same(`${user}: ${words.join(' ')}`, async (port) => {
          const [, reply] = await replies(port, ['AUTH', user, 'pw'], fillIn(words, values));
          return String(reply).startsWith('-NOPERM') ? reply : 'allowed';
        });
      }
    }
  });
});

test('the ACL commands have the same replies', skipFor(missingRedis70()), async () => {
  const scripts = [
    'ACL USERS ; ACL GETUSER nobody ; ACL GETUSER default ; ACL GETUSER reader ; ACL GETUSER nothing ; ACL GETUSER',
    'HELLO 3 ; ACL GETUSER writer ; ACL GETUSER nobody ; ACL LIST x ; ACL USERS x ; ACL LOAD x',
    'AUTH reader second ; ACL WHOAMI ; AUTH reader wrong ; ACL WHOAMI ; HELLO 2 AUTH nobody pw ; RESET ; ACL WHOAMI',
    'AUTH writer pw ; MULTI ; GET k:1 ; SET k:1 v ; EXEC ; GET k:1 ; GET k:1 ; PUBLISH other v ; PSUBSCRIBE n* ; GET',
    'AUTH safe pw ; MULTI ; FLUSHALL ; EXEC ; CLIENT ; CLIENT NOSUCH ; NOSUCH',
    'AUTH categories pw ; MULTI ; GET k:1 ; EXEC ; EXEC',
    'ACL LOG 100 ; ACL LOG 1 ; ACL LOG 0 ; ACL LOG -1 ; ACL LOG x ; ACL LOG 1 2 ; ACL LOG RESET ; ACL LOG',
    'CLIENT KILL USER nobody ; CONFIG SET aclfile x ; CONFIG GET aclfile ; ACL LOAD',
  ];
  await onBoth(async (same) => {
    for (const script of scripts) {
      const requests = script.split(' ; ').map((request) => request.split(' '));
      await same(script, async (port) =>
        JSON.stringify(
          (await replies(port, ...requests)).slice(script.startsWith('HELLO') ? 1 : 0),
          null,
          1,
        ).replace(/("age-seconds"|"client-info"),\s+"[^"]+"/g, '$1'),
      );
    }
    // Redis 7.0 writes the rules for commands in a form of its own. Later versions keep the file's rules, like a node.
    await same('ACL LIST', async (port) =>
      ((await replies(port, ['ACL', 'LIST']))[0] as string[]).map((line) => line.replace(/(@all) .*/, '$1')),
    );
  });
});
