/** Runs the code blocks of README.md and docs/. docs/internals/testing.md describes how to write them. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { blocksOf, matches, stepsOf } from './blocks.js';
import { type PageResult, readPages, runPage } from './page.js';
import { showReply, splitArguments } from './transcript.js';

for (const [page, markdown] of readPages()) {
  test(`the code blocks of ${page} run`, async (t) => {
    const { problems, skips } = await runPage(page, markdown);
    assert.deepEqual(problems, []);
    if (skips.length > 0) t.skip(skips.join('; '));
  });
}

test('a page with correct blocks has no problems', async () => {
  const page = [
    block(
      'console',
      '> SET color red',
      'OK',
      '> GET color',
      '"red"',
      '> MGET color none',
      '1) "red"',
      '2) (nil)',
    ),
    block('sh', 'test "$PORT" -gt 1024', 'echo kept > file'),
    block('console', '$ cat file && echo 6379', 'kept', '6379', '$ ls -a | cat', '...', 'file'),
    block('js', "import { createLru } from 'nuthatch/lru';", 'console.log(typeof createLru); // => function'),
    block('js app.mjs', 'export const ports = new Set([6379, 8080]);'),
    block(
      'js',
      "import { ports } from './app.mjs';",
      'console.log(ports.size, ports.has(8080)); // => 2 true',
    ),
    block('sh', 'node app.mjs'),
    block('ts', 'const port: number = Number(process.env.PORT);', 'console.log(port > 0); // => true'),
    block('json', '{ "a": 1 }'),
    block('toml', 'a = 1'),
    block('sh no-run', 'exit 1'),
    block('text', 'anything'),
  ].join('\n');
  assert.deepEqual(await runPage('right.md', page), { passed: 11, problems: [], skips: [] });
});

const wrong: [name: string, block: string, says: RegExp][] = [
  [
    'a wrong reply',
    block('console', '> SET a 1', 'OK', '> GET a', '"2"'),
    /`GET a` answered\n"1"\nand the page says\n"2"/,
  ],
  ['a missing reply', block('console', '> SET a 1', '> GET a', '"1"'), /`SET a 1` answered\nOK/],
  [
    'an error not shown',
    block('console', '> GET', '(nil)'),
    /answered\n\(error\) ERR wrong number of arguments/,
  ],
  ['a wrong output', block('console', '$ echo one', 'two'), /answered\none\nand the page says\ntwo/],
  ['a failing command', block('sh', 'false', 'true'), /ended with 1/],
  ['a failing pipe', block('sh', 'false | cat'), /ended with 1/],
  ['a module that throws', block('js', "throw new Error('no')"), /Error: no/],
  [
    'a module that prints something else',
    block('js', 'console.log(1); // => 2'),
    /printed\n1\nand the page says\n2/,
  ],
  ['an export that does not exist', block('js', "import 'nuthatch/none';"), /ERR_PACKAGE_PATH_NOT_EXPORTED/],
  [
    'types that do not fit',
    block('ts', "const n: number = 'a';", 'console.log(n);'),
    /does not compile:[\s\S]*TS2322/,
  ],
  ['broken JSON', block('json', '{ a: 1 }'), /JSON/],
  ['broken TOML', block('toml', 'a = '), /TOML/],
  ['no language', block('', 'x'), /names no language/],
  ['an unknown language', block('cobol', 'x'), /nothing runs 'cobol' blocks/],
  ['a transcript without a prompt', block('console', 'OK'), /begins with/],
  ['a server that does not start', block('sh serve', 'exit 3'), /serves nothing/],
];

/** All wrong blocks are on one page, since each page starts a node. */
const wrongPage = wrong.map(([, text]) => `${text}\n`);
let resultOfWrongPage: Promise<PageResult> | undefined;

for (const [i, [name, , says]] of wrong.entries()) {
  test(`${name} is reported`, async () => {
    resultOfWrongPage ??= runPage('wrong.md', wrongPage.join(''));
    const { passed, problems } = await resultOfWrongPage;
    assert.equal(passed, 0);
    assert.equal(problems.length, wrong.length);
    const line = wrongPage.slice(0, i).join('').split('\n').length;
    assert.ok(problems[i].startsWith(`wrong.md:${line}: `), problems[i]);
    assert.match(problems[i], says);
  });
}

test('a `sh serve` block starts the node that the page uses', async () => {
  const page = [
    block('sh serve', 'nuthatch start --max-memory 32mb'),
    block('console', '> CONFIG GET maxmemory', '1) "maxmemory"', '2) "33554432"'),
    block('sh', 'nuthatch call SET a 1', 'nuthatch call GET a | grep 1'),
  ].join('\n');
  assert.deepEqual(await runPage('serve.md', page), { passed: 3, problems: [], skips: [] });
});

test('the port in the `sh serve` block is replaced by the real port of the node', async () => {
  const page = [
    block('sh serve', 'npx nuthatch start --port 7000 --max-memory 16mb'),
    block('console', '127.0.0.1:7000> SET a 7000', 'OK'),
    block('console', '$ npx nuthatch call -p 7000 GET a', '"7000"', '$ echo $PORT 6379', '7000 6379'),
  ].join('\n');
  assert.deepEqual(await runPage('port.md', page), { passed: 3, problems: [], skips: [] });
});

test('a page is split into its fenced blocks', () => {
  const page = 'a\n\n  ```sh one two\n  x\n    y\n  ```\n\n````text\n```\n````\n';
  assert.deepEqual(blocksOf('p.md', page), [
    { page: 'p.md', line: 3, language: 'sh', words: ['one', 'two'], text: 'x\n  y\n' },
    { page: 'p.md', line: 8, language: 'text', words: [], text: '```\n' },
  ]);
  assert.throws(() => blocksOf('p.md', '\n```sh\nx\n'), /p\.md:2: the block is never closed/);
});

test('a transcript is split at its prompts', () => {
  const text = '127.0.0.1:6379[1]> GET a\n(nil)\n$ echo \\\n  b\nb\n';
  assert.deepEqual(stepsOf({ page: 'p.md', line: 1, language: 'console', words: [], text }), [
    { prompt: '>', input: 'GET a', expected: '(nil)\n' },
    { prompt: '$', input: 'echo \\\n  b', expected: 'b\n' },
  ]);
});

test('an ellipsis matches anything within a line, or any number of lines if it is alone', () => {
  assert.ok(matches('a ... c\n...\nz', 'a b c\n1\n2\nz\n'));
  assert.ok(matches('...\nz', 'z'));
  assert.ok(!matches('a ... c', 'a b'));
  assert.ok(!matches('a', 'a\nb'));
  assert.ok(!matches('a.c', 'abc'));
});

test('replies are shown as redis-cli shows them', () => {
  const bulk = (value: string | null) => ({ type: '$', value });
  const nested = {
    type: '*',
    value: [bulk('a\n"'), { type: '*', value: [{ type: ':', value: '1' }, bulk(null)] }],
  };
  assert.equal(showReply(nested), '1) "a\\n\\""\n2) 1) (integer) 1\n   2) (nil)');
  assert.equal(showReply({ type: '*', value: [] }), '(empty array)');
  assert.equal(showReply({ type: '%', value: [bulk('k'), bulk('v')] }), '1# "k" => "v"');
  assert.deepEqual(splitArguments(`SET "a \\x41\\n" 'b c' d`), ['SET', 'a A\n', 'b c', 'd']);
});

function block(info: string, ...lines: string[]): string {
  return ['```' + info, ...lines, '```', ''].join('\n');
}
