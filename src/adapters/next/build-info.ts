/**
 * Reads facts about the running build from its output directory, because Next.js does not pass them to a handler.
 *
 * Nothing that Next.js writes identifies a build: `generateBuildId` can return the same ID twice, and copying a build changes
 * the times of its files. During `next build`, each process that uses the handler therefore adds a line to a file of our own.
 * The line consists of the time at which the process started, and a random string.
 */
import { createHash, randomUUID } from 'node:crypto';
import { appendFileSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

export interface BuildInfo {
  /** It is the same for all copies of a build, and differs between builds. */
  readonly id: string;
  /** A time of day before which no page was prerendered. It is 0 if the build has not recorded it. */
  readonly startMs: number;
  /** The secret with which `res.revalidate()` authenticates its request. */
  readonly revalidationSecret: string | undefined;
  /** The paths of all prerendered pages and fallback shells. */
  readonly paths: ReadonlySet<string>;
  /** The paths for which `getStaticProps` returned `notFound` during the build. */
  readonly notFoundPaths: ReadonlySet<string>;
  /** The prerendered paths of routes that accept no other parameters, as with `dynamicParams = false`. */
  readonly fixedPaths: ReadonlySet<string>;
  /**
   * The fallback shells of routes that also have prerendered paths, as in `/product/[id]`. Next.js copies the `'use cache'`
   * results of those paths into the shell, but does not add their tags to it.
   */
  readonly seededShells: ReadonlySet<string>;
  /**
   * True if Next.js would answer a miss of this path with a fallback shell that only the build can render. That is the case for
   * an empty shell with `partialPrefetching`, as in a page that awaits its `params` outside of `<Suspense>`.
   */
  readonly hasEmptyShell: (path: string) => boolean;
  /** The `expire` time of each prerendered path that has one. */
  readonly expireSeconds: ReadonlyMap<string, number>;
}

interface PrerenderManifest {
  readonly routes?: Record<string, { srcRoute?: string | null; initialExpireSeconds?: number }>;
  readonly dynamicRoutes?: Record<string, DynamicRoute>;
  readonly notFoundRoutes?: string[];
  readonly preview?: { previewModeId?: string };
}

interface DynamicRoute {
  readonly routeRegex?: string;
  /** It is null if the route's shell is empty, or if the route has no shell. */
  readonly fallback?: unknown;
  readonly fallbackSourceRoute?: string;
  readonly fallbackRootParams?: readonly unknown[];
  readonly remainingPrerenderableParams?: readonly unknown[];
  readonly isExplicitlyBlocking?: boolean;
}

/** The output `standalone` copies these two directories as a whole. An application has at least one of them. */
const LABEL_FILES = ['app/nuthatch-build.txt', 'pages/nuthatch-build.txt'];
/** The form of the random IDs that Next.js generates by default. */
const RANDOM_ID = /^(?=.*[a-z])(?=.*[A-Z])[\w-]{21}$/;

/** Records the identity and the time of the build that is in progress. */
export function labelBuild(serverDistDir: string): void {
  const line = `${Math.floor(performance.timeOrigin)} ${randomUUID()}\n`;
  for (const file of LABEL_FILES) ifPossible(() => appendFileSync(join(serverDistDir, file), line));
}

export function readBuildInfo(serverDistDir: string): BuildInfo {
  const read = (file: string): string | undefined =>
    ifPossible(() => readFileSync(join(serverDistDir, file), 'utf8').trim());
  const manifest: PrerenderManifest =
    ifPossible(() => JSON.parse(read('../prerender-manifest.json') ?? '')) ?? {};
  const routes = Object.entries(manifest.routes ?? {});
  const dynamicRoutes = Object.entries(manifest.dynamicRoutes ?? {});
  const sourceRoutes = new Set(routes.map(([, { srcRoute }]) => srcRoute));
  const label = LABEL_FILES.map(read).find(Boolean);
  const times = label?.split('\n').map((line) => Number.parseInt(line, 10) || 0) ?? [0];
  const config = ifPossible(() => JSON.parse(read('../required-server-files.json') ?? '').config);
  return {
    id: idOf(serverDistDir, read('../BUILD_ID') ?? '', label),
    startMs: Math.min(...times),
    revalidationSecret: manifest.preview?.previewModeId,
    paths: new Set([...routes, ...dynamicRoutes].map(([path]) => path)),
    notFoundPaths: new Set(manifest.notFoundRoutes),
    fixedPaths: new Set(
      routes
        .filter(([, { srcRoute }]) => manifest.dynamicRoutes?.[srcRoute ?? '']?.fallback === false)
        .map(([path]) => path),
    ),
    seededShells: new Set(
      dynamicRoutes
        .filter(([path, { fallbackSourceRoute = path }]) => sourceRoutes.has(fallbackSourceRoute))
        .map(([path]) => path),
    ),
    hasEmptyShell: config?.partialPrefetching ? emptyShellMatcher(manifest) : () => false,
    expireSeconds: new Map(
      routes.flatMap(([path, { initialExpireSeconds: seconds }]) => (seconds ? [[path, seconds]] : [])),
    ),
  };
}

/** Like Next.js, this uses the first dynamic route that matches, unless the path has a route of its own. */
function emptyShellMatcher({
  routes = {},
  dynamicRoutes = {},
}: PrerenderManifest): (path: string) => boolean {
  const shells = Object.values(dynamicRoutes).map((route) => ({
    pattern: new RegExp(route.routeRegex ?? '^$'),
    isEmpty:
      route.fallback === null &&
      !route.isExplicitlyBlocking &&
      !route.fallbackRootParams?.length &&
      Boolean(route.remainingPrerenderableParams?.length),
  }));
  return (path) =>
    routes[path]?.srcRoute !== path && shells.find(({ pattern }) => pattern.test(path))?.isEmpty === true;
}

/** A build has no label if it ran without the handler. */
function idOf(serverDistDir: string, buildId: string, label: string | undefined): string {
  if (label !== undefined)
    return `${buildId}.${createHash('sha256').update(label).digest('hex').slice(0, 16)}`;
  if (buildId === '' || RANDOM_ID.test(buildId)) return buildId;
  return `${buildId}.${ifPossible(() => Math.floor(statSync(join(serverDistDir, '../BUILD_ID')).mtimeMs / 1_000))}`;
}

/** Some files do not exist during a build or in the development server. Neither of them shares pages. */
function ifPossible<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
