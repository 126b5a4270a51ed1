/**
 * Checks at startup that the framework of an adapter is installed, and that it is recent enough.
 *
 * No adapter imports its framework, so the check reads the framework's package.json. It searches the `node_modules`
 * directories itself, because bundlers rewrite `require`, `createRequire` and `import.meta`. A wrong error would keep a
 * working application from starting, so the check passes whenever it cannot tell, as in a bundle or with Yarn PnP.
 */
import { readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { ClientError } from '../client/index.js';

/**
 * @param adapter The name of the subpath export, such as 'nuthatch/next'.
 * @param framework The name of the framework's npm package.
 * @param places The paths from which to search upwards. One supported copy is enough.
 * @throws {ClientError} `OPTIONS` if the framework is missing or too old.
 */
export function checkFramework(
  adapter: string,
  framework: string,
  oldestMajor: number,
  places: readonly string[] = [process.argv[1] ?? '.', '.'],
): void {
  const versions = places.flatMap((place) => installedVersion(framework, place) ?? []);
  if (versions.some((version) => Number.parseInt(version, 10) >= oldestMajor)) return;
  const isBundled = () => places.some((place) => installedVersion('nuthatch', place) === undefined);
  if (versions.length === 0 && isBundled()) return;
  const found = versions.length === 0 ? 'it is not installed' : `version ${versions[0]} is installed`;
  throw new ClientError(
    'OPTIONS',
    `${adapter} requires ${framework} ${oldestMajor} or newer, but ${found}. Run npm install ${framework}@latest.`,
  );
}

/** Returns the version of the package that a module at `place` would import. */
function installedVersion(name: string, place: string): string | undefined {
  for (let directory = resolve(place); ; directory = dirname(directory)) {
    try {
      return JSON.parse(readFileSync(join(directory, 'node_modules', name, 'package.json'), 'utf8')).version;
    } catch {
      if (directory === dirname(directory)) return undefined;
    }
  }
}
