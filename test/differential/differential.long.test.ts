/**
 * Sends the same commands to a node and to a real redis-server, and compares the replies byte by byte, in RESP2 and
 * RESP3: the scenarios in `differential/scripts/*.txt`, random commands, and each command with a wrong number of
 * arguments. Replies that depend on time or chance are compared by a named rule (`compare.ts`), intended
 * differences are listed with their reason (`exceptions.ts`), and the replies to commands that are newer
 * than that redis-server are in `differential/golden/*.txt`.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, test } from 'vitest';
import { missingRedis70, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { arityScenario } from './arity.js';
import { exceptions } from './exceptions.js';
import { playGolden } from './golden.js';
import { randomCollectionScenarios, randomScenarios } from './random.js';
import { type Mismatch, playScenario } from './runner.js';
import { parseScript, type Scenario } from './script.js';
import {
  collectionDocs,
  commandDifferences,
  infoDifferences,
  infoSections,
  requiredInfoFields,
} from './shapes.js';

const seed = Number(process.env['NUTHATCH_TEST_SEED'] ?? 20);
const leastCommands = 2_000;
const mostExceptions = 20;

const needed = skipFor(missingRedis70());

let redis: TestServer;
let node: TestServer;
let commands = 0;
const used = new Set<string>();

beforeAll(async () => {
  node = await startNuthatch();
  if (!needed.skip) redis = (await startRedis()) as TestServer;
});

afterAll(async () => {
  await redis?.stop();
  await node?.stop();
});

for (const scenario of scenariosIn('scripts')) {
  for (const protocol of scenario.protocols) {
    test(`${scenario.title} (RESP${protocol})`, needed, () => compareScenario(scenario, protocol));
  }
}

for (const protocol of [2, 3] as const) {
  test(`random commands from seed ${seed} (RESP${protocol})`, needed, async () => {
    for (const scenario of randomScenarios(seed)) await compareScenario(scenario, protocol);
  });

  test(`random commands on collections from seed ${seed} (RESP${protocol})`, needed, async () => {
    for (const scenario of randomCollectionScenarios(seed + protocol))
      await compareScenario(scenario, protocol);
  });
}

test('every command replies as Redis does to a wrong number of arguments', needed, async () => {
  const scenario = await arityScenario(redis, node);
  for (const protocol of [2, 3] as const) await compareScenario(scenario, protocol);
});

test('COMMAND returns the same facts about each command as Redis', needed, async () => {
  assert.deepEqual(await commandDifferences(redis, node), []);
});

test('COMMAND DOCS describes the commands on collections as Redis does', needed, async () => {
  assert.deepEqual(await collectionDocs(node), await collectionDocs(redis));
});

test('INFO has the fields that clients and tools read, each with a value of the right type', async () => {
  const ours = await infoSections(node, 'everything');
  for (const [section, fields] of Object.entries(requiredInfoFields)) {
    for (const field of fields.split(' ')) {
      assert.ok(ours.get(section)?.get(field), `INFO lacks ${field} under # ${section}`);
    }
  }
  if (needed.skip) return;
  const theirs = await infoSections(redis, 'everything');
  assert.deepEqual(infoDifferences(theirs, ours), []);
  for (const section of theirs.keys()) {
    if (!ours.has(section)) continue;
    const [one, other] = [await infoSections(redis, section), await infoSections(node, section)];
    assert.deepEqual([...other.keys()], [...one.keys()], `INFO ${section}`);
  }
});

for (const scenario of scenariosIn('golden')) {
  for (const protocol of scenario.protocols) {
    test(`${scenario.title} (RESP${protocol})`, async () => {
      const outcome = await playGolden(scenario, protocol, node);
      assert.deepEqual(outcome.mismatches, []);
    });
  }
}

test('enough commands were compared, and there are few exceptions, all of them needed', needed, () => {
  assert.ok(commands >= 2 * leastCommands, `${commands} commands were compared in both protocols together`);
  assert.ok(
    exceptions.length <= mostExceptions,
    `${exceptions.length} exceptions; at most ${mostExceptions} are allowed`,
  );
  const unused = exceptions.filter((exception) => !used.has(exception.what));
  assert.deepEqual(
    unused.map((exception) => exception.what),
    [],
    'these exceptions are not needed any more',
  );
});

async function compareScenario(scenario: Scenario, protocol: 2 | 3): Promise<void> {
  const outcome = await playScenario(scenario, protocol, redis, node);
  commands += outcome.commands;
  const unexpected = outcome.mismatches.filter((mismatch) => !isException(mismatch));
  const shown = unexpected.slice(0, 20).map((mismatch) => mismatch.text);
  assert.equal(
    unexpected.length,
    0,
    `${unexpected.length} replies differ from redis-server's:\n  ${shown.join('\n  ')}`,
  );
  assert.equal(node.ended, undefined, `the node ended: ${node.output}`);
}

function isException(mismatch: Mismatch): boolean {
  const [redisText, nodeText] = [mismatch.redis, mismatch.node].map((frames) =>
    Buffer.concat(frames).toString('latin1'),
  );
  const found = exceptions.find((exception) =>
    exception.matches(mismatch.args.join(' ').toUpperCase(), redisText, nodeText),
  );
  if (found) used.add(found.what);
  return found !== undefined;
}

function scenariosIn(folderName: string): Scenario[] {
  const folder = new URL(`../../../test/differential/${folderName}/`, import.meta.url);
  return readdirSync(folder)
    .sort()
    .flatMap((file) => parseScript(readFileSync(new URL(file, folder), 'utf8'), file));
}
