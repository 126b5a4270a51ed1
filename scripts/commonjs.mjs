// Makes dist/commonjs: the CommonJS form of the library and its types, which Node.js runs for `import` and `require`
// alike, the command `nuthatch`, and the worker thread of a cluster node. Both start in half the time of their modules.
//
//   dist/client/index.js ┐                    ┌ dist/commonjs/client.js      one file for each entry,
//   dist/lru/index.js    ├─ esbuild, bundled ─┤ dist/commonjs/lru.js ...     and the code that several of them share
//   ...                  ┘                    └ dist/commonjs/shared-*.js
//   dist/**/*.d.ts ─────── copied ───────────── dist/commonjs/**/*.d.ts      those that the public types use
//
// esbuild splits only ES modules, so the bundles are made as such and then transformed. The reason for two forms is in
// docs/decisions/0023.

import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, posix, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, transform } from 'esbuild';

const dist = join(dirname(dirname(fileURLToPath(import.meta.url))), 'dist');
const target = join(dist, 'commonjs');
const library = {
  client: 'client/index',
  lru: 'lru/index',
  metrics: 'metrics/index',
  server: 'server/server',
  testing: 'testing/index',
};
const programs = {
  command: 'cli/main',
  worker: 'server/cluster/worker/agent-worker',
};

/** Keeps the `import.meta.url` of each module, by which it finds files beside it, such as that of a worker thread. */
const originalUrls = {
  name: 'original-urls',
  setup({ onLoad }) {
    onLoad({ filter: /\.js$/ }, ({ path }) => {
      const code = readFileSync(path, 'utf8');
      if (!code.includes('import.meta.url')) return undefined;
      const place = JSON.stringify(relative(target, path).replaceAll('\\', '/'));
      const url = `new URL(${place}, pathToUrl(__dirname + '/')).href`;
      const contents = `import { pathToFileURL as pathToUrl } from 'node:url';\n${code.replaceAll('import.meta.url', url)}`;
      return { contents };
    });
  },
};

/** For a class X that uses its own name esbuild writes `var X = class _X {`, and printed errors would show `_X`. */
const renamedClass = /^var (\w+) = class _\1\b.*\{$/gm;

/** Imports between the files become constants. The getters of esbuild would cost a read from the node 5 % more CPU. */
const sharedImport = /^import \{([^}]*)\} from ("\.\/shared-[^"]+");$/gm;
const asConstants = (_, names, path) => `const {${names.replaceAll(' as ', ': ')}} = require(${path});`;
/** `require` is faster than `import` here too. */
const laterImport = /\bimport\(("\.\/shared-[^"]+")\)/g;

async function scripts() {
  const { outputFiles } = await build({
    entryPoints: Object.fromEntries(
      Object.entries({ ...library, ...programs }).map(([name, path]) => [name, join(dist, `${path}.js`)]),
    ),
    outdir: target,
    chunkNames: 'shared-[hash]',
    bundle: true,
    splitting: true,
    write: false,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    packages: 'external',
    sourcemap: 'inline',
    sourcesContent: false,
    plugins: [originalUrls],
  });
  const transformed = outputFiles.map(async ({ path, text }) => {
    const name = relative(target, path);
    const source = text
      .replaceAll(sharedImport, asConstants)
      .replaceAll(laterImport, 'Promise.resolve(require($1))');
    if (source.includes(' from "./shared-'))
      throw new Error(`${path} has an import that did not become constants`);
    const { code, map } = await transform(source, {
      format: 'cjs',
      platform: 'node',
      target: 'node20',
      sourcefile: name,
      sourcemap: 'external',
      sourcesContent: false,
    });
    // On the same line, so that the map still fits.
    const named = code.replaceAll(renamedClass, "$& static name = '$1';");
    return [
      [name, `${named}//# sourceMappingURL=${name}.map\n`],
      [`${name}.map`, map],
    ];
  });
  return (await Promise.all(transformed)).flat();
}

/** The declarations of the library, and those that they import. */
function types() {
  const found = new Map();
  const waiting = Object.values(library).map((path) => `${path}.d.ts`);
  for (const path of waiting) {
    if (found.has(path)) continue;
    const text = readFileSync(join(dist, path), 'utf8');
    found.set(path, text);
    for (const [, other] of text.matchAll(/\b(?:from |import\()['"](\..+?)\.js['"]/g)) {
      waiting.push(posix.join(posix.dirname(path), `${other}.d.ts`));
    }
  }
  return found;
}

// package.json comes last: the build checks its age to see whether all files are up to date.
const files = new Map([...(await scripts()), ...types(), ['package.json', '{ "type": "commonjs" }\n']]);
for (const [path, text] of files) {
  mkdirSync(dirname(join(target, path)), { recursive: true });
  writeFileSync(join(target, path), text);
}
for (const entry of readdirSync(target, { recursive: true, withFileTypes: true })) {
  const path = join(entry.parentPath ?? entry.path, entry.name);
  if (entry.isFile() && !files.has(relative(target, path).replaceAll('\\', '/'))) rmSync(path);
}
