/** Checks what the packed package contains, how large it is, and which other packages it brings with it. */

import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import { transform } from 'esbuild';
import { afterAll, beforeAll, test } from 'vitest';
import { checkout, DEPENDENCIES, manifest, unpackInto } from './packed-package.js';

/** This is slightly above the size of the packed file. Lower it whenever the package has become smaller. */
const MAX_PACKED_BYTES = 3_100_000;

const project = mkdtempSync(join(tmpdir(), 'nuthatch-contents-'));
let packed: string[] = [];
let tarball = '';

beforeAll(() => {
  ({ tarball, packed } = unpackInto(project));
});

afterAll(() => rmSync(project, { recursive: true, force: true }));

const read = (path: string): string => readFileSync(join(project, 'node_modules', 'nuthatch', path), 'utf8');
const filesLike = (pattern: RegExp): string[] => packed.filter((path) => pattern.test(path));

test('the packed file stays within its size limit', () => {
  const { size } = statSync(tarball);
  assert.ok(
    size <= MAX_PACKED_BYTES,
    `The packed file has ${size} bytes, but the limit is ${MAX_PACKED_BYTES}. Run npm pack --dry-run, and leave out the files ` +
      'that users do not need. If they need all of them, raise MAX_PACKED_BYTES, and give the reason in the commit message.',
  );
});

test('the package depends on no other packages than the listed ones', () => {
  const lock = JSON.parse(readFileSync(join(checkout, 'package-lock.json'), 'utf8'));
  const installed = Object.entries<{ dev?: true; devOptional?: true }>(lock.packages)
    .filter(([path, { dev, devOptional }]) => path !== '' && !dev && !devOptional)
    .map(([path]) => path.replace('node_modules/', ''));
  assert.deepEqual(installed, DEPENDENCIES);
  assert.deepEqual(Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies }), DEPENDENCIES);
  for (const name of Object.keys(manifest.peerDependencies))
    assert.equal(manifest.peerDependenciesMeta[name]?.optional, true, `npm would install the peer ${name}.`);
});

test('the package contains code, types and the manual, but no tests and no sources', () => {
  const expected = [
    /^([A-Z]+(\.md)?|package\.json|bin\/nuthatch\.mjs)$/,
    /^docs\/.+\.(md|svg)$/,
    /^examples\/((deployment|monitoring)\/.+|recipes\/[\w-]+\.mjs)$/,
    /^dist\/commonjs\/(.+\.d\.ts|[\w-]+\.js|package\.json|licenses\.txt)$/,
    /^dist\/entries\/.+\.js$/,
    /^dist\/(dashboard-page|lua)\/.+$/,
  ];
  assert.deepEqual(
    packed.filter((path) => !expected.some((pattern) => pattern.test(path))),
    [],
  );
  assert.deepEqual(filesLike(/\.test(kit)?[.-]|(commands|configuration)-page|^docs\/internals/), []);
  for (const path of ['README.md', 'LICENSE', 'CHANGELOG.md', 'dist/commonjs/lru/index.d.ts'])
    assert.ok(packed.includes(path), path);
});

test('the package contains no screenshots', () => {
  assert.deepEqual(filesLike(/\.(png|jpe?g|gif|webp|avif)$/i), []);
});

test('the package contains no source map, and no file names one', () => {
  assert.deepEqual(filesLike(/\.map$/), []);
  assert.deepEqual(
    filesLike(/^(bin|dist|examples)\//).filter((path) => read(path).includes('sourceMappingURL=')),
    [],
  );
});

test('every file that an ES module imports or reads is in the package', () => {
  const reference = /(?:^(?:import|export|\}).* from |^import |\bimport\(|new URL\()'(\.[^']+)'/gm;
  const needed = filesLike(/^dist\/entries\//).flatMap((path) =>
    [...read(path).matchAll(reference)].map(([, other]) => posix.join(posix.dirname(path), other)),
  );
  for (const path of ['dist/commonjs/worker.js', 'dist/lua/lua.wasm']) assert.ok(needed.includes(path), path);
  assert.deepEqual(
    needed.filter((path) => !packed.includes(path)),
    [],
  );
});

test('the ES modules have the same code as the compiled ones that the other tests run', async () => {
  const codeOf = async (text: string) =>
    (await transform(text.replaceAll(/(?<=new URL\(')(\.\.\/)+/g, ''), { minifyWhitespace: true })).code;
  for (const path of filesLike(/^dist\/entries\/esm\//)) {
    const original = readFileSync(join(checkout, path.replace('entries/esm/', '')), 'utf8');
    assert.equal(await codeOf(read(path)), await codeOf(original), path);
  }
});

function assertHasLicense(notices: string, directory: string): void {
  const file = readdirSync(join(checkout, directory)).find((name) => /^licen[cs]e/i.test(name));
  const license = readFileSync(join(checkout, directory, String(file)), 'utf8').trim();
  assert.ok(read(notices).includes(license), `${notices} lacks the license of ${directory}.`);
}

test('every package that is bundled into the command has its license notice', () => {
  // esbuild writes the path of each module in a comment above its code.
  const comment = /^\/\/ .*?(node_modules\/(?:.+\/node_modules\/)?(?:@[^/]+\/)?[^/]+)\//gm;
  const bundled = new Set(
    filesLike(/^dist\/commonjs\/.+\.js$/).flatMap((path) =>
      [...read(path).matchAll(comment)].map(([, directory]) => directory),
    ),
  );
  for (const name of ['pino', 'pino-pretty', '@exodus/bytes'])
    assert.ok(bundled.has(`node_modules/${name}`), name);
  for (const directory of bundled) assertHasLicense('dist/commonjs/licenses.txt', directory);
});

test('the libraries of the dashboard and the Lua engine have their license notices', () => {
  assertHasLicense('dist/dashboard-page/licenses.txt', 'node_modules/preact');
  assertHasLicense('dist/dashboard-page/licenses.txt', 'node_modules/uplot');
  assertHasLicense('dist/lua/license.txt', 'node_modules/wasmoon-lua5.1');
});
