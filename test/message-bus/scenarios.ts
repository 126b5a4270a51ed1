/** The tests of the bus that run on both Redis and Valkey, or on a node too. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { TestContext } from 'vitest';
import { textSlot } from '#layers/base';
import { eventually } from '../harness/eventually.js';
import { freePort } from '../harness/ports.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { runProgram } from '../harness/run-program.js';
import { startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { callAll, urlOf } from '../model/engines.js';
import { assertCarries, assertFollows, assertSendsLastText, joinThree, Member } from './members.js';

/** The channel of the members that have no prefix. */
export const CHANNEL = 'nuthatch:group:{bus.0}';
/** The first has no hash tag, the second has one, and the braces of the others do not form one. */
export const PREFIXES = ['shop:', '{shop}:', 'shop{:', 'shop{}:'];

/** The user that docs/server/users.md recommends. */
const SHOP = 'on >pw ~shop:* &shop:* &nuthatch:group:shop:* +@all -@dangerous +info +config|get';
const USERS = {
  shop: SHOP,
  'no-channels': `${SHOP} resetchannels`,
  'no-subscribe': `${SHOP} -subscribe`,
  'no-publish': `${SHOP} -publish`,
};

/** @param program 'nuthatch', 'redis-server' or 'valkey-server'. */
export async function startWithUsers(t: TestContext, program: string) {
  const file = join(directoryFor(t), 'users.acl');
  const write = (rulesOf: (rules: string) => string): void =>
    writeFileSync(
      file,
      Object.entries(USERS)
        .map(([name, rules]) => `user ${name} ${rulesOf(rules)}\n`)
        .join('') + 'user default on nopass ~* &* +@all\n',
    );
  write((rules) => rules);
  const { port } = await startOne(t, program, [program === 'nuthatch' ? '--acl-file' : '--aclfile', file]);
  return {
    port,
    optionsOf: (user: keyof typeof USERS) => ({
      url: `redis://${user}:pw@127.0.0.1:${port}`,
      prefix: 'shop:',
    }),
    async allowAll(): Promise<void> {
      if (program !== 'nuthatch')
        for (const name of Object.keys(USERS))
          await callAll([port], 'ACL', 'SETUSER', name, ...SHOP.split(' '));
      else {
        write(() => SHOP);
        await callAll([port], 'ACL', 'LOAD');
      }
    },
  };
}

export const onStandalone: Readonly<Record<string, (t: TestContext, program: string) => Promise<void>>> = {
  async 'carries messages for the recommended user, within one database, and after a lost connection'(
    t,
    program,
  ) {
    const { port, optionsOf } = await startWithUsers(t, program);
    const options = optionsOf('shop');
    const members = joinThree(t, options);
    const elsewhere = joinThree(t, { ...options, url: `${options.url}/1` });
    await assertCarries(elsewhere);
    const heard = elsewhere.map(({ texts }) => texts);
    await assertFollows(members, () => callAll([port], 'CLIENT', 'KILL', 'USER', 'shop'));
    await assertSendsLastText(members);
    assert.deepEqual(
      elsewhere.map(({ texts }) => texts),
      heard,
    );
  },

  async 'is refused without a permission, and opens once that is granted'(t, program) {
    const { optionsOf, allowAll } = await startWithUsers(t, program);
    const users = ['no-channels', 'no-publish', 'no-subscribe'] as const;
    const members = users.map((user) => new Member(t, optionsOf(user), user));
    await eventually(() => members.every(({ refusals }) => refusals.length > 0), 'all are refused');
    for (const { refusals, periods } of members) {
      assert.match(refusals[0].message, /NOPERM/);
      assert.deepEqual(periods, []);
    }
    await allowAll();
    await eventually(() => members.every(({ isOpen }) => isOpen), 'all are open', { intervalMs: 20 });
    for (const { refusals } of members) refusals.length = 0;
    await assertCarries(members);
  },

  async 'carries messages with TLS'(t, program) {
    const directory = directoryFor(t);
    const [cert, key] = [join(directory, 'cert'), join(directory, 'key')];
    const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=node';
    const rest = ['-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', key, '-out', cert];
    execFileSync('openssl', [...request.split(' '), ...rest], { stdio: 'ignore' });
    const tlsPort = await freePort();
    const ofRedis = ['--tls-port', `${tlsPort}`, '--tls-auth-clients', 'no', '--tls-cert-file', cert];
    const isNode = program === 'nuthatch';
    const args = isNode ? ['--tls-cert', cert, '--tls-key', key] : [...ofRedis, '--tls-key-file', key];
    const { port } = await startOne(t, program, args);
    const url = `rediss://127.0.0.1:${isNode ? port : tlsPort}`;
    const members = joinThree(t, { url, connection: { tls: { ca: readFileSync(cert) } } });
    await assertCarries(members);
    await assertSendsLastText(members);
  },
};

/** Whether the bus is open, refused or down, a process that closes nothing exits. */
export async function assertLetsProcessExit(t: TestContext): Promise<void> {
  const { port, optionsOf } = await startWithUsers(t, 'nuthatch');
  const program = fileURLToPath(new URL('unclosed-member.js', import.meta.url));
  const urls = [urlOf(port), optionsOf('no-channels').url, urlOf(await freePort())];
  const outcomes = urls.map((url) => runProgram(process.execPath, ['--no-warnings', program, url]));
  assert.deepEqual(await Promise.all(outcomes), ['open', 'refused', 'down']);
}

export async function assertFollowsRedisCluster(t: TestContext, program: string): Promise<void> {
  const cluster = await RedisCluster.start(program);
  t.onTestFinished(() => cluster.stop());
  const slot = textSlot(CHANNEL);
  const owner = async () => (await cluster.ownerOf(slot)) as number;
  for (const prefix of PREFIXES)
    await assertCarries(joinThree(t, (at) => ({ url: cluster.urls[at], prefix })));

  // The seeds are the primary of the bus, its replica, and a node of another shard.
  const first = await owner();
  const members = joinThree(t, (at) => ({ url: cluster.urls[[first, first + 3, (first + 1) % 3][at]] }));
  const next = (first + 1) % 3;
  await assertFollows(members, () => cluster.moveSlot(slot, next));
  await assertFollows(members, async () => {
    assert.equal(await cluster.call(next + 3, 'CLUSTER', 'FAILOVER'), 'OK');
    await cluster.replaced(slot, next);
  });
  await cluster.ready();
  await assertFollows(members, async () => cluster.kill(await owner()));
  await assertSendsLastText(members);
}

export async function startOne(t: TestContext, program: string, args: string[] = []): Promise<TestServer> {
  const server = (await (program === 'nuthatch'
    ? startNuthatch(args)
    : startRedis(args, program))) as TestServer;
  t.onTestFinished(() => server.stop());
  return server;
}

function directoryFor(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-message-bus-'));
  t.onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}
