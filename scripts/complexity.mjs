// `npm run tool -- complexity` counts the functions in src/, apart from tests, whose cognitive complexity is above Biome's
// limit of 15. It fails if their number differs from ALLOWED, so that the number can only fall.

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { root } from './setup.mjs';

const ALLOWED = 107;
const RULE = 'complexity/noExcessiveCognitiveComplexity';

/** Returns a message if the tree under `directory` does not have exactly the `allowed` number of complex functions. */
export function checkComplexity(directory, allowed) {
  const found = complexFunctions(directory);
  if (found.length === allowed) return undefined;
  const count = `The number of functions with a cognitive complexity above 15 is ${found.length}`;
  if (found.length < allowed) {
    return `${count}. Lower ALLOWED in scripts/complexity.mjs from ${allowed} to ${found.length}.`;
  }
  const remedy =
    'Simplify those that you have added or changed, for example by moving a step into its own function.';
  return `${found.join('\n')}\n\n${count}, but the limit is ${allowed}. ${remedy}`;
}

/** Returns `path:line: message` for each function that Biome reports. */
function complexFunctions(directory) {
  const biome = join(root, 'node_modules', '@biomejs', 'biome', 'bin', 'biome');
  const args = [biome, 'lint', `--only=${RULE}`, '--reporter=rdjson', '--max-diagnostics=none', 'src'];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: directory, encoding: 'utf8' });
  // The rule itself does not make Biome fail, but a file that it cannot parse does.
  if (status !== 0) throw new Error(`Biome failed. Run npm run tool -- format to see why.\n${stderr}`);
  const { diagnostics = [] } = JSON.parse(stdout);
  return diagnostics
    .filter(({ code, location }) => code.value === `lint/${RULE}` && !/\.test(kit)?\.ts$/.test(location.path))
    .map(({ location, message }) => `${location.path}:${location.range.start.line}: ${message}`);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const problem = checkComplexity(root, ALLOWED);
  if (problem !== undefined) console.log(problem);
  process.exitCode = problem === undefined ? 0 : 1;
}
