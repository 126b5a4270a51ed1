// Builds dist/commonjs. It contains the CommonJS form of the library, which Node.js loads for both `import` and
// `require`, and its types. It also contains the `nuthatch` command, `nuthatch/register` and the worker thread of a cluster
// node, because these start twice as fast from a bundle as from separate modules.
//
//   dist/client/index.js ┐                    ┌ dist/commonjs/client.js      one file for each entry,
//   dist/lru/index.js    ├─ esbuild, bundled ─┤ dist/commonjs/lru.js ...     and the code that several of them share
//   ...                  ┘                    └ dist/commonjs/shared-*.js
//   dist/**/*.d.ts ─────── copied ───────────── dist/commonjs/**/*.d.ts      those that the public types use
//   pino, pino-pretty ──── esbuild, bundled ─── dist/commonjs/pino*.js       with licenses.txt
//   @exodus/bytes ──────── esbuild, bundled ─── dist/commonjs/encoding.js
//
// esbuild can split shared code only out of ES modules, so the bundles are built as ES modules and then converted.
// The script also writes dist/entries, where bundlers enter the package and find its ES modules.
// Decision 0023 in docs/internals/decisions explains why the package has both forms, and 0077 what it leaves out.

import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, posix, relative } from 'node:path';
import { build, transform } from 'esbuild';
import { edgeModules, entryPoints, SHIPPED_MODULES } from './entry-points.mjs';
import { bundledLicenses, licenseBanner } from './licenses.mjs';
import { root } from './setup.mjs';

const dist = join(root, 'dist');
const target = join(dist, 'commonjs');
const entriesTarget = join(dist, 'entries');
const library = Object.fromEntries(entryPoints.map(({ bundle, path }) => [bundle, path]));
const programs = {
  command: 'cli/main',
  register: 'postgres/register/register',
  worker: 'server/cluster/agent/worker/agent-worker',
};
/** Only the command's log imports these packages. They are bundled, so that users of the library need not install them. */
const logPackages = ['pino', 'pino-pretty'];
/** The command reads its files with this module. It is bundled too, because it exists only as an ES module. */
const encodingModule = '@exodus/bytes/encoding-lite.js';

/** Preserves each module's `import.meta.url`, which it uses to find neighboring files such as a worker's script. */
const originalUrls = {
  name: 'original-urls',
  setup({ onLoad }) {
    onLoad({ filter: /\.js$/ }, ({ path }) => {
      const code = readFileSync(path, 'utf8');
      if (!code.includes('import.meta.url')) return undefined;
      const place = JSON.stringify(pathFrom(target, path));
      const url = `new URL(${place}, pathToUrl(__dirname + '/')).href`;
      const contents = `import { pathToFileURL as pathToUrl } from 'node:url';\n${code.replaceAll('import.meta.url', url)}`;
      return { contents };
    });
  },
};

/** If a class X refers to itself, esbuild writes `var X = class _X {`, and printed errors would show the name `_X`. */
const renamedClass = /^var (\w+) = class _\1\b.*\{$/gm;

/** Imports between bundles become constants, because esbuild's getters would add 5 % to the CPU time of a read. */
const sharedImport = /^import \{([^}]*)\} from ("\.\/shared-[^"]+");$/gm;
const asConstants = (_, names, path) => `const {${names.replaceAll(' as ', ': ')}} = require(${path});`;
/** Dynamic imports of other bundles and of pg become calls of `require`, which is faster, and also works under Jest. */
const laterImport = /\bimport\(("\.\/shared-[^"]+"|"pg")\)/g;
const logImport = new RegExp(`\\bimport\\("(${logPackages.join('|')})"\\)`, 'g');

/** The path by which a module finds a file that is not a module, such as lua.wasm. */
const neighborPath = /(?<=new URL\(')[^']+(?=', import\.meta\.url\))/g;
/** Only bundlers read the ES modules. Editors show the JSDoc comments of the declaration files. */
const docComment = /^ *\/\*\*[\s\S]*?\*\/\n?/gm;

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
      .replaceAll(laterImport, 'Promise.resolve(require($1))')
      .replaceAll(logImport, 'Promise.resolve(require("./$1.js"))')
      .replaceAll(` from "${encodingModule}"`, ' from "./encoding.js"');
    if (source.includes(' from "./shared-'))
      throw new Error(`${path} has an import of a shared bundle that could not be converted to constants.`);
    const { code, map } = await transform(source, {
      format: 'cjs',
      platform: 'node',
      target: 'node20',
      sourcefile: name,
      sourcemap: 'external',
      sourcesContent: false,
    });
    // The name is added on the same line, so that the source map stays correct.
    const named = code.replaceAll(renamedClass, "$& static name = '$1';");
    // The bundle does not name its map, because that is not shipped. coverage.mjs reads the map.
    return [
      [name, named],
      [`${name}.map`, map],
    ];
  });
  return (await Promise.all(transformed)).flat();
}

