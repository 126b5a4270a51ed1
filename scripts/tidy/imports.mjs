// Finds the imports between the sources. Patterns are enough for this, because Biome formats every source, which
// puts each import statement at the start of a line.

import { posix } from 'node:path';
import { lineAt } from '../files.mjs';

/** Matches a list of names in braces. The comments between the names may contain any character. */
const names = /\{(?:[\w$,\s]|\/\/.*\n|\/\*(?:[^*]|\*(?!\/))*\*\/)*\}/.source;
const statement = new RegExp(
  `^ *(?:import|export) (type )?(?:(?:[\\w$*, ]|${names})+ from )?'([.#][^']*)'`,
  'gm',
);
const expression =
  /(typeof )?(?<![\w.])import\(\s*['`]([.#][^'`]*)['`]\s*\)(\.(?!then\b|catch\b|finally\b)\w)?/g;

/**
 * Returns `{ path, line, target, isTypeOnly }` for each import in src/ that is relative or uses an alias. The
 * `target` is a path in the repository, with the extension that the import has.
 *
 * With `verbatimModuleSyntax`, the compiler removes `import type { A }`, but it turns `import { type A }` into
 * `import {}`, which still loads the module. The latter therefore counts as a run-time import.
 */
export function importsOf(texts) {
  const imports = [];
  for (const [path, text] of texts) {
    if (!/^src\/.*\.tsx?$/.test(path)) continue;
    for (const match of [...text.matchAll(statement), ...text.matchAll(expression)]) {
      const [, typeKeyword, specifier, typeMember] = match;
      imports.push({
        path,
        line: lineAt(text, match.index),
        target: targetOf(path, specifier),
        isTypeOnly: (typeKeyword ?? typeMember) !== undefined,
      });
    }
  }
  return imports;
}

/** The aliases are those under `imports` in package.json. */
function targetOf(path, specifier) {
  if (specifier.startsWith('.')) return posix.join(posix.dirname(path), specifier);
  return specifier.replace(/^#layers\/(.*)/, 'src/$1/index.js').replace(/^#/, '');
}
