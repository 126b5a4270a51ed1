/**
 * Checks the code blocks that are marked `no-run`, without running them:
 *
 *   js, ts                  must compile against the types of the built package
 *   sh, json, toml, yaml    must parse
 *   ts signature            is skipped: the API reference marks its declarations this way, since they are not programs
 *
 * Examples may be fragments. They can use the exports of the package without importing them, and `cache` is a `Cache`.
 * Any other name that they do not declare has the type `any`, and so has a module that is not installed.
 * A block may also consist of the members of a class.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { parse as parseToml } from 'smol-toml';
import { parseAllDocuments } from 'yaml';
import type { Block } from './blocks.js';
import { checkout, newFolder } from './page.js';

/** Examples get the real types of the packages of these projects, once `npm run tool -- install` has installed them. */
const projects = ['test/adapters/frameworks', 'test/nextjs/apps', 'examples/recipes'];

const compilerOptions = {
  target: 'es2023',
  lib: ['esnext'],
  module: 'nodenext',
  moduleDetection: 'force',
  types: ['node'],
  strict: true,
  noImplicitAny: false,
  useUnknownInCatchVariables: false,
  checkJs: true,
  experimentalDecorators: true,
  skipLibCheck: true,
  noEmit: true,
};

/** These errors of the compiler only mean that an example is a fragment. */
const errorsOfFragments = [
  /^Cannot find name /,
  /^No value exists in scope for the shorthand property /,
  /^Cannot find module (?:or type declarations for side-effect import of )?'(?!nuthatch\b|node:)/,
  /^A 'return' statement can only be used within a function body/,
];

const parsers: Record<string, (text: string) => unknown> = {
  json: JSON.parse,
  toml: parseToml,
  yaml: parseYaml,
  sh: parseShell,
};

/** Returns the problems of the `no-run` blocks among `blocks`, each as `page:line: what is wrong`. */
export function checkNoRunBlocks(blocks: readonly Block[]): string[] {
  const checked = blocks.filter(({ words }) => words.includes('no-run') && !words.includes('signature'));
  const examples = checked.filter(({ language }) => language === 'js' || language === 'ts');
  return [...checked.flatMap(syntaxProblems), ...typeProblems(examples)];
}

function syntaxProblems({ page, line, language, text }: Block): string[] {
  try {
    parsers[language]?.(text);
    return [];
  } catch (error) {
    return [`${page}:${line}: The ${language} block does not parse: ${(error as Error).message}`];
  }
}

function parseYaml(text: string): void {
  const [error] = parseAllDocuments(text).flatMap(({ errors }) => errors);
  if (error) throw error;
}

function parseShell(text: string): void {
  const { error, stderr } = spawnSync('bash', ['-n'], { input: text, encoding: 'utf8' });
  if (error) throw error;
  if (stderr !== '') throw new Error(stderr.trimEnd());
}

function typeProblems(examples: readonly Block[]): string[] {
  const directory = newFolder();
  try {
    linkPackages(directory);
    writeFileSync(join(directory, 'globals.d.mts'), globalDeclarations());
    const files = new Map(examples.map((block, index) => [`${index}.${extensionOf(block)}`, block]));
    for (const [name, { text }] of files) writeFileSync(join(directory, name), asModule(text));
    return compile(directory, files);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Completes a fragment from inside a class. Every line keeps its number. */
function asModule(text: string): string {
  if (/\bclass \w/.test(text)) return text;
  const hasMembers = /^(constructor|async \w+)\(|^@\w/m.test(text);
  return hasMembers
    ? `class Example { [name: string]: any; ${text}}`
    : text.replace(/\bthis\./g, 'undeclared.');
}

function extensionOf({ language, text }: Block): string {
  return `${/^(module\.exports|const .* = require\()/m.test(text) ? 'c' : 'm'}${language}`;
}

function compile(directory: string, files: ReadonlyMap<string, Block>): string[] {
  const project = { compilerOptions, files: ['globals.d.mts', ...files.keys()] };
  writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(project));
  const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
  const { status, stdout, stderr } = spawnSync(process.execPath, [compiler, '--pretty', 'false'], {
    cwd: directory,
    encoding: 'utf8',
  });
  if (status !== 0 && stdout === '') throw new Error(`The compiler failed:\n${stderr}`);

  const problems: string[] = [];
  const remaining = new Map(files);
  for (const error of stdout.match(/^\S.*(?:\n .*)*/gm) ?? []) {
    const [, name = '', line, message = ''] = /^(.+?)\((\d+),\d+\): error TS\d+: (.*)$/s.exec(error) ?? [];
    const block = files.get(name);
    if (block === undefined) throw new Error(`The compiler failed outside the examples:\n${error}`);
    if (errorsOfFragments.some((pattern) => pattern.test(message))) continue;
    problems.push(`${block.page}:${block.line + Number(line)}: ${message}`);
    remaining.delete(name);
  }
  // The compiler checks no types while any file has a syntax error, so the other examples need another run.
  return problems.length === 0 ? [] : [...problems, ...compile(directory, remaining)];
}

function linkPackages(directory: string): void {
  for (const project of projects) {
    const { dependencies, devDependencies } = readManifest(project);
    for (const name of Object.keys({ ...dependencies, ...devDependencies })) {
      const [installed, link] = [join(checkout, project), directory].map((at) =>
        join(at, 'node_modules', name),
      );
      if (!existsSync(installed) || existsSync(join(checkout, 'node_modules', name))) continue;
      mkdirSync(dirname(link), { recursive: true });
      symlinkSync(installed, link, 'junction');
    }
  }
}

/** Declares `cache` and every export of the package as global names. An example may shadow them with its own. */
function globalDeclarations(): string {
  const imports: string[] = [];
  const aliases = new Map<string, string>();
  const entryPoints = Object.entries<{ types?: string }>(readManifest('.').exports);
  for (const [index, [subpath, { types }]] of entryPoints.entries()) {
    if (types === undefined) continue;
    imports.push(`import * as entry${index} from '${posix.join('nuthatch', subpath)}';`);
    for (const name of exportedNames(readFileSync(join(checkout, types), 'utf8')))
      if (!aliases.has(name)) aliases.set(name, `export import ${name} = entry${index}.${name};`);
  }
  // In examples, this name means the class of Valkey GLIDE, not our type for it.
  aliases.delete('GlideClient');
  return [...imports, 'declare global {', ...aliases.values(), 'const cache: Cache;', '}'].join('\n');
}

function exportedNames(declarations: string): string[] {
  const listed = [...declarations.matchAll(/^export (?:type )?\{(.*?)\}/gms)].flatMap(
    ([, list]) => list.match(/\w+(?=\s*(?:,|$))/g) ?? [],
  );
  return [...listed, ...(declarations.match(/(?<=^export (?:declare )?\w+ )\w+/gm) ?? [])];
}

function readManifest(project: string) {
  return JSON.parse(readFileSync(join(checkout, project, 'package.json'), 'utf8'));
}
