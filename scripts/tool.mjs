// `npm run tool -- NAME [ARGUMENT...]` runs one of the programs that contributors use. Without a name, it lists them.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { root, setup } from './setup.mjs';

/** Each tool has a summary and the arguments for Node.js. The checkout is built first, unless `builds` is false. */
const groups = {
  'Look for faults': {
    sim: { summary: 'Simulates clusters under random faults.', args: ['dist/test/sim/command/main.js'] },
    chaos: { summary: 'Kills, pauses and disconnects real nodes.', args: ['dist/test/chaos/main.js'] },
    torture: { summary: 'Checks every read of several processes.', args: ['dist/test/torture/main.js'] },
    'torture-postgres': {
      summary: 'Does the same for nuthatch/postgres.',
      args: ['dist/test/postgres/torture/main.js'],
    },
    soak: {
      summary: 'Runs all features together for an hour, with faults.',
      args: ['dist/test/soak/main.js'],
    },
    fuzz: { summary: 'Sends malformed requests to a node.', args: ['dist/test/fuzz/main.js'] },
  },
  'Print reports': {
    engines: {
      summary: 'Runs the conformance suite on each installed server.',
      args: ['scripts/engines.mjs'],
    },
    compatibility: {
      summary: 'Runs packages that were written for Redis.',
      args: ['dist/test/compatibility/main.js'],
    },
    'compatibility-failover': {
      summary: 'Runs a lock and a rate limiter while their primary is killed.',
      args: ['test/compatibility/packages/failover.mjs'],
    },
    coverage: {
      summary: 'Measures which lines the tests cover.',
      args: ['node_modules/c8/bin/c8.js', process.execPath, join(root, 'scripts/coverage.mjs')],
    },
    show: {
      summary: 'Plays a scene that compares Nuthatch with other caches.',
      args: ['dist/demo/scenes/main.js'],
    },
  },
  'Maintain the checkout': {
    install: {
      summary: 'Installs the packages of the long tests and the demo.',
      args: ['scripts/test-install.mjs'],
      builds: false,
    },
    format: {
      summary: 'Formats the code, sorts the imports and reports lint errors.',
      args: ['node_modules/@biomejs/biome/bin/biome', 'check', '--write', '.'],
      builds: false,
    },
    tidy: {
      summary: 'Checks imports, file names, links and lockfiles.',
      args: ['scripts/tidy.mjs'],
      builds: false,
    },
    complexity: {
      summary: 'Checks that the number of complex functions has not risen.',
      args: ['scripts/complexity.mjs'],
      builds: false,
    },
    'api-docs': {
      summary: 'Generates the API reference.',
      args: ['scripts/api-reference.mjs'],
      builds: false,
    },
    pictures: {
      summary: 'Takes the screenshots in the docs.',
      args: ['scripts/pictures.mjs'],
      builds: false,
    },
    lockfile: {
      summary: 'Adds the binaries of other platforms to the lockfile.',
      args: ['scripts/lockfile.mjs'],
      builds: false,
    },
    clean: { summary: 'Removes the output of the build.', args: ['scripts/clean.mjs'], builds: false },
  },
};

const tools = new Map(Object.values(groups).flatMap(Object.entries));
const [name = '--help', ...rest] = process.argv.slice(2);

try {
  if (name === '--help' || name === '-h') console.log(help());
  else if (tools.has(name)) process.exitCode = await run(tools.get(name));
  else {
    console.error(`There is no tool named "${name}".\n\n${help()}`);
    process.exitCode = 2;
  }
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}

function help() {
  const sections = Object.entries(groups).map(([title, group]) => {
    const lines = Object.entries(group).map(([each, { summary }]) => `  ${each.padEnd(24)}${summary}`);
    return [title, ...lines].join('\n');
  });
  return ['Usage: npm run tool -- NAME [ARGUMENT...]', ...sections].join('\n\n');
}

/** Resolves to the exit code. */
async function run({ args: [script, ...args], builds = true }) {
  if (builds) setup();
  const child = spawn(process.execPath, [join(root, script), ...args, ...rest], {
    cwd: root,
    stdio: 'inherit',
  });
  // A terminal sends Ctrl-C to the tool too, which may need time to stop its servers.
  process.on('SIGINT', () => {}).on('SIGTERM', () => child.kill('SIGTERM'));
  const [code] = await once(child, 'exit');
  return code ?? 1;
}
