// `npm run tool -- tidy` checks what neither Biome nor the compiler can: imports between layers and between folders, file names,
// links to and between documents, lockfiles, and text that should not be committed.
//
//   node scripts/tidy.mjs [--root DIRECTORY]
//
// It prints `path:line: message` for each problem, and exits with 1 if there is any.

import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { globFiles, lineAt } from './files.mjs';
import { root } from './setup.mjs';
import { checkFolderCycles } from './tidy/folder-cycles.mjs';
import { importsOf } from './tidy/imports.mjs';
import { checkLayers } from './tidy/layers.mjs';
import { checkLinks } from './tidy/links.mjs';

const textFile =
  /\.([cm]?[jt]sx?|css|html|svg|json|md|ya?ml|toml|sh|py|php|txt|grit|npmrc|acl|service)$|Dockerfile$|^\.ci\/run$/;
const formattedByBiome = /\.([cm]?[jt]sx?|css|json|grit)$/;
const generatedFile = /(^|\/)package-lock\.json$|^bench\/results\//;
/** These files have to spell out the text that is forbidden everywhere else. */
const filesWithExamples = ['scripts/tidy.mjs', 'test/project/tidy.test.ts'];

/** Each entry is a pattern and the rest of the message, which follows the text that matched. */
const forbiddenText = [
  [
    /\b(?:TODO|FIXME|XXX|HACK|[Nn]ot (?:yet )?implemented|NOT (?:YET )?IMPLEMENTED)\b/g,
    'marks unfinished work. Finish it, or describe the limitation.',
  ],
  [
    /(?<![\w.:/~-])\/(?:home|root|Users|work|tmp)\/[\w.-]+/g,
    'exists only on one machine. Use a path relative to the checkout.',
  ],
  [/(?<![\w-])(?:issues?|tickets?) #?\d+\b/gi, 'refers to a tracker. Describe the problem instead.'],
];

/** Yields `[path, line, message]` for each problem in the tree under `directory`. */
export function* check(directory) {
  const paths = globFiles(directory, '');
  const read = (path) => readFileSync(join(directory, path), 'utf8');
  const textPaths = paths.filter((path) => textFile.test(path) && !generatedFile.test(path));
  const texts = new Map(
    textPaths.filter((path) => !filesWithExamples.includes(path)).map((path) => [path, read(path)]),
  );
  for (const [path, text] of texts) {
    if (!formattedByBiome.test(path)) yield* checkWhitespace(path, text);
    yield* checkText(path, text);
  }
  const imports = importsOf(texts);
  yield* checkLayers(imports, texts);
  yield* checkFolderCycles(imports, texts);
  yield* checkFileNames(paths);
  yield* checkPlurals(paths);
  yield* checkLinks(directory, texts);
  for (const path of paths.filter((one) => one.endsWith('package-lock.json'))) {
    yield* checkLockfile(path, read(path));
  }
}

function* checkWhitespace(path, text) {
  if (text.charCodeAt(0) === 0xfeff) yield [path, 1, 'The file begins with a byte order mark. Remove it.'];
  if (text.includes('\r')) {
    yield [
      path,
      lineAt(text, text.indexOf('\r')),
      'The line has a carriage return. End lines with \\n only.',
    ];
  }
  for (const { index } of text.matchAll(/[ \t]+$/gm)) {
    yield [path, lineAt(text, index), 'The line ends with whitespace. Remove it.'];
  }
  if (text !== '' && !text.endsWith('\n')) {
    yield [path, lineAt(text, text.length), 'The file does not end with a newline. Add one.'];
  }
}

function* checkText(path, text) {
  for (const [pattern, message] of forbiddenText) {
    for (const match of text.matchAll(pattern)) {
      yield [path, lineAt(text, match.index), `'${match[0]}' ${message}`];
    }
  }
}

function* checkFileNames(paths) {
  for (const path of paths) {
    if (/(^|\/)(utils?|helpers?|misc|common)\.(ts|mjs)$/.test(path)) {
      yield [path, 1, 'The name does not say what the file contains. Name the file after its job.'];
    }
    // Each adapter is an entry point of its own.
    if (/^src\/(?!adapters\/[^/]+\/index\.ts)[^/]+\/.+\/index\.ts$/.test(path)) {
      yield [path, 1, 'A layer has only one index.ts, at its top. Name this file after its job.'];
    }
  }
}

/**
 * Names such as lease.ts and leases.ts are easy to confuse. They are compared within each directory, and for source
 * files across all of src/, because editors search for files by name. The suffix .pure does not set two names apart.
 */
function* checkPlurals(paths) {
  const isSource = (path) => /^src\/.*(?<!\.test|\.testkit)\.ts$/.test(path);
  const nameOf = (path) => posix.basename(path).replace('.pure.', '.');
  const pathsByName = new Map();
  for (const path of paths) pathsByName.set(nameOf(path), [...(pathsByName.get(nameOf(path)) ?? []), path]);
  for (const path of paths) {
    const name = nameOf(path);
    for (const { index } of name.matchAll(/s(?=[.-]|$)/g)) {
      for (const other of pathsByName.get(name.slice(0, index) + name.slice(index + 1)) ?? []) {
        if (posix.dirname(other) === posix.dirname(path) || (isSource(other) && isSource(path))) {
          yield [path, 1, `The name differs from ${other} only by a plural "s". Rename one of them.`];
        }
      }
    }
  }
}

/** A lockfile must not name the registry of the machine that wrote it, which others may be unable to reach. */
function* checkLockfile(path, text) {
  const offset = text.indexOf('"resolved": "http');
  if (offset === -1) return;
  const remedy = 'Set omit-lockfile-registry-resolved in the .npmrc beside it, and write it again.';
  yield [path, lineAt(text, offset), `The lockfile names a registry host. ${remedy}`];
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const problems = [...check(process.argv[2] === '--root' ? process.argv[3] : root)];
  for (const [path, line, message] of problems) process.stdout.write(`${path}:${line}: ${message}\n`);
  process.exitCode = problems.length > 0 ? 1 : 0;
}
