// Reads the entry points of the package with TypeDoc, and returns one Markdown page for each, plus an index.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Application, Converter, ReflectionKind, UnknownType } from 'typedoc';
import ts from 'typescript';
import { entryPoints } from '../entry-points.mjs';
import { renderIndex, renderPages } from './markdown.mjs';

/** What each page says about its entry point. The exports in `first` lead the page. */
const descriptions = {
  nuthatch: {
    summary: 'The client library, which applications use to read, load and invalidate values.',
    first: ['createCache', 'Cache', 'CacheOptions', 'CacheBehavior', 'LoadOptions', 'ReadOptions'],
  },
  'nuthatch/lru': { summary: 'An in-process LRU cache with a memory limit.', first: ['createLru'] },
  'nuthatch/metrics': { summary: 'The metrics of a cache, for Prometheus and OpenTelemetry.' },
  'nuthatch/server': { summary: 'A Nuthatch node that runs inside your own process.', first: ['startNode'] },
  'nuthatch/testing': { summary: 'Nodes and clusters that your tests can start and stop.' },
  'nuthatch/next': { summary: 'The cache handlers for Next.js.' },
  'nuthatch/nestjs': {
    summary: 'A module and a method decorator for NestJS.',
    first: ['NuthatchModule', 'Cached'],
  },
  'nuthatch/keyv': {
    summary: 'A store for Keyv, and for the libraries that are built on it.',
    first: ['createKeyvStore'],
  },
  'nuthatch/postgres': {
    summary: 'Invalidates cached values when the rows that they depend on change in PostgreSQL.',
    first: ['followPostgres', 'FollowOptions', 'FollowedCache', 'DependsOn'],
  },
};

/** Applications get instances of these classes from a function, so their constructors are not documented. */
const createdByFunctions = ['Cache', 'NuthatchModule', 'TestCluster', 'TestNode'];

/** A type with more characters is hard to read within a list of properties. */
const MAX_TYPE_LENGTH = 120;

/** Returns a map from file names to the text of the pages. */
export async function generatePages(root) {
  const pathOf = ({ path }) => join(root, 'src', `${path}.ts`).replaceAll('\\', '/');
  const options = {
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
  };
  // Without option readers, TypeDoc looks for no tsconfig.json, which would have to list the entry points again.
  const app = await Application.bootstrap(options, []);
  app.options.setCompilerOptions(options.entryPoints, compilerOptions(root), undefined);
  let program;
  app.converter.on(Converter.EVENT_BEGIN, (context) => {
    [program] = context.programs;
  });
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, (context) => {
    for (const alias of context.project.getReflectionsByKind(ReflectionKind.TypeAlias)) {
      spellOutDerivedType(alias, context.getSymbolFromReflection(alias), program.getTypeChecker());
    }
    const exported = context.project.children.flatMap(({ children }) => children.map(({ name }) => name));
    for (const property of context.project.getReflectionsByKind(ReflectionKind.Property)) {
      keepExportedNames(property, context.getSymbolFromReflection(property), exported);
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
    return { name: entry.name, page: `${entry.bundle}.md`, ...descriptionOf(entry), exports, deprecated };
  });
  return new Map([['README.md', renderIndex(modules)], ...renderPages(modules)]);
}

function compilerOptions(root) {
  const base = JSON.parse(readFileSync(join(root, 'tsconfig.base.json'), 'utf8')).compilerOptions;
  const typeRoots = ['node_modules/@types'];
  return ts.convertCompilerOptionsFromJson({ ...base, types: ['node'], typeRoots, composite: false }, root)
    .options;
}

function descriptionOf({ name }) {
  if (name in descriptions) return { first: [], ...descriptions[name] };
  throw new Error(`The entry point ${name} has no description. Add one to scripts/api/generate.mjs.`);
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

/** TypeDoc often replaces an exported type such as `DependsOn` by its definition. If that is long, the declared type is shown instead. */
function keepExportedNames(property, symbol, exported) {
  const declared = symbol?.valueDeclaration?.type?.getText().replace(/\s+/g, ' ') ?? '';
  const isExported = (name) => exported.includes(name);
  if (String(property.type).length <= MAX_TYPE_LENGTH || !declared.split(/\W+/).some(isExported)) return;
  const shown = property.flags.isOptional ? declared.replace(/ \| undefined$/, '') : declared;
  property.type = new UnknownType(shown);
}
