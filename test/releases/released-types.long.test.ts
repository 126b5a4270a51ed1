// @runs in the background
/**
 * TypeScript programs that were written against a release must still compile. No sample program can use everything, so
 * this test generates one from the declarations of each release. For every export it checks that
 *
 * - no property was lost, at any depth, including optional ones and those of parameters and results;
 * - a function, class or constant can still be used as its released type;
 * - a value of a released options type, or a released kind of client, is still accepted.
 */

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, test } from 'vitest';
import { missingRelease, TESTED_RELEASES } from '../harness/releases.js';
import { skipFor } from '../harness/skip.js';

const ENTRIES = [
  ...['client/index', 'lru/index', 'metrics/index', 'server/server', 'testing/index'],
  ...['adapters/keyv/index', 'adapters/nestjs/index', 'adapters/next/index', 'postgres/index'],
];
/** The types whose values applications create. The library creates the others, so those may gain required members. */
const INPUT_TYPES = /(Options|Behavior|Client|Serializer|Source)$/;

/** Rewrites that are applied to the declarations of both versions, to hide the differences that are accepted. */
const ACCEPTED: readonly (readonly [RegExp, string])[] = [
  // Classes with private or protected members are compatible only with themselves, never with another version.
  [/^ *#private;\n|\bprotected /gm, ''],
  // A release may remove what the previous one has marked as deprecated.
  [/^export \{[^}]*\} from '\.\/deprecated\/.*\n/gm, ''],
  [/(interface NearStats \{[^}]*?) *readonly staleHits: number;\n/g, '$1'],
  [/ *(?:readonly )?keptHits: number;\n/g, ''],
  // Only the library creates a cache, so it may get new methods.
  [/^ *(transaction<|define<|[gs]et enabled\().*\n/gm, ''],
  [/ & \{\s*delete\(\.\.\.args: A\).*\s*\}/g, ''],
  // Only the library creates statistics, so a field may become required.
  [/\breadonly (servedFromMemory|channel)\?:/g, 'readonly $1:'],
  // The type of a read differs only where it was wrong, which is for the parts of a value that have toJSON.
  [/^(export type Restored<T> =).*;/gm, '$1 T;'],
  [/ & ResultCheck<.*?>>>/g, ''],
  // These members have internal types, which no module exports.
  [/(\bclass Cache\b[\s\S]*?constructor)\([\s\S]*?\);/g, '$1(...args: any[]);'],
  [/\b(store|leases|news|feedServers)(\??): (?:Store|LoadLeases|NewsServers|FeedServers);/g, '$1$2: any;'],
  [/\b(join|leave|changed)\((client|by): MemoryClient/g, '$1($2: any'],
  // Only the library creates caches, so an option that takes one always receives a cache of the same version.
  [/\breadonly cache: Cache;/g, 'readonly cache: any;'],
  // There may be new forms of durations, which a loader can also read back from `ctx.ttl`.
  [/^( +ttl): Duration;/gm, '$1: any;'],
  // There may be new error codes. A lost code is still found, as a lost property of `clientErrors`.
  [/(type ClientErrorCode =).*;/g, '$1 string;'],
  [/\bretryable: (?:true|false);/g, 'retryable: boolean;'],
];

const checkout = fileURLToPath(new URL('../../../', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'nuthatch-types-'));

/** `Lost<Old, New>` is the union of the paths that exist in `Old` but not in `New`. */
const PRELUDE = `
type Opaque = string | number | boolean | bigint | symbol | null | undefined | void | Uint8Array;
type Keys<T> = T extends unknown ? keyof T : never;
type At<T, K> = T extends unknown ? (K extends keyof T ? T[K] : never) : never;
type Args<T> = T extends (...args: infer A) => unknown ? A : T extends abstract new (...args: infer A) => unknown ? A : never;
type Result<T> = T extends (...args: any) => infer R ? R : never;
type Inner<T> = T extends Promise<infer V> ? V : T extends readonly (infer V)[] ? V : never;
type Lost<Old, New, Path extends string, Depth extends 0[] = []> =
  Depth['length'] extends 5 ? never
  : unknown extends Old | New ? never
  : Old extends Opaque ? never
  : Old extends Promise<unknown> | readonly unknown[] ? Lost<Inner<Old>, Inner<New>, Path, [...Depth, 0]>
  : | { [K in keyof Old & string]: K extends Keys<New>
        ? Lost<Old[K], At<New, K>, \`\${Path}.\${K}\`, [...Depth, 0]> : \`\${Path}.\${K}\` }[keyof Old & string]
    | (Old extends Function
        ? | { [I in '0' | '1' | '2' | '3']: Lost<At<Args<Old>, I>, At<Args<New>, I>, \`\${Path}(\${I})\`, [...Depth, 0]> }['0' | '1' | '2' | '3']
          | Lost<Result<Old>, Result<New>, \`\${Path}()\`, [...Depth, 0]>
        : never);
declare function nothingIsLost<_ extends never>(): void;
declare function isAssignable<_ extends To, To>(): void;
`;

beforeAll(() => {
  symlinkSync(join(checkout, 'node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  assert.deepEqual(declare(join(checkout, 'src'), 'current', ENTRIES), ENTRIES);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

// Each release has passed this test against the earlier ones.
for (const commit of TESTED_RELEASES) {
  test(
    `programs written against the types of ${commit} still compile`,
    skipFor(missingRelease(commit)),
    () => {
      const sources = join(folder, `sources-${commit}`);
      mkdirSync(sources);
      const archive = execFileSync('git', ['archive', commit, 'src'], { cwd: checkout, maxBuffer: 2 ** 28 });
      execFileSync('tar', ['-x', '-C', sources], { input: archive });
      const declared = declare(join(sources, 'src'), commit, ENTRIES);
      const checks = declared.flatMap((entry, index) => checksOf(commit, entry, index));
      assert.ok(checks.length > 100, 'the exports were found');
      const lines = [...PRELUDE.split('\n'), ...checks];
      writeFileSync(join(folder, `${commit}.ts`), lines.join('\n'));
      const output = compile('--noEmit', '--noErrorTruncation', `${commit}.ts`);
      const withLines = output.replaceAll(/^\w+\.ts\((\d+),\d+\):/gm, (_, line) => `${lines[line - 1]}\n `);
      assert.ok(output === '', withLines);
    },
  );
}

/** Returns the errors. */
function compile(...args: string[]): string {
  const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
  const options = [
    '--strict',
    '--skipLibCheck',
    '--module',
    'node18',
    '--target',
    'es2023',
    '--types',
    'node',
  ];
  const done = spawnSync(process.execPath, [compiler, ...options, ...args], {
    cwd: folder,
    encoding: 'utf8',
  });
  return done.status === 0 ? '' : `${done.stdout}${done.stderr}` || 'The compiler was stopped.';
}

/** Writes the declarations of the public modules to the directory `name`, and returns the modules that exist. */
function declare(sources: string, name: string, wanted: readonly string[]): string[] {
  const existing = new Set(readdirSync(sources, { recursive: true, encoding: 'utf8' }));
  const entries = wanted.filter((entry) => existing.has(`${entry}.ts`));
  const files = entries.map((entry) => join(sources, `${entry}.ts`));
  const emit = ['--declaration', '--emitDeclarationOnly', '--noCheck', '--removeComments'];
  assert.equal(compile(...emit, '--rootDir', sources, '--outDir', name, ...files), '');
  for (const file of readdirSync(join(folder, name), { recursive: true, encoding: 'utf8' })) {
    if (!file.endsWith('.d.ts')) continue;
    const path = join(folder, name, file);
    const text = readFileSync(path, 'utf8');
    writeFileSync(
      path,
      ACCEPTED.reduce((changed, [from, to]) => changed.replaceAll(from, to), text),
    );
  }
  return entries;
}

function checksOf(commit: string, entry: string, index: number): string[] {
  const [old, current] = [`Old${index}`, `New${index}`];
  const checks = [
    `import type * as ${old} from './${commit}/${entry}.js';`,
    `import type * as ${current} from './current/${entry}.js';`,
  ];
  for (const { name, kind, parameters } of exportsOf(join(folder, commit), entry)) {
    if (kind !== 'interface' && kind !== 'type') {
      const [before, now] = [old, current].map((module) => `typeof ${module}.${name}`);
      checks.push(
        `nothingIsLost<Lost<${before}, ${now}, '${name}'>>();`,
        `isAssignable<${now}, ${before}>();`,
      );
    }
    if (kind === 'function' || kind === 'const') continue;
    const typeArguments = parameters === 0 ? '' : `<${Array(parameters).fill('any').join(', ')}>`;
    const [before, now] = [old, current].map((module) => `${module}.${name}${typeArguments}`);
    checks.push(`nothingIsLost<Lost<${before}, ${now}, '${name}'>>();`);
    if (INPUT_TYPES.test(name)) checks.push(`isAssignable<${before}, ${now}>();`);
  }
  return checks;
}

interface Export {
  readonly name: string;
  readonly kind: string;
  /** The number of type parameters. */
  readonly parameters: number;
}

function exportsOf(declarations: string, entry: string): Export[] {
  const read = (file: string): string => readFileSync(join(declarations, file), 'utf8');
  const files = readdirSync(declarations, { recursive: true, encoding: 'utf8' }).filter((file) =>
    file.endsWith('.d.ts'),
  );
  const text = read(`${entry}.d.ts`);
  const declaration = (name: string): RegExp =>
    new RegExp(
      `^export (?:declare )?(?:abstract )?(interface|type|class|function|const) (${name})\\b(<.*?>(?= [={ei]))?`,
      'gm',
    );
  const found = (match: RegExpMatchArray, name = match[2]): Export => ({
    name,
    kind: match[1],
    parameters: match[3]?.replaceAll(/(?<=.)<[^<>]*>/g, '').split(',').length ?? 0,
  });
  const own = [...text.matchAll(declaration('\\w+'))].map((match) => found(match));
  const declarationOf = (name: string, module: string): RegExpMatchArray => {
    const moduleText = files.includes(module) ? read(module) : '';
    // The module may only pass on the declaration of another one, possibly under a new name.
    const original = new RegExp(`(\\w+) as ${name}\\b`).exec(moduleText)?.[1] ?? name;
    for (const candidate of [moduleText, ...files.map(read)])
      for (const match of candidate.matchAll(declaration(original))) return match;
    return assert.fail(`The declaration of ${name} was not found.`);
  };
  const listed = [...text.matchAll(/^export (?:type )?\{(.*?)\}(?: from '(.*?)\.js')?/gms)].flatMap(
    ([, names, from = '.']) =>
      [...names.matchAll(/(?:type )?(\w+)(?: as (\w+))?/g)].map(([, name, alias]) =>
        found(declarationOf(name, join(entry, '..', `${from}.d.ts`)), alias ?? name),
      ),
  );
  return [...own, ...listed];
}