/** The log uses pino only to format lines, so it needs none of the files that pino's transports load into worker threads. */
async function packageBundles() {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: { ...Object.fromEntries(logPackages.map((name) => [name, name])), encoding: encodingModule },
    outdir: target,
    bundle: true,
    write: false,
    format: 'cjs',
    platform: 'node',
    target: 'node20',
    banner: licenseBanner,
    metafile: true,
  });
  const bundles = outputFiles.map(({ path, text }) => [relative(target, path), text]);
  return [...bundles, ['licenses.txt', bundledLicenses(metafile)]];
}

/** Collects the declaration files of the entry points, and all declaration files that they import. */
function types() {
  const found = new Map();
  const waiting = [...Object.values(library), programs.register].map((path) => `${path}.d.ts`);
  for (const path of waiting) {
    if (found.has(path)) continue;
    const text = withRelativeImports(path, readFileSync(join(dist, path), 'utf8'));
    found.set(path, text);
    for (const [, other] of text.matchAll(/\b(?:from |import\()['"](\..+?)\.js['"]/g)) {
      waiting.push(posix.join(posix.dirname(path), `${other}.d.ts`));
    }
  }
  return found;
}

/**
 * To name an inferred type, the compiler may use one of the aliases in the `imports` of package.json. They do not
 * resolve in dist/commonjs, so they are replaced by relative paths.
 */
function withRelativeImports(path, text) {
  return text.replace(/\bimport\(['"]#(src|layers)\/(.+?)['"]\)/g, (_, alias, rest) => {
    const other = posix.relative(posix.dirname(path), alias === 'src' ? rest : `${rest}/index.js`);
    return `import("${other.startsWith('.') ? other : `./${other}`}")`;
  });
}

/**
 * A tool may choose a file with the `module` condition, and then leave the import to Node.js, which ignores that condition.
 * Each entry therefore resolves once more, so that it leads to the CommonJS files unless it really is bundled.
 */
function entries() {
  return Object.keys(library).map((name) => [`${name}.js`, `export * from '#entries/${name}';\n`]);
}

/** Copies the ES modules that the entry points import. The originals cannot be shipped, because they name their source maps. */
async function modules() {
  const { metafile } = await build({
    absWorkingDir: dist,
    entryPoints: [...Object.values(library), ...edgeModules].map((path) => `./${path}.js`),
    outdir: entriesTarget,
    bundle: true,
    splitting: true,
    write: false,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    metafile: true,
  });
  return Object.keys(metafile.inputs).map((path) => {
    const [original, copy] = [join(dist, path), join(root, SHIPPED_MODULES, path)];
    const code = readFileSync(original, 'utf8')
      .replace(/^\/\/# sourceMappingURL=.*/m, '')
      .replaceAll(docComment, '')
      .replaceAll(neighborPath, (file) => pathFrom(dirname(copy), join(dirname(original), file)));
    return [pathFrom(entriesTarget, copy), code];
  });
}

function pathFrom(directory, file) {
  return relative(directory, file).replaceAll('\\', '/');
}

/** Writes the files in their order, and removes all others from the directory. */
function replaceFiles(directory, list) {
  const files = new Map(list);
  for (const [path, text] of files) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath ?? entry.path, entry.name);
    if (entry.isFile() && !files.has(pathFrom(directory, path))) rmSync(path);
  }
}

const [copies, ...bundles] = await Promise.all([modules(), scripts(), packageBundles()]);
replaceFiles(entriesTarget, [...entries(), ...copies]);
// package.json is written last, because setup.mjs uses its modification time to decide whether the bundles are current.
replaceFiles(target, [...bundles.flat(), ...types(), ['package.json', '{ "type": "commonjs" }\n']]);
