/**
 * The NestJS module. It describes its providers as plain objects and imports nothing from NestJS, so the same code works
 * with NestJS 11, which is CommonJS, and with NestJS 12, which consists of ES modules.
 */
import { Cache, type CacheOptions, ClientOptionsError, createCache } from '../../client/index.js';
import { checkFramework } from '../check-framework.js';
import { aBoolean, checkOptions, type OptionRule } from '../check-options.js';
import { milliseconds } from '../lifetimes.js';
import { APPLICATION, createApplication, type ProviderRecord } from './application.js';
import { CACHE_MANAGER, type CacheManagerOptions, createCacheManager } from './cache-manager.js';

/**
 * The options of `NuthatchModule.forRoot()`: all options of `createCache`, `refreshThreshold` and `isGlobal`. If you
 * set `errorTtl`, it also applies to the `wrap` method of `CACHE_MANAGER`, which otherwise does not remember errors.
 */
export interface NuthatchModuleOptions extends CacheOptions {
  /**
   * The default `refreshThreshold` for the `wrap` method of `CACHE_MANAGER`. If a hit has fewer than this many
   * milliseconds of its lifetime left, `wrap` returns it and reloads the value in the background. Default: none.
   */
  readonly refreshThreshold?: number | undefined;
  /** If true, every module can use the cache without importing this module. Default: `true`. */
  readonly isGlobal?: boolean;
}

type FactoryResult = string | Omit<NuthatchModuleOptions, 'isGlobal'>;

/** The options of `NuthatchModule.forRootAsync()`. */
export interface NuthatchModuleAsyncOptions {
  /** Returns a URL, or the options of `forRoot` without `isGlobal`. It receives the providers that `inject` lists. */
  // biome-ignore lint/suspicious/noExplicitAny: As in NestJS, the parameters need no annotations.
  readonly useFactory: (...providers: any[]) => FactoryResult | Promise<FactoryResult>;
  /** The tokens of the providers that `useFactory` needs. Default: none. */
  readonly inject?: readonly unknown[];
  /** The modules that export those providers. Default: none. */
  readonly imports?: readonly unknown[];
  /** If true, every module can use the cache without importing this module. Default: `true`. */
  readonly isGlobal?: boolean;
}

const OLDEST_NESTJS = 11;
const anArray: OptionRule = ['an array', Array.isArray];
const asyncRules: Record<keyof NuthatchModuleAsyncOptions, OptionRule> = {
  useFactory: ['a function', (value) => typeof value === 'function'],
  inject: anArray,
  imports: anArray,
  isGlobal: aBoolean,
};

/**
 * A NestJS module that provides a `Cache` and a `CACHE_MANAGER`, and enables `@Cached`. Each application gets its own
 * cache, which is closed when the application shuts down.
 *
 * @example
 * ```ts
 * @Module({ imports: [NuthatchModule.forRoot({ url: 'redis://localhost:6379', prefix: 'shop:' })] })
 * export class AppModule {}
 * ```
 */
// biome-ignore lint/complexity/noStaticOnlyClass: NestJS identifies a module by its class.
export class NuthatchModule {
  /**
   * Configures the module with fixed options.
   *
   * @param options The URL of a server, or the options of `createCache` together with those of the module.
   * @returns A dynamic module for the `imports` of your root module.
   * @throws {ClientError} `OPTIONS` if NestJS is too old. Invalid cache options are reported when the application starts.
   */
  static forRoot(options: string | NuthatchModuleOptions): { module: typeof NuthatchModule } {
    if (typeof options !== 'object' || options === null)
      return NuthatchModule.forRootAsync({ useFactory: () => options });
    const { isGlobal = true, ...cacheOptions } = options;
    return NuthatchModule.forRootAsync({ isGlobal, useFactory: () => cacheOptions });
  }

  /**
   * Configures the module with options that depend on other providers.
   *
   * @param options The factory of the cache's options, and what it needs.
   * @returns A dynamic module for the `imports` of your root module.
   * @throws {ClientError} `OPTIONS` if an option is invalid or NestJS is too old.
   * @example
   * NuthatchModule.forRootAsync({
   *   imports: [ConfigModule],
   *   inject: [ConfigService],
   *   useFactory: (config: ConfigService) => ({ url: config.getOrThrow('CACHE_URL') }),
   * });
   */
  static forRootAsync(options: NuthatchModuleAsyncOptions): { module: typeof NuthatchModule } {
    checkFramework('nuthatch/nestjs', '@nestjs/common', OLDEST_NESTJS);
    checkOptions('NuthatchModule.forRootAsync', options, asyncRules);
    const { useFactory, inject = [], imports = [], isGlobal = true } = options;
    if (useFactory === undefined)
      throw new ClientOptionsError([
        'useFactory is missing. Pass a function that returns the options of the cache.',
      ]);
    // The cache manager does not inject the options, so that a test that overrides `Cache` never runs `useFactory`.
    const managerOptions = new WeakMap<Cache, CacheManagerOptions>();
    const openCache = async (...providers: unknown[]): Promise<Cache> => {
      const where = await useFactory(...providers);
      if (typeof where !== 'object' || where === null) return createCache(where);
      const { refreshThreshold, ...cacheOptions } = where;
      // A copy would lose the getters of a configuration class.
      const cache = createCache(withMigratedTtl('refreshThreshold' in where ? cacheOptions : where));
      managerOptions.set(cache, { errorTtl: where.errorTtl, refreshThreshold });
      return cache;
    };
    const dynamicModule = {
      module: NuthatchModule,
      global: isGlobal,
      imports,
      providers: [
        { provide: Cache, inject, useFactory: openCache },
        {
          provide: CACHE_MANAGER,
          inject: [Cache],
          useFactory: (cache: Cache) => createCacheManager(cache, managerOptions.get(cache)),
        },
        { provide: APPLICATION, useFactory: createApplication },
        { provide: 'NUTHATCH_SHUTDOWN', inject: [Cache], useFactory: createShutdownHook },
      ],
      exports: [Cache, CACHE_MANAGER, APPLICATION],
    };
    return dynamicModule;
  }
}

/** Accepts a `ttl` that was written for `CacheModule`, such as the string of digits that `ConfigService` returns. */
function withMigratedTtl(options: CacheOptions): CacheOptions {
  const ttl = milliseconds(options.ttl as number | undefined);
  if (ttl === 0)
    throw new ClientOptionsError([
      "A ttl of 0 is ambiguous, because it means no expiry in CacheModule, but stores nothing here. Set ttl to Infinity for no expiry, or to '0s' to store nothing.",
    ]);
  return ttl === undefined || ttl === options.ttl ? options : { ...options, ttl };
}

/**
 * Creates the provider that closes the cache, after the shutdown hooks of all other modules have finished.
 *
 * NestJS shuts modules down in the order of their distance from the root module. All global modules have the distance
 * Number.MAX_VALUE, so the order of the imports would decide among them. NestJS has no public way to come last, so this
 * function gives its own module a greater distance.
 */
function createShutdownHook(
  this: ProviderRecord | undefined,
  cache: Cache,
): { onApplicationShutdown(): Promise<void> } {
  if (typeof this?.host?.distance === 'number') this.host.distance = Number.POSITIVE_INFINITY;
  return { onApplicationShutdown: () => cache.close() };
}
