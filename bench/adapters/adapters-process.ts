/** The process in which the adapters and the plain calls take turns. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { Cache, type CacheOptions } from '#layers/client';
import { createKeyvStore } from '#src/adapters/keyv/index.js';
import { CACHE_MANAGER, Cached, type CacheManager, NuthatchModule } from '#src/adapters/nestjs/index.js';
import { frameworks } from '#test/harness/framework-project.js';
import { answerAsChild } from '../processes.js';

export const setups = ['Nuthatch node', 'memory', 'near cache'] as const;

export interface Question {
  readonly setup: (typeof setups)[number];
  readonly port: number;
  readonly rounds: number;
  /** The length of one turn. */
  readonly ms: number;
}

/** For each comparison, the CPU time per call in every round, in µs. */
export type Answer = Record<string, { plain: number[]; adapter: number[] }>;

type Call = (id: number) => Promise<unknown>;

const KEYS = Array.from({ length: 1_000 }, (_, id) => `user:${id}`);
const BATCHES = Array.from({ length: 20 }, (_, batch) =>
  Array.from({ length: 50 }, (_, i) => batch * 50 + i),
);
const WARM_UP_ROUNDS = 5;
const TTL_MS = 3_000_000;
const value = Array.from({ length: 16 }, (_, id) => ({
  id,
  name: `User ${id}`,
  email: `user${id}@example.org`,
}));
/** The string that Keyv passes to its store. */
const envelope = JSON.stringify({ value, expires: Date.now() + TTL_MS });
const load = async () => value;

class Users {
  find(_id: number): Promise<unknown> {
    return load();
  }
}

answerAsChild(import.meta.url, async ({ setup, port, rounds, ms }: Question): Promise<Answer> => {
  const url = `redis://127.0.0.1:${port}`;
  const storages: Record<Question['setup'], CacheOptions> = {
    'Nuthatch node': { url, near: false },
    memory: { memory: { maxBytes: '128mb' } },
    'near cache': { url, near: { maxBytes: '128mb', ttl: '1m' } },
  };
  const app = await startApplication({ ...storages[setup], ttl: TTL_MS, deadline: '10s' });
  const answer: Answer = {};
  for (const [name, [plain, adapter]] of Object.entries(comparisons(app))) {
    const calls = { plain, adapter };
    answer[name] = { plain: [], adapter: [] };
    for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
      for (const side of round % 2 ? (['plain', 'adapter'] as const) : (['adapter', 'plain'] as const)) {
        const us = await cpuPerCallUs(calls[side], ms);
        if (round >= 0) answer[name][side].push(us);
      }
    }
  }
  await app.close();
  return answer;
});

interface Application {
  get<T>(token: unknown): T;
  close(): Promise<void>;
}

function startApplication(options: CacheOptions): Promise<Application> {
  const { NestFactory } = createRequire(join(frameworks, 'package.json'))('@nestjs/core');
  const find = Object.getOwnPropertyDescriptor(Users.prototype, 'find') as PropertyDescriptor;
  Cached({ ttl: TTL_MS })(Users.prototype, 'find', find);
  Object.defineProperty(Users.prototype, 'find', find);
  const root = { module: class Root {}, imports: [NuthatchModule.forRoot(options)], providers: [Users] };
  return NestFactory.createApplicationContext(root, { logger: false });
}

/** Returns pairs of a plain call and an adapter call. Each `set` comes first, so that the reads after it are hits. */
function comparisons(app: Application): Record<string, readonly [plain: Call, adapter: Call]> {
  const cache = app.get<Cache>(Cache);
  const manager = app.get<CacheManager>(CACHE_MANAGER);
  const users = app.get<Users>(Users);
  const part = cache.part('plain:');
  const store = createKeyvStore(cache);
  const readThrough = createKeyvStore(cache, { readThrough: true });
  const options = { ttl: TTL_MS };
  return {
    'Keyv set': [
      (id) => part.set(KEYS[id], envelope, options),
      (id) => store.set(KEYS[id], envelope, TTL_MS),
    ],
    'Keyv get': [(id) => part.get(KEYS[id]), (id) => store.get(KEYS[id])],
    'Keyv get with readThrough': [(id) => part.getOrTicket(KEYS[id]), (id) => readThrough.get(KEYS[id])],
    'CACHE_MANAGER set': [
      (id) => part.set(KEYS[id], value, options),
      (id) => manager.set(KEYS[id], value, TTL_MS),
    ],
    'CACHE_MANAGER get': [(id) => part.get(KEYS[id]), (id) => manager.get(KEYS[id])],
    'CACHE_MANAGER wrap': [
      (id) => part.getOrLoad(KEYS[id], () => load(), options),
      (id) => manager.wrap(KEYS[id], () => load(), TTL_MS),
    ],
    '@Cached': [(id) => cache.getOrLoad(`Plain.find(${id})`, () => load(), options), (id) => users.find(id)],
  };
}

async function cpuPerCallUs(call: Call, ms: number): Promise<number> {
  const before = process.cpuUsage();
  let count = 0;
  for (const endMs = performance.now() + ms; performance.now() < endMs; count += KEYS.length) {
    for (const batch of BATCHES) await Promise.all(batch.map((id) => call(id)));
    // The near cache needs a turn of the event loop to renew its read lease.
    await new Promise(setImmediate);
  }
  const { user, system } = process.cpuUsage(before);
  return (user + system) / count;
}
