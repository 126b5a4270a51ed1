/** Builds an application with the packed package for production, and runs the output in a directory that has nothing else. */

import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { afterAll, beforeAll, type TestContext, test } from 'vitest';
import { runNode } from '../adapters/framework-specs.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { sized } from '../harness/test-size.js';
import { checkout, names, unpackInto } from './packed-package.js';

const bundlers = join(checkout, 'test', 'package', 'bundlers');
const skip =
  !existsSync(join(bundlers, 'node_modules')) && 'The bundlers are missing: npm run tool -- install';
const project = realpathSync(mkdtempSync(join(tmpdir(), 'nuthatch-bundlers-')));

/**
 * The application imports every public module, and reads a value through a server. The stand-in for pg throws, and its error
 * shows that it was found. `followPostgres` accepts only a cache from the same copy of the library.
 */
const application = `
  ${names.map((name, i) => `import * as m${i} from '${name}';`).join('\n')}
  import { once } from 'node:events';
  import { connect } from 'node:net';
  import { createCache } from 'nuthatch';
  import { followPostgres } from 'nuthatch/postgres';
  import { startTestCluster } from 'nuthatch/testing';

  export async function main() {
    const [url, startsCluster] = process.argv.slice(2);
    const modules = [${names.map((_, i) => `m${i}`)}].filter((module) => Object.keys(module).length > 0);
    const cache = createCache(url);
    await cache.ready();
    await cache.set('key', 'stored');
    const value = await cache.getOrLoad('key', () => 'not in the cache');
    const failure = await followPostgres(cache, { url: 'postgres://127.0.0.1/shop' }).ready().catch(String);
    await cache.close();
    const script = startsCluster === 'true' ? await runScript() : undefined;
    console.log(JSON.stringify({ modules: modules.length, value, hasPg: failure.includes('stand-in'), script }));
  }

  async function runScript() {
    const cluster = await startTestCluster({ replicas: 0 });
    const socket = connect(Number(new URL(cluster.urls[0]).port), '127.0.0.1');
    socket.write('EVAL "return 6 * 7" 0\\r\\n');
    const result = Number(String(await once(socket, 'data')).slice(1));
    socket.destroy();
    await cluster.stop();
    return result;
  }
`;

const pg = `exports.Client = class {
  constructor() {
    throw Object.assign(new Error('This is the stand-in for pg.'), { code: '28000' });
  }
};`;

let server: TestServer;

beforeAll(async () => {
  unpackInto(project);
  const files = {
    'package.json': '{ "type": "module" }',
    'app.mjs': application,
    'main.mjs': "import { main } from './app.mjs';\nmain();",
    'node_modules/pg/package.json': '{ "name": "pg", "version": "8.0.0" }',
    'node_modules/pg/index.js': pg,
  };
  mkdirSync(join(project, 'node_modules', 'pg'));
  for (const [path, text] of Object.entries(files)) writeFileSync(join(project, path), text);
  server = await startNuthatch();
});

afterAll(async () => {
  await server?.stop();
  rmSync(project, { recursive: true, force: true });
});

function outputDirectory(t: TestContext): string {
  const output = mkdtempSync(join(tmpdir(), 'nuthatch-deployed-'));
  t.onTestFinished(() => rmSync(output, { recursive: true, force: true }));
  return output;
}

/** A cluster node needs the files of its worker thread and of Lua, so it can start only if the package is not inlined. */
async function checkOutput(output: string, program: string, startsCluster: boolean): Promise<void> {
  const printed = await runNode(output, [program, `redis://127.0.0.1:${server.port}`, String(startsCluster)]);
  const expected = {
    modules: names.length,
    value: 'stored',
    hasPg: true,
    ...(startsCluster && { script: 42 }),
  };
  assert.deepEqual(JSON.parse(printed), expected);
}

for (const [format, program] of [
  ['esm', 'main.mjs'],
  ['cjs', 'main.cjs'],
] as const) {
  test(`the output of esbuild runs in the format ${format}`, async (t) => {
    const output = outputDirectory(t);
    const files = { entryPoints: [join(project, 'main.mjs')], outfile: join(output, program) };
    buildSync({ ...files, bundle: true, platform: 'node', format, logLevel: 'error' });
    await checkOutput(output, program, false);
  });
}

/** These are the names in test/package/bundlers/build.mjs. */
const tools = ['nitro', 'nitro, not traced', 'vite, inlined', 'vite and nft', 'nitro, inlined', 'nft'];

for (const tool of sized({ usual: [], full: tools })) {
  test(`the output of ${tool} runs`, skipFor(skip), async (t) => {
    const output = outputDirectory(t);
    await runNode(project, [join(bundlers, 'build.mjs'), tool, output]);
    await checkOutput(output, 'main.mjs', !tool.includes('inlined'));
  });
}
