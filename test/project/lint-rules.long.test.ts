/**
 * The Biome configuration reports a violation of each of the project's own rules, and accepts code that follows them.
 * Every case is one file of a temporary tree, on which Biome runs once.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { test } from 'vitest';
import { pureLayers } from './layer-table.js';
import { checkout, inTree } from './temporary-tree.js';

/** The `*` in the path is replaced by a unique name. A case without a message must not be reported. */
type Case = [path: string, code: string, message?: RegExp];

const importOf = (specifier: string) => `import { a } from '${specifier}'; export const b = a;`;

const importCases: Case[] = [
  ['src/client/*.ts', importOf('../topology/a.testkit.js'), /must not import test code/],
  ['src/lru/*.ts', importOf('../../test/harness/a.js'), /must not import test code/],
  ['src/cluster/*.ts', importOf('#test/sim/mutants/a.js'), /aliases such as #src/],
  ['src/cluster/*.test.ts', importOf('#test/sim/mutants/a.js')],
  ['src/base/*.test.ts', importOf('#layers/store'), /by relative paths/],
  ['src/base/*.test.ts', importOf('#src/store/a.js'), /by relative paths/],
  ['src/base/*.test.ts', importOf('fast-check')],
  ['src/server/*.ts', importOf('pino'), /Only src\/cli may import npm packages/],
  ['src/client/*.ts', importOf('@scope/name'), /Only src\/cli may import npm packages/],
  ['src/server/*.ts', importOf('node:fs/promises')],
  ['src/cli/*.ts', importOf('pino')],
  ['src/dashboard/*.ts', importOf('preact')],
  ['src/dashboard/*.ts', importOf('pino'), /only Preact and uPlot/],
  ['src/cli/*.ts', importOf('express'), /only the packages in the dependencies/],
  ['src/cli/*.ts', importOf('fs'), /useNodejsImportProtocol/],
  ['test/tags/*.test.ts', importOf('../../src/base/a.js'), /#src\/PATH/],
  ['test/tags/*.test.ts', importOf('#src/base/a.js')],
  ['examples/a/*.mjs', importOf('../../dist/client/index.js'), /by its public names/],
  ['demo/shop/*.mjs', importOf('../../src/base/index.js'), /by its public names/],
  ['examples/a/*.mjs', importOf('nuthatch')],
  ['src/client/near/*.pure.ts', importOf('../cache.js'), /only other \.pure\.ts files/],
  ['src/client/near/*.pure.ts', importOf('../../resp/index.js'), /only other \.pure\.ts files/],
  ['src/client/near/*.pure.ts', importOf('./a.pure.js')],
  ['src/client/near/*.pure.ts', importOf('../load/a.pure.js')],
  ['src/client/near/*.pure.ts', importOf('../../store/index.js')],
  ['test/sim/*.ts', importOf('#layers/server'), /The simulator may import only/],
  ['test/sim/*.ts', importOf('#src/client/cache.js'), /The simulator may import only/],
  ['test/sim/*.ts', importOf('../harness/a.js'), /The simulator may import only/],
  ['test/sim/*.ts', importOf('#src/client/near/a.pure.js')],
  ['test/sim/*.ts', importOf('#src/cluster/lease/a.js')],
];

const impureCode: [code: string, message: RegExp][] = [
  ['export const a = Date.now();', /global variable Date/],
  ['export const a = `${performance.now()}`;', /global variable performance/],
  ['export const a = setTimeout(() => {});', /global variable setTimeout/],
  ['export const a = process.hrtime();', /global variable process/],
  ['export const a = globalThis.Date;', /global variable globalThis/],
  ['export const a = crypto.randomUUID();', /global variable crypto/],
  ['export const a = Math.random();', /must not call Math\.random/],
  ['export const a = Promise.resolve();', /global variable Promise/],
  ['export type A = Promise<void>;', /global variable Promise/],
  ['export async function a() {}', /must not be asynchronous/],
  ['export const a = async () => {};', /must not be asynchronous/],
  ['export class A { /** Waits. */ async a() {} }', /must not be asynchronous/],
  ['export const a = { async b() {} };', /must not be asynchronous/],
  ['export const a = await 1;', /must not be asynchronous/],
  [importOf('node:fs'), /noNodejsModules/],
];
const pureFiles = [
  ...pureLayers.map((layer) => `src/${layer}/*.ts`),
  'src/client/near/*.pure.ts',
  'test/sim/cluster/*.ts',
];
const usesHost = "import 'node:fs'; export const a = async () => Date.now() + Math.random();";

const purityCases: Case[] = [
  ...pureFiles.flatMap((path) => impureCode.map(([code, message]): Case => [path, code, message])),
  ['src/base/*.ts', "export const a = { performance: 'async Date' }.performance; // Promise"],
  ['src/base/*.test.ts', usesHost],
  ['src/client/near/*.ts', usesHost],
  ['test/sim/*.testkit.ts', usesHost],
  ['test/sim/command/*.ts', usesHost],
  ['src/client/*.ts', 'export const a = setTimeout(() => {});', /global variable setTimeout/],
];

const testOf = (call: string) => `import { test } from 'vitest'; ${call};`;

const styleCases: Case[] = [
  ['src/lru/*.ts', 'export default 1;', /noDefaultExport/],
  ['src/lru/*.ts', 'const a = 1; export { a as default };', /noDefaultExport/],
  ['src/lru/*.ts', "export * from './a.js';", /noReExportAll/],
  ['src/base/*.test.ts', testOf("test.only('a', () => {})"), /noFocusedTests/],
  ['demo/shop/*.test.mjs', testOf("test.only('a', () => {})"), /noFocusedTests/],
  ['test/tags/*.long.test.ts', testOf("test('a', { only: true }, () => {})"), /focused or unfinished/],
  ['src/base/*.test.ts', testOf("test('a', { todo: true }, () => {})"), /focused or unfinished/],
  ['src/base/*.test.ts', testOf("test.todo('a')"), /focused or unfinished/],
  ['src/base/*.test.ts', testOf("test('a', { timeout: 1 }, () => {})")],
];

const cases = [...importCases, ...purityCases, ...styleCases];
const pathOf = (index: number) => cases[index]![0].replace('*', `case-${index}`);
const reports = lint();

/** Returns the diagnostics of each file, one in each line, with the name of the rule and the message. */
function lint(): Map<string, string> {
  const files = Object.fromEntries(cases.map(([, code], index) => [pathOf(index), `${code}\n`]));
  return inTree(files, (cwd) => {
    for (const path of ['biome.json', 'scripts/lint']) {
      cpSync(join(checkout, path), join(cwd, path), { recursive: true });
    }
    const biome = join(checkout, 'node_modules', '@biomejs', 'biome', 'bin', 'biome');
    const args = [biome, 'lint', '--reporter=github', '--max-diagnostics=none', '.'];
    const { stdout, stderr } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' });
    const found = new Map<string, string>();
    for (const [, rule, file = '', message] of stdout.matchAll(
      /^::\w+ title=(.*?),file=(.*?),.*?::(.*)$/gm,
    )) {
      const path = relative(cwd, resolve(cwd, file));
      found.set(path, `${found.get(path) ?? ''}${rule}: ${message}\n`);
    }
    assert.ok(found.size > 0, stderr);
    return found;
  });
}

for (const [index, [path, code, message]] of cases.entries()) {
  test(`Biome ${message ? 'reports' : 'accepts'} in ${path}: ${code}`, () => {
    assert.match(reports.get(pathOf(index)) ?? '', message ?? /^$/);
  });
}
