/** The server in a process of its own, or the cluster. */
import { Seeded } from '../harness/seeded.js';
import { startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { TorturedCluster } from './tortured-cluster.js';
import { TorturedRedisCluster } from './tortured-redis-cluster.js';

export const ENGINES = [
  'nuthatch',
  'cluster',
  'redis',
  'valkey',
  'redis-cluster',
  'valkey-cluster',
  'memory',
] as const;
export type EngineName = (typeof ENGINES)[number];

/** 'all' stands for `near: { maxBytes }`. With 'default', the working set is in use from the first read on. */
export type NearMode = 'off' | 'default' | 'all';

/** Redis and Valkey do not wait for near caches, so only confirmed hits are exact there. */
export const hasExactNearCaches = (engine: EngineName, near: NearMode): boolean =>
  near !== 'all' || !/redis|valkey/.test(engine);

/** Little room, so that the server always evicts values and forgets readers. */
const SMALL = {
  nuthatch: ['--max-memory', '2mb', '--tracking-table-max-bytes', '1mb'],
  redis: ['--maxmemory', '5mb', '--tracking-table-max-keys', '200'],
} as const;

export interface TorturedServer {
  readonly urls: readonly string[];
  /** The largest age of a read from a node without its lease. */
  readonly maxStaleMs: number;
  /** Whether caches lose the contact to nodes at times. */
  readonly losesNodes: boolean;
  /** Called when a node has died, whose last acknowledged changes of these keys may not have been replicated. */
  lost?: ((keys: ReadonlySet<number>, ns: number) => void) | undefined;
  /** Why it ended by itself; undefined while it runs. */
  readonly ended: string | undefined;
  /** The faults of its nodes; '': none. */
  readonly story: string;
  /** The words before the command of a worker that run it in its own network. */
  prefixOf(worker: number): readonly string[];
  /** Ends all faults. Resolves when the current one is over. */
  rest(): Promise<void>;
  stop(): Promise<void>;
}

export interface ServerOrder {
  readonly engine: EngineName;
  readonly seed: number;
  readonly workers: number;
  readonly keys: number;
  readonly isSmall: boolean;
  readonly killsPrimaries: boolean;
  readonly print: (line: string) => void;
}

/** Undefined for memory. */
export async function startServer(order: ServerOrder): Promise<TorturedServer | undefined> {
  const { engine, seed, keys, isSmall, killsPrimaries } = order;
  const program = `${engine.replace('-cluster', '')}-server`;
  if (engine === 'memory') return undefined;
  if (engine === 'cluster') return TorturedCluster.start(new Seeded(seed), order);
  if (engine === 'nuthatch') return new OneServer(await startNuthatch(isSmall ? SMALL.nuthatch : []));
  if (engine.endsWith('-cluster'))
    return TorturedRedisCluster.start(new Seeded(seed), { program, keys, killsPrimaries });
  const server = await startRedis(isSmall ? SMALL.redis : [], program);
  if (server === undefined) throw new Error(`${program} is missing: apt-get install ${program}`);
  return new OneServer(server);
}

class OneServer implements TorturedServer {
  readonly urls: readonly string[];
  readonly maxStaleMs = 0;
  readonly losesNodes = false;
  readonly story = '';
  readonly #server: TestServer;

  constructor(server: TestServer) {
    this.#server = server;
    this.urls = [`redis://127.0.0.1:${server.port}`];
  }

  get ended(): string | undefined {
    return this.#server.ended;
  }

  prefixOf(): readonly string[] {
    return [];
  }

  async rest(): Promise<void> {}

  async stop(): Promise<void> {
    await this.#server.stop();
  }
}
