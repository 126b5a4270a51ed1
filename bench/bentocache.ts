/** Imports bentocache from bench/rivals, and declares the parts of it that the benchmarks use. */
import { importRival } from './rival-packages.js';

interface Store {
  useL1Layer(driver: unknown): Store;
  useL2Layer(driver: unknown): Store;
  useBus(driver: unknown): Store;
}

export interface Bentocache {
  readonly BentoCache: new (options: {
    default: string;
    stores: Record<string, Store>;
  }) => {
    getOrSet<T>(options: { key: string; ttl: string; factory: () => T | Promise<T> }): Promise<T>;
    delete(options: { key: string }): Promise<boolean>;
    disconnectAll(): Promise<void>;
  };
  bentostore(): Store;
  memoryDriver(options: { maxItems: number; serialize: boolean }): unknown;
  redisDriver(options: { connection: unknown }): unknown;
  redisBusDriver(options: { connection: unknown }): unknown;
}

export async function importBentocache(): Promise<Bentocache> {
  const specifiers = ['bentocache', 'bentocache/drivers/memory', 'bentocache/drivers/redis'];
  return Object.assign({}, ...(await Promise.all(specifiers.map((specifier) => importRival(specifier)))));
}
