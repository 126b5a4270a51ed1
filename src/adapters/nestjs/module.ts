/**
 * The NestJS module. It describes its providers as plain objects and imports nothing from NestJS, so the same code works
 * with NestJS 11, which is CommonJS, and with NestJS 12, which consists of ES modules.
 */
import { Cache, type CacheOptions, ClientOptionsError, createCache } from '../../client/index.js';
import { checkFramework } from '../check-framework.js';
import { aBoolean, checkOptions, type OptionRule } from '../check-options.js';
import { CACHE_MANAGER, CacheManager } from './cache-manager.js';

/** The options of `NuthatchModule.forRoot()`: all options of `createCache`, and `isGlobal`. */
export interface NuthatchModuleOptions extends CacheOptions {
  /** If true, every module can use the cache without importing this module. Default: `true`. */
  readonly isGlobal?: boolean;
}

/** The options of `NuthatchModule.forRootAsync()`. */
export interface NuthatchModuleAsyncOptions {
  /** Returns the URL or the options for `createCache`. It receives the providers that `inject` lists. */
  // biome-ignore lint/suspicious/noExplicitAny: As in NestJS, the parameters need no annotations.
  readonly useFactory: (...providers: any[]) => string | CacheOptions | Promise<string | CacheOptions>;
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
   * @param options The URL of a server, or the options of `createCache` together with `isGlobal`.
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
    const dynamicModule = {
      module: NuthatchModule,
      global: isGlobal,
      imports,
      providers: [
        {
          provide: Cache,
          inject,
          useFactory: async (...providers: unknown[]) => createCache(await useFactory(...providers)),
        },
        { provide: CACHE_MANAGER, inject: [Cache], useFactory: (cache: Cache) => new CacheManager(cache) },
        // This is the last hook that NestJS calls, so requests and other hooks can use the cache until they finish.
        {
          provide: 'NUTHATCH_SHUTDOWN',
          inject: [Cache],
          useFactory: (cache: Cache) => ({ onApplicationShutdown: () => cache.close() }),
        },
      ],
      exports: [Cache, CACHE_MANAGER],
    };
    return dynamicModule;
  }
}
