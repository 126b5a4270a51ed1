/**
 * Bad input with recorded replies: broken frames, other protocols, commands at the wrong moment, numbers at their
 * limits, odd keys and patterns, and clients without the password. The replies were recorded from redis-server 7.0.15.
 * If redis-server is installed, its replies are compared as well. After each scenario a new client must be served.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, test } from 'vitest';
import { playGolden } from '../differential/golden.js';
import { parseScript, type Scenario } from '../differential/script.js';
import { RawConnection } from '../harness/connection.js';
import { missingRedis70, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const needed = skipFor(missingRedis70());

/** A small heap, so that unlimited growth ends the node. */
const smallHeap = ['--max-old-space-size=256'];
const password = 'secret';

interface Group {
  readonly folder: string;
  readonly password: string;
  node?: TestServer;
  redis?: TestServer | undefined;
}

const groups: Group[] = [
  { folder: 'open', password: '' },
  { folder: 'with-password', password },
];

beforeAll(async () => {
  for (const group of groups) {
    group.node = await startNuthatch(group.password ? ['--password', group.password] : [], smallHeap);
    group.redis = await startRedis(group.password ? ['--requirepass', group.password] : []);
  }
});

afterAll(async () => {
  for (const { node, redis } of groups) {
    await node?.stop();
    await redis?.stop();
  }
});

for (const group of groups) {
  for (const scenario of scenariosIn(group.folder)) {
    test(scenario.title, () => play(scenario, group.node as TestServer, group.password));
    if (scenario.ours) continue;
    test(`${scenario.title}: redis-server replies the same`, needed, () =>
      play(scenario, group.redis as TestServer, group.password),
    );
  }
}

async function play(scenario: Scenario, server: TestServer, pass: string): Promise<void> {
  const { mismatches } = await playGolden(scenario, 2, server);
  assert.deepEqual(mismatches, []);
  assert.equal(server.ended, undefined, `the server ended: ${server.output}`);
  const next = await RawConnection.open(server.port);
  if (pass) assert.equal(await next.call('AUTH', pass), 'OK');
  assert.equal(await next.call('SET', 'next client', 'unharmed'), 'OK');
  assert.equal(await next.call('GET', 'next client'), 'unharmed');
  assert.equal(await next.call('FLUSHALL'), 'OK');
  next.close();
}

function scenariosIn(name: string): Scenario[] {
  const folder = new URL(`../../../test/server/bad-input/${name}/`, import.meta.url);
  return readdirSync(folder)
    .sort()
    .flatMap((file) => parseScript(readFileSync(new URL(file, folder), 'utf8'), file));
}
