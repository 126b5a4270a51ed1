/** ACL files from the real Redis and Valkey must load, and no file of the allowed size may take long to load. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, test } from 'vitest';
import { allCommandSpecs, categoriesOf } from '#layers/resp';
import { parseAcl } from '#src/server/acl/acl-file.js';
import { unsupportedNames } from '#src/server/command-facts/unsupported-commands.js';
import { RawConnection } from '../harness/connection.js';
import { installed, start } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const directory = mkdtempSync(join(tmpdir(), 'nuthatch-acl-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** Starts the program, and returns its replies to the requests. */
async function ask(
  program: string,
  args: readonly string[],
  requests: readonly string[],
): Promise<unknown[]> {
  const server = await start(program, (port) => [
    program,
    ...args,
    '--port',
    String(port),
    '--dir',
    directory,
  ]);
  const connection = await RawConnection.open(server.port);
  try {
    const replies: unknown[] = [];
    for (const request of requests) replies.push(await connection.call(...request.split(' ')));
    return replies;
  } finally {
    connection.socket.destroy();
    await server.stop();
  }
}

const exporter =
  '-@all +@connection +memory -readonly +strlen +config|get +xinfo +pfcount -quit +zcard +type +xlen -readwrite -command ' +
  '+client -wait +scard +llen +hlen +get +eval +slowlog +cluster|info -hello -echo +info +latency +scan -reset -auth -asking';
const typedFile = [
  'user shop on >pw ~shop:* &shop:* +@read +@write +@connection -@dangerous',
  'user reader on >pw %R~shop:* +@read +@connection -@dangerous',
  'user most on >pw allkeys allchannels +@all -@dangerous +info',
  'user database on >pw ~ & +select|0 +debug|sleep',
  `user exporter on >pw ${exporter}`,
  'user nobody reset',
].join('\n');

for (const program of ['redis-server', 'newest-redis-server', 'valkey-server']) {
  const skip = !installed(program) && `${program} is missing: see docs/internals/testing.md`;

  test(`every command and category of ${program} is known`, skipFor(skip), async () => {
    const sentinelFile = join(directory, `${program}.conf`);
    writeFileSync(sentinelFile, '');
    const [commands, categories] = (await ask(
      program,
      ['--save', ''],
      ['COMMAND LIST', 'ACL CAT'],
    )) as string[][];
    const [ofSentinel] = (await ask(program, [sentinelFile, '--sentinel'], ['COMMAND LIST'])) as string[][];
    assert.ok(commands.length > 300 && categories.length > 20);
    const known = new Set([...unsupportedNames, ...allCommandSpecs.map(({ name }) => name)]);
    const all = [...commands, ...ofSentinel];
    assert.deepEqual(
      all.filter((name) => !known.has(name.toLowerCase())),
      [],
    );
    const rules = [...all, ...categories.map((name) => `@${name}`)].map((name) => `+${name} -${name}`);
    assert.deepEqual(parseAcl(`user u ${rules.join(' ')}`, 'f').problems, []);
  });

  test(`commands are in the same categories as in ${program}`, skipFor(skip), async () => {
    // WAIT keeps its categories of Redis 7.0. Newer servers have added it to @blocking.
    const specs = allCommandSpecs.filter(({ name }) => name !== 'wait');
    const requests = specs.map(({ name }) => `COMMAND INFO ${name}`);
    const replies = (await ask(program, ['--save', ''], requests)) as (string[][] | null)[][];
    for (const [i, [info]] of replies.entries()) {
      if (info === null) continue;
      const categories = categoriesOf(specs[i]).map((name) => `@${name}`);
      assert.deepEqual(categories.sort(), info[6].sort(), specs[i].name);
    }
  });

  test(
    `a file that ${program} has saved allows the same as the file that was typed`,
    skipFor(skip),
    async () => {
      const path = join(directory, `${program}.acl`);
      writeFileSync(path, typedFile);
      const [commands, saving] = await ask(
        program,
        ['--save', '', '--aclfile', path],
        ['COMMAND LIST', 'ACL SAVE'],
      );
      assert.equal(saving, 'OK');
      const [typed, saved] = [typedFile, readFileSync(path, 'latin1')].map((text) => parseAcl(text, path));
      assert.deepEqual([...typed.problems, ...saved.problems], []);
      for (const name of typed.users.keys()) {
        // Redis 7.0 rewrites the rules, and cannot take care of the commands that only Nuthatch has.
        const [before, afterwards] = [typed, saved].map(({ users }) =>
          allCommandSpecs
            .filter((spec, id) => spec.subcommands === undefined && users.get(name)?.mayRun({ id }))
            .map((spec) => spec.name)
            .filter((command) => (commands as string[]).includes(command) || command.startsWith('lease.')),
        );
        assert.deepEqual(afterwards, before, name);
      }
    },
  );
}

test('no shape of a file takes much more work than the simplest one of the same size', () => {
  const words = (count: number, sign: string) =>
    Array.from({ length: count }, (_, i) => sign + i.toString(36)).join(' ');
  const oneLine = (word: string) => (i: number) => (i === 0 ? 'user u ' : word);
  const cpuOf = (piece: (i: number) => string): number => {
    let text = '';
    for (let i = 0; text.length < 256 * 1024; i++) text += piece(i);
    const before = process.cpuUsage();
    parseAcl(text, 'f');
    const { user, system } = process.cpuUsage(before);
    return user + system;
  };
  const simplest = cpuOf(oneLine('on '));
  const shapes: Readonly<Record<string, (i: number) => string>> = {
    users: (i) => `user ${i}\n`,
    categories: oneLine('+@read '),
    commands: oneLine('+get '),
    patterns: (i) => `user ${i} ${words(1000, '~')}\n`,
    passwords: (i) => `user ${i} ${words(100, '>')}\n`,
    'unknown commands': (i) => `user ${i} +cluster|countkeysinsl${i}\n`,
    'unknown words': oneLine('x '),
    'one long name': (i) => (i === 0 ? 'user u +' : 'x'),
  };
  for (const [name, piece] of Object.entries(shapes)) {
    const ratio = cpuOf(piece) / simplest;
    assert.ok(ratio < 20, `${name}: ${ratio.toFixed(1)} times the work`);
  }
});
