/** Reads facts about the running build from its output directory, because Next.js does not pass them to a handler. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface BuildInfo {
  readonly id: string;
  /** The secret with which `res.revalidate()` marks its request. */
  readonly revalidationSecret: string | undefined;
}

const builds = new Map<string, BuildInfo>();

export function buildInfoOf(serverDistDir = ''): BuildInfo {
  let info = builds.get(serverDistDir);
  if (info === undefined) {
    const read = (file: string): string => readFileSync(join(serverDistDir, '..', file), 'utf8');
    info = {
      id: ifPossible(() => read('BUILD_ID').trim()) ?? '',
      revalidationSecret: ifPossible(() => JSON.parse(read('prerender-manifest.json')).preview.previewModeId),
    };
    builds.set(serverDistDir, info);
  }
  return info;
}

/** The files do not exist during a build or in the development server. Neither of them shares pages. */
function ifPossible(read: () => string): string | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
