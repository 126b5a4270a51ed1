// Reads the entry points of the package with TypeDoc, and returns one Markdown page for each, plus an index.

import { join } from 'node:path';
import { Application, Converter, ReflectionKind, UnknownType } from 'typedoc';
import ts from 'typescript';
import { renderIndex, renderPages } from './markdown.mjs';

/** `source` must also be listed in the tsconfig.json of this directory. The exports in `first` lead their page. */
const entryPoints = [
  {
    name: 'nuthatch',
    source: 'src/client/index.ts',
    page: 'client.md',
    summary: 'The client library, which applications use to read, load and invalidate values.',
    first: ['createCache', 'Cache', 'CacheOptions', 'CacheBehavior', 'LoadOptions', 'ReadOptions'],
  },
  {
    name: 'nuthatch/lru',
    source: 'src/lru/index.ts',
    page: 'lru.md',
    summary: 'An in-process LRU cache with a memory limit.',
    first: ['createLru'],
  },
  {
    name: 'nuthatch/metrics',
    source: 'src/metrics/index.ts',
    page: 'metrics.md',
    summary: 'The metrics of a cache, for Prometheus and OpenTelemetry.',
    first: [],
  },
  {
    name: 'nuthatch/server',
    source: 'src/server/server.ts',
    page: 'server.md',
    summary: 'A Nuthatch node that runs inside your own process.',
    first: ['startNode'],
  },
  {
    name: 'nuthatch/testing',
    source: 'src/testing/index.ts',
    page: 'testing.md',
    summary: 'Nodes and clusters that your tests can start and stop.',
    first: [],
  },
  {
    name: 'nuthatch/next',
    source: 'src/adapters/next/index.ts',
    page: 'next.md',
    summary: 'The cache handlers for Next.js.',
    first: [],
  },
  {
    name: 'nuthatch/nestjs',
    source: 'src/adapters/nestjs/index.ts',
    page: 'nestjs.md',
    summary: 'A module and a method decorator for NestJS.',
    first: ['NuthatchModule', 'Cached'],
  },
  {
    name: 'nuthatch/keyv',
    source: 'src/adapters/keyv/index.ts',
    page: 'keyv.md',
    summary: 'A store for Keyv, and for the libraries that are built on it.',
    first: ['createKeyvStore'],
  },
];

/** Applications get instances of these classes from a function, so their constructors are not documented. */
const createdByFunctions = ['Cache', 'NuthatchModule', 'TestCluster', 'TestNode'];

/** Returns a map from file names to the text of the pages. */
export async function generatePages(root) {
  const pathOf = ({ source }) => join(root, source).replaceAll('\\', '/');
  const app = await Application.bootstrap({
    tsconfig: join(root, 'scripts', 'api', 'tsconfig.json'),
    entryPoints: entryPoints.map(pathOf),
    sortEntryPoints: false,
    sort: ['source-order'],
    readme: 'none',
    logLevel: 'Error',
    // The build checks the types.
    skipErrorChecking: true,
    preservedTypeAnnotationTags: ['@throws'],
    disableSources: true,
    excludeExternals: true,
    excludeInternal: true,
    excludePrivate: true,
    excludeProtected: true,
  });
  let program;
  app.converter.on(Converter.EVENT_BEGIN, (context) => {
    [program] = context.programs;
  });
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, (context) => {
    for (const alias of context.project.getReflectionsByKind(ReflectionKind.TypeAlias)) {
      spellOutDerivedType(alias, context.getSymbolFromReflection(alias), program.getTypeChecker());
    }
  });
  const project = await app.convert();
  if (project === undefined || app.logger.hasErrors()) throw new Error('TypeDoc could not read the sources.');
  for (const one of project.getReflectionsByKind(ReflectionKind.Constructor)) {
    if (createdByFunctions.includes(one.parent.name)) project.removeReflection(one);
  }
  const modules = entryPoints.map((entry, index) => {
    const deprecated = deprecatedExports(program, pathOf(entry));
    const exports = project.children[index].children.filter(({ name }) => !deprecated.includes(name));
    return { ...entry, exports, deprecated };
  });
  return new Map([['README.md', renderIndex(modules)], ...renderPages(modules)]);
}

/** Returns the names of the exports that are marked as deprecated, where they are declared or where they are re-exported. */
function deprecatedExports(program, path) {
  const checker = program.getTypeChecker();
  const isMarked = (node) =>
    ts.getJSDocDeprecatedTag(node) !== undefined ||
    (ts.isExportSpecifier(node) && isMarked(node.parent.parent));
  const isDeprecated = (symbol) =>
    symbol?.declarations !== undefined &&
    (symbol.declarations.every(isMarked) ||
      ((symbol.flags & ts.SymbolFlags.Alias) !== 0 &&
        isDeprecated(checker.getImmediateAliasedSymbol(symbol))));
  const exports = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(path)));
  return exports
    .filter(isDeprecated)
    .map(({ name }) => name)
    .sort();
}

/** Replaces a type such as `(typeof modes)[number]`, which refers to a constant that readers cannot see, by its values. */
function spellOutDerivedType(alias, symbol, checker) {
  if (!/\btypeof\b/.test(String(alias.type))) return;
  const type = checker.getDeclaredTypeOfSymbol(symbol);
  const members = type.isUnion() ? type.types : [type];
  const show = (member) => checker.typeToString(member, undefined, ts.TypeFormatFlags.NoTruncation);
  alias.type = new UnknownType(members.map(show).sort().join(' | '));
}
