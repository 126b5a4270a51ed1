/**
 * Finds, starts and ends the compared servers.
 *
 * All run as caches: limited memory, LRU eviction, no disk, loopback only. memcached gets one thread, because it has
 * one core.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from '../../test/harness/ports.js';
import { REDIS_DEFAULT_NODE_TIMEOUT_MS, RedisCluster } from '../../test/harness/redis-cluster.js';
import { start } from '../../test/harness/servers.js';
import type { Dialect } from '../load/reply-scanner.js';
import { removeDirectory, spawnPinned, temporaryDirectory } from '../processes.js';

export interface Contender {
  /** With its version, such as `redis 8.8.0`. */
  readonly name: string;
  readonly dialect: Dialect;
  readonly version: string;
  /** Whether this is Nuthatch. */
  readonly ours: boolean;
  readonly command: string;
  /** The path of bin/nuthatch.mjs, if this is Nuthatch. */
  readonly program?: string;
  readonly arguments: (port: number, maxMemoryBytes: number, directory: string) => string[];
}

export interface StartOptions {
  /** Undefined: any. */
  readonly core: number | undefined;
  /** Default: a free one. */
  readonly port?: number;
  readonly maxMemoryBytes: number;
  /** Arguments of the `node` command, for Nuthatch. */
  readonly nodeArguments?: readonly string[];
  /** Further arguments of the server. They override the usual ones. */
  readonly serverArguments?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

export interface RunningServer {
  readonly contender: Contender;
  readonly pid: number;
  readonly port: number;
  stop(): Promise<void>;
}

const MB = 1024 * 1024;
const INSTALL_MS = 180_000;

export const builtProgram = fileURLToPath(new URL('../../../bin/nuthatch.mjs', import.meta.url));
const condaFolder = fileURLToPath(new URL('../../../node_modules/.cache/nuthatch', import.meta.url));

export const contenderNames = [
  'nuthatch',
  'redis',
  'valkey',
  'newest-redis',
  'newest-valkey',
  'memcached',
] as const;
export type ContenderName = (typeof contenderNames)[number];

/** Finds an installed server, or returns how to install it. */
export function findContender(
  name: ContenderName,
  nodeArguments: readonly string[] = [],
): Contender | string {
  switch (name) {
    case 'nuthatch':
      return findNuthatch('nuthatch', builtProgram, nodeArguments);
    case 'redis':
      return findRedis('redis-server', 'apt-get install redis-server');
    case 'valkey':
      return findRedis('valkey-server', 'apt-get install valkey-server (Debian 13, Ubuntu 24.04)');
    case 'newest-redis':
      return findNewest('redis-server');
    case 'newest-valkey':
      return findNewest('valkey-server');
    case 'memcached':
      return findMemcached();
  }
}

/** Returns the Nuthatch of this checkout, and throws if it is missing. */
export function thisBuild(nodeArguments: readonly string[] = []): Contender {
  const found = findContender('nuthatch', nodeArguments);
  if (typeof found === 'string') throw new Error(found);
  return found;
}

/** Each is the path of a server, 'none', or undefined for the newest one. */
export interface RivalPaths {
  readonly redis?: string | undefined;
  readonly valkey?: string | undefined;
}

/** Returns a Redis and a Valkey. One that is missing is left out, with a message that says how to install it. */
export function findRivals(paths: RivalPaths = {}): Contender[] {
  return (['redis', 'valkey'] as const).flatMap((kind) => {
    const path = paths[kind];
    if (path === 'none') return [];
    const found = path === undefined ? findContender(`newest-${kind}`) : findProgram(path, path, []);
    if (typeof found !== 'string') return [found];
    console.log(found);
    return [];
  });
}

/** Returns the name as a sentence would have it, such as `Redis 8.8.0`. */
export function titleOf({ name }: Contender): string {
  return name[0].toUpperCase() + name.slice(1);
}

/** A further redis-server or valkey-server, or bin/nuthatch.mjs of another build of Nuthatch, which gets this name. */
export function findProgram(
  path: string,
  buildName: string,
  nodeArguments: readonly string[],
): Contender | string {
  return /\.m?js$/.test(path)
    ? findNuthatch(buildName, path, nodeArguments)
    : findRedis(path, 'micromamba create -p FOLDER -c conda-forge redis-server');
}

function findNuthatch(name: string, program: string, nodeArguments: readonly string[]): Contender | string {
  if (!existsSync(program)) return `${name}: ${program} is missing; build it with: npm run build`;
  const version = versionIn(versionText(process.execPath, program));
  return {
    name: `${name} ${version}`,
    dialect: 'resp',
    version,
    ours: true,
    program,
    command: process.execPath,
    arguments: (port, maxMemoryBytes) => [
      ...nodeArguments,
      program,
      'start',
      '--port',
      String(port),
      '--max-memory',
      `${Math.floor(maxMemoryBytes / MB)}mb`,
      '--log-level',
      'warn',
    ],
  };
}

function findRedis(command: string, remedy: string): Contender | string {
  const text = versionText(command);
  if (text === undefined) return `${command} is not installed, and is skipped. To install it, run: ${remedy}`;
  const version = versionIn(text);
  return {
    // Some packages of Valkey install it as redis-server, too.
    name: `${text.startsWith('Valkey') ? 'valkey' : 'redis'} ${version}`,
    dialect: 'resp',
    version,
    ours: false,
    command,
    arguments: (port, maxMemoryBytes, directory) => [
      ...['--port', String(port), '--dir', directory],
      ...cacheArguments(maxMemoryBytes),
    ],
  };
}

/** The build of conda-forge, which micromamba installs on first use. */
function findNewest(program: string): Contender | string {
  const folder = join(condaFolder, program);
  const command = join(folder, 'bin', program);
  if (!existsSync(command) && versionText('micromamba') !== undefined) {
    console.log(`Installing ${program} from conda-forge in ${folder}`);
    const channel = ['--override-channels', '--channel', 'conda-forge'];
    const create = ['create', '--yes', '--quiet', '--prefix', folder, ...channel, program];
    spawnSync('micromamba', create, { stdio: ['ignore', 'ignore', 'inherit'], timeout: INSTALL_MS });
  }
  if (existsSync(command)) return findRedis(command, `remove ${folder}`);
  return `The newest ${program} is skipped. To include it, install micromamba, which downloads it from conda-forge.`;
}

function findMemcached(): Contender | string {
  const text = versionText('memcached');
  if (text === undefined) {
    return 'memcached is not installed, and is skipped. To install it, run: apt-get install memcached';
  }
  const version = versionIn(text);
  const asRoot = process.getuid?.() === 0;
  return {
    name: `memcached ${version}`,
    dialect: 'memcached',
    version,
    ours: false,
    command: 'memcached',
    arguments: (port, maxMemoryBytes) => [
      ...['-p', String(port), '-U', '0', '-l', '127.0.0.1', '-c', '1024', '-t', '1', '-I', '2m'],
      ...['-m', String(Math.floor(maxMemoryBytes / MB))],
      ...(asRoot ? ['-u', 'root'] : []),
    ],
  };
}

/** Starts a contender on a free port and waits for its first reply. */
export async function startServer(contender: Contender, options: StartOptions): Promise<RunningServer> {
  const port = options.port ?? (await freePort());
  const directory = temporaryDirectory();
  const given = [
    ...contender.arguments(port, options.maxMemoryBytes, directory),
    ...(options.serverArguments ?? []),
  ];
  const before = contender.ours ? (options.nodeArguments ?? []) : [];
  const env = { ...process.env, ...options.environment };
  const server = await start(contender.name, () => [contender.command, ...before, ...given], {
    port,
    probe: contender.dialect === 'resp' ? 'PING\r\n' : 'version\r\n',
    spawn: (program, args, more) =>
      spawnPinned(options.core, program, args, { ...more, env, cwd: directory }),
  });
  return {
    contender,
    pid: server.pid,
    port,
    stop: async () => {
      await server.stop();
      removeDirectory(directory);
    },
  };
}

/** Starts a cluster of a Redis or Valkey contender. By default it has three primaries and no replicas. */
export function startRedisCluster(
  redis: Contender,
  { core, maxMemoryBytes }: Pick<StartOptions, 'core' | 'maxMemoryBytes'>,
  { shards, replicas } = { shards: 3, replicas: 0 },
): Promise<RedisCluster> {
  return RedisCluster.start(redis.command, {
    primaries: shards,
    replicasPerPrimary: replicas,
    nodeTimeoutMs: REDIS_DEFAULT_NODE_TIMEOUT_MS,
    args: cacheArguments(maxMemoryBytes),
    spawn: (program, args, more) => spawnPinned(core, program, args, more),
  });
}

/** Returns the arguments that make Redis or Valkey a cache on the loopback interface. */
function cacheArguments(maxMemoryBytes: number): string[] {
  return [
    ...['--bind', '127.0.0.1', '--save', '', '--appendonly', 'no', '--loglevel', 'warning'],
    ...['--maxmemory', String(maxMemoryBytes), '--maxmemory-policy', 'allkeys-lru'],
  ];
}

/** What the program prints for `--version`; undefined if it cannot be started. */
function versionText(command: string, ...before: string[]): string | undefined {
  const { error, stdout } = spawnSync(command, [...before, '--version'], { encoding: 'utf8' });
  return error === undefined ? stdout : undefined;
}

function versionIn(text = ''): string {
  return /\d+\.\d+(\.\d+)?[\w.-]*/.exec(text)?.[0] ?? 'unknown';
}
