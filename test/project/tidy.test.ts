/** Each rule of `npm run tidy` reports a violation, and a tree that follows all rules has no problems. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { checkout, inTree } from './temporary-tree.js';

const script = new URL('../../../scripts/tidy.mjs', import.meta.url);
const { check } = (await import(script.href)) as {
  check: (directory: string) => Iterable<[path: string, line: number, message: string]>;
};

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
  'docs/a.md':
    '# One\n\n## One\n\n[back](../README.md) [out](https://example.org/none) <a id="x"></a> [x](#x)\n',
  'docs/internals/decisions/README.md': '- [one](0001-one.md)\n',
  'docs/internals/decisions/0001-one.md': '# One\n',
};

function problemsIn(directory: string): string {
  return [...check(directory)].map(([path, line, message]) => `${path}:${line}: ${message}\n`).join('');
}

test('a tree that follows all rules has no problems', () => {
  assert.equal(inTree(validTree, problemsIn), '');
});

test('the command prints the problems and fails', () => {
  const runIn = (directory: string) =>
    spawnSync(process.execPath, [fileURLToPath(script), '--root', directory], { encoding: 'utf8' });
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
  ['a gap in the decisions', 'docs/internals/decisions/0003-x.md', '', /:1: .* must have the number 0002/],
  ['an unlisted decision', 'docs/internals/decisions/0002-x.md', '', /:1: .* does not link to this decision/],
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
