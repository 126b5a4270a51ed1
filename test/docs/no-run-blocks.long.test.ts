/** Checks the code blocks of README.md and docs/ that cannot run, and tests that check. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { skipFor } from '../harness/skip.js';
import { blocksOf } from './blocks.js';
import { checkNoRunBlocks } from './no-run-blocks.js';
import { checkout, readPages } from './page.js';

test('the no-run blocks of all pages compile or parse', () => {
  const problems = checkNoRunBlocks(readPages().flatMap(([page, markdown]) => blocksOf(page, markdown)));
  if (problems.length > 0) assert.fail(problems.join('\n'));
});

test('fragments may use undeclared names and modules that are not installed', () => {
  const problems = problemsOf([
    ['ts', 'const user = await cache.getOrLoad(`user:` + id, () => db.find(id));\nreturn user.name;'],
    ['ts', 'const cache = createCache({ url });\nconst user: User | undefined = await cache.get<User>("a");'],
    [
      'js',
      "import { sql } from 'not-installed';\nimport './app.js';\napp.get('/', (request) => sql(request));",
    ],
    ['js', "const { createLru } = require('nuthatch/lru');\nmodule.exports = createLru({ maxEntries: 1 });"],
    ['ts', '@Cached({ ttl: 5 })\nfind(id: number) {\n  return this.db.find(id);\n}'],
    ['ts', 'await this.cacheManager.get(key);'],
    ['ts signature', 'close(): Promise<void>;'],
    ['sh', 'exit 1'],
    ['json', '{ "a": 1 }'],
    ['toml', 'a = 1'],
    ['yaml', 'a: 1\n---\nb: 2'],
  ]);
  assert.deepEqual(problems, []);
});

/** The mistake of each example is on its last line. A block that does not parse is reported at its fence. */
const mistakes: [name: string, language: string, text: string, says: RegExp][] = [
  ['a wrong import', 'ts', "import { makeCache } from 'nuthatch';", /:2: .*no exported member.* 'makeCache'/],
  ['a wrong entry point', 'js', "import { a } from 'nuthatch/none';", /:2: Cannot find module/],
  ['a wrong import for its side effects', 'js', "import 'nuthatch/none';", /:2: Cannot find module/],
  ['a wrong method', 'ts', "await cache.get('a');\nawait cache.fetch('a');", /:3: Property 'fetch'/],
  ['a wrong option in JavaScript', 'js', 'createCache({ url, tll: 5 });', /:2: .*'tll' does not exist/s],
  ['a wrong option beside undeclared names', 'ts', 'cache.getOrLoad(key, load, { tll });', /:2: .*'tll'/s],
  ['a wrong type of an option', 'js', "cache.set('a', 1, { ttl: true });", /:2: .*not assignable/s],
  ['a wrong use of an exported type', 'ts', 'const ttl: Duration = true;', /:2: .*not assignable/],
  ['a wrong option of another entry point', 'js', 'startNode({ prot: 1 });', /:2: .*'prot'/s],
  ['a wrong use of require', 'js', "const { makeLru } = require('nuthatch/lru');", /:2: .*'makeLru'/],
  ['a wrong method of ioredis', 'js', "import { Redis } from 'ioredis';\nnew Redis().gte();", /:3: .*'gte'/],
  ['a wrong option of a decorator', 'ts', '@Cached({ tll: 5 }) async find() {}', /:2: .*'tll'/s],
  ['a syntax error', 'ts', 'const = 1;', /:2: .*expected/],
  ['TypeScript in a JavaScript block', 'js', 'const a: number = 1;', /:2: .*TypeScript files/],
  ['broken JSON', 'json', '{ a: 1 }', /:1: The json block does not parse/],
  ['broken TOML', 'toml', 'a = ', /:1: The toml block does not parse/],
  ['broken YAML', 'yaml', 'a: [', /:1: The yaml block does not parse/],
  ['a broken shell command', 'sh', 'echo "a', /:1: The sh block does not parse/],
];
let problemsOfMistakes: string[] | undefined;

for (const [index, [name, , , says]] of mistakes.entries()) {
  test(`${name} is reported`, () => {
    problemsOfMistakes ??= problemsOf(mistakes.map(([, language, text]) => [language, text]));
    assert.match(problemsOfMistakes.find((problem) => problem.startsWith(`${index}.md:`)) ?? '', says);
  });
}

const hasKeyv = existsSync(join(checkout, 'test/adapters/frameworks/node_modules/keyv'));

test(
  'the packages of the long tests have their real types',
  skipFor(!hasKeyv && 'run npm run tool -- install'),
  () => {
    const problems = problemsOf([
      ['ts', "import Keyv from 'keyv';\nnew Keyv().gte('a');"],
      ['ts', "import { Modul } from '@nestjs/common';"],
    ]);
    assert.match(problems.join('\n'), /^0\.md:3: .*'gte'.*\n1\.md:2: .*'Modul'/);
  },
);

/** Puts each example on a page of its own, which is named after its index. */
function problemsOf(examples: [language: string, text: string][]): string[] {
  return checkNoRunBlocks(
    examples.flatMap(([language, text], index) =>
      blocksOf(`${index}.md`, `~~~${language} no-run\n${text}\n~~~`),
    ),
  );
}
