/** Builds and starts one of the applications in test/nextjs/apps with any version of Next.js. */

import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { npmEnvironment } from '../harness/npm-environment.js';
import { start, type TestServer } from '../harness/servers.js';

type Environment = Readonly<Record<string, string>>;

const run = promisify(execFile);
const checkout = fileURLToPath(new URL('../../../', import.meta.url));
const PROGRAM = 'node_modules/next/dist/bin/next';
/** What the applications need of the package. Next.js loads the handler as CommonJS, but bundles the ES modules into pages. */
const PACKAGE_PATHS = ['package.json', 'dist/commonjs', 'dist/entries'];
/** A PNG of one pixel. */
const PIXEL =
  'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mP8z8BQDwAEhQGAhKmMIQAAAABJRU5ErkJggg==';

/** The directory with the applications, and with the newest version of Next.js. */
export const nextPackages: string = join(checkout, 'test', 'nextjs', 'apps');
export const missingNext: string | false =
  !existsSync(join(nextPackages, PROGRAM)) && 'Next.js is missing: npm run tool -- install';

export async function installNext(directory: string, version: string): Promise<void> {
  writeFileSync(join(directory, 'package.json'), '{ "private": true }');
  const packages = [`next@${version}`, 'react@19', 'react-dom@19'];
  await run(
    'npm',
    ['install', '--prefix', directory, '--ignore-scripts', '--no-audit', '--no-fund', ...packages],
    { env: npmEnvironment() },
  );
}

export class NextSite {
  readonly #directory: string;
  readonly #program: string;
  readonly #env: Environment;

  /**
   * @param packages The directory in which Next.js is installed. The application is copied into it, because Next.js
   * resolves packages only within its root directory.
   */
  constructor(name: string, packages: string, env: Environment) {
    const directory = mkdtempSync(join(packages, 'run-'));
    this.#directory = directory;
    this.#program = join(packages, PROGRAM);
    this.#env = { NEXT_TELEMETRY_DISABLED: '1', ...env };
    cpSync(join(nextPackages, name), directory, { recursive: true });
    for (const path of PACKAGE_PATHS)
      cpSync(join(checkout, path), join(directory, 'node_modules/nuthatch', path), { recursive: true });
    mkdirSync(join(directory, 'public'));
    writeFileSync(join(directory, 'public/pixel.png'), Buffer.from(PIXEL, 'base64'));
  }

  /** Returns the output of `next build`. */
  async build(cacheUrl: string): Promise<string> {
    const env = { ...process.env, ...this.#env, CACHE_URL: cacheUrl };
    const { stdout, stderr } = await run(process.execPath, [this.#program, 'build'], {
      env,
      cwd: this.#directory,
    });
    return stdout + stderr;
  }

  /** Starts the standalone server if the build has one, and otherwise `next start`. */
  start(cacheUrl: string, deadline: string, more: Environment = {}): Promise<TestServer> {
    const directory = this.#directory;
    const standalone = join(directory, '.next/standalone', basename(directory), 'server.js');
    const program = existsSync(standalone)
      ? [standalone]
      : [this.#program, 'start', directory, '--hostname', '127.0.0.1'];
    const env = {
      ...this.#env,
      CACHE_URL: cacheUrl,
      CACHE_DEADLINE: deadline,
      HOSTNAME: '127.0.0.1',
      ...more,
    };
    const settings = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    return start('next', (port) => ['env', ...settings, `PORT=${port}`, process.execPath, ...program]);
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
