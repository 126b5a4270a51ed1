/**
 * Each rule of `npm run tool -- tidy` reports a violation, and a tree that follows all rules has no problems. For the
 * rules about imports, see tidy-imports.test.ts.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';
import { checkout, inTree } from './temporary-tree.js';
import { problemsIn, tidyScript } from './tidy-problems.js';

/** A small tree that follows all rules. Each case adds or replaces files. */
const validTree: Record<string, string> = {
  'package-lock.json': '{}\n',
  'src/base/index.ts': '',
  'src/adapters/keyv/index.ts': '',
  'src/base/lease.ts':
    '// A URL such as https://a.b/tmp/x is not a local path, and todo is an ordinary word.\n',
  'src/base/lease.test.ts': '',
  'src/store/leases.test.ts': '',
  'test/leases.ts': '',
  'README.md':
    '# Title here!\n\n[self](#title-here) [doc](docs/a.md#one-1) `[not](a-link.md)`\n\n```text\n[nor](this.md)\n```\n',
  'docs/README.md':
    '[a](a.md#one) [b](b.md) [c](internals/decisions/README.md) [d](reference/api/README.md)\n',
  'docs/b.md': '<img alt="A" src="a.png" srcset="a.png 1x, ../docs/a.png 2x">\n',
  'docs/a.png': '',
  'docs/reference/api/README.md': '[one](one.md)\n',
  'docs/reference/api/one.md': '',
  'src/base/errors.ts': "'See docs/a.md#one-1, docs/b.md or https://example.org/docs/none.md.';\n",
  'docs/a.md':
    '# One\n\n## One\n\n[back](../README.md) [out](https://example.org/none) <a id="x"></a> [x](#x)\n',
  'docs/internals/decisions/README.md': '- [one](0001-one.md)\n',
  'docs/internals/decisions/0001-one.md': '# One\n',
};

test('a tree that follows all rules has no problems', () => {
  assert.equal(inTree(validTree, problemsIn), '');
});

test('the command prints the problems and fails', () => {
  const runIn = (directory: string) =>
    spawnSync(process.execPath, [fileURLToPath(tidyScript), '--root', directory], { encoding: 'utf8' });
  const valid = inTree(validTree, runIn);
  assert.deepEqual([valid.status, valid.stdout, valid.stderr], [0, '', '']);
  const invalid = inTree({ ...validTree, 'docs/b.md': '# One' }, runIn);
  assert.equal(invalid.status, 1);
  assert.equal(invalid.stdout, 'docs/b.md:1: The file does not end with a newline. Add one.\n');
});

const violations: [name: string, path: string, text: string, message: RegExp][] = [
  ['a second index in a layer', 'src/base/in/index.ts', '', /:1: A layer has only one index\.ts/],
  ['a file name without meaning', 'src/base/utils.ts', '', /:1: The name does not say/],
  ['a plural in one directory', 'docs/as.md', '', /:1: The name differs from docs\/a\.md only by a plural/],
  ['a plural of a test', 'src/base/leases.test.ts', '', /differs from src\/base\/lease\.test\.ts/],
  ['a plural in another layer', 'src/store/leases.ts', '', /differs from src\/base\/lease\.ts/],
  ['a plural of a pure file', 'src/client/leases.pure.ts', '', /differs from src\/base\/lease\.ts/],
  ['a marker', 'src/base/a.ts', '\n// TODO: later\n', /:2: 'TODO' marks unfinished work/],
  ['a missing feature', 'docs/b.md', '\nNot yet implemented.\n', /:2: 'Not yet implemented' marks/],
  ['a byte order mark', 'docs/b.md', '\ufeff\n', /:1: The file begins with a byte order mark/],
  ['a carriage return', 'docs/b.md', '\na\r\n', /:2: The line has a carriage return/],
  ['trailing whitespace', 'docs/b.md', '# One \n', /:1: The line ends with whitespace/],
  ['a local path', 'src/base/a.ts', "'/home/somebody/x';\n", /:1: '\/home\/somebody' exists only on one/],
  ['the number of an issue', 'src/base/a.ts', '// See issue #12.\n', /:1: 'issue #12' refers to a tracker/],
  ['a link to a missing file', 'docs/b.md', '\n[x](none.md)\n', /:2: .* docs\/none\.md does not exist/],
  ['a link to a missing heading', 'docs/b.md', '[x](a.md#none)\n', /:1: .* docs\/a\.md has no such heading/],
  ['a missing image', 'docs/b.md', '<img alt="A"\n  src="none.png">\n', /:2: .* docs\/none\.png does not/],
  [
    'a missing image in a srcset',
    'docs/b.md',
    '<source srcset="a.png 1x, b.png 2x">\n',
    /docs\/b\.png does not/,
  ],
  [
    'a missing page in a message',
    'src/base/a.ts',
    "\n'See docs/none.md.';\n",
    /:2: .* docs\/none\.md does not/,
  ],
  ['a missing heading in a message', 'src/base/a.ts', "'See docs/a.md#none.';\n", /docs\/a\.md has no such/],
  ['a missing page in a path', 'scripts/a.mjs', "read('../docs/none.md');\n", /docs\/none\.md does not/],
  [
    'a missing page in a URL of ours',
    'examples/a.yaml',
    'url: https://a.org/nuthatch/docs/c.md\n',
    /c\.md does not/,
  ],
  [
    'a missing page in a Dockerfile',
    'examples/Dockerfile',
    '# See docs/none.md.\n',
    /docs\/none\.md does not/,
  ],
  [
    'a missing page in the output on a page',
    'docs/b.md',
    '```text\ndocs/c.md\n```\n',
    /:2: .* docs\/c\.md does not/,
  ],
  ['an unlisted page', 'docs/guide/c.md', '', /:1: docs\/README\.md does not link to this page/],
  ['an unlisted API page', 'docs/reference/api/two.md', '', /:1: .*api\/README\.md does not link to/],
  [
    'an unlisted decision',
    'docs/internals/decisions/0002-x.md',
    '',
    /:1: .*decisions\/README\.md does not link to/,
  ],
  ['a registry host', 'package-lock.json', '{\n"resolved": "https://host/x.tgz" }\n', /:2: .* registry host/],
  ['a registry host in a demo', 'demo/a/package-lock.json', '"resolved": "https://a"\n', /registry host/],
];

for (const [name, path, text, message] of violations) {
  test(`tidy reports ${name}`, () => {
    const problems = inTree({ ...validTree, [path]: text }, problemsIn);
    assert.ok(problems.startsWith(`${path}:`), problems);
    assert.match(problems, message);
  });
}

test('this checkout follows all rules', () => {
  assert.equal(problemsIn(checkout), '');
});
