// `npm run tool -- install` installs all npm packages that the long tests and the linters need. They are separate projects,
// so that `npm test` does not have to download Next.js, NestJS and the other frameworks.
//
//   npm run tool -- install                    installs the projects that are not up to date
//   npm run tool -- install test/nextjs/apps   installs only the projects in these directories

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { dirname, join, normalize } from 'node:path';
import { fileURLToPath } from 'node:url';
import { globFiles } from './files.mjs';
import { install, root } from './setup.mjs';

const limitMs = 10 * 60_000;
const projects = globFiles(root, 'package-lock.json').map((path) => normalize(dirname(path)));
/** .ci/run sets this variable to the output of test-subjects.mjs. */
const leftOut = process.env.TEST_LEFT_OUT?.split(' ') ?? [];
/** No test needs the shops of that benchmark, which installs them by itself. */
const shops = join('bench', 'applications');
const needed = projects.filter((path) => !leftOut.includes(path) && !path.startsWith(shops));
const wanted = process.argv.length > 2 ? process.argv.slice(2).map((path) => join(path, '.')) : needed;

try {
  const unknown = wanted.find((path) => !projects.includes(path));
  if (unknown !== undefined)
    throw new Error(`${unknown} is not one of the projects. They are: ${projects.join(', ')}.`);
  if (wanted.length === 1) installHere(wanted[0]);
  else if ((await Promise.all(wanted.map(installInChild))).some((code) => code !== 0)) process.exitCode = 1;
} catch (error) {
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
}

function installHere(project) {
  const what = project === '.' ? 'the dependencies' : `the packages of ${project}`;
  install(join(root, project), what, { timeoutMs: limitMs });
}

/** The projects are installed at the same time, because npm mostly waits for the registry. Resolves to the exit code. */
async function installInChild(project) {
  const child = spawn(process.execPath, [fileURLToPath(import.meta.url), project], { stdio: 'inherit' });
  const [code] = await once(child, 'exit');
  return code;
}
