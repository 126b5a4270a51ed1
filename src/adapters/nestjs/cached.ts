/**
 * The `@Cached` decorator. Each decorated method declares a property that NestJS injects the cache into, exactly as
 * `@Inject(Cache)` would. An instance therefore uses the cache of its own application, and a missing module or an invalid
 * option stops the application when it starts.
 */

import {
  Cache,
  ClientError,
  ClientOptionsError,
  type LoadOptions,
  type Restored,
} from '../../client/index.js';
import { shown } from '../check-options.js';
import { APPLICATION, Application } from './application.js';
import { checkIsSingleton, defaultKey, isFirstInstance, markDefaultKey } from './default-key.js';

/**
 * The options of `@Cached`: those of `cache.getOrLoad`, and a `key`.
 *
 * @typeParam A The parameters of the method.
 */
export interface CachedOptions<A extends unknown[] = never[]> extends Omit<LoadOptions, 'tags'> {
  /**
   * The key, or a function that computes it from the arguments of the method. A key is a string or a safe integer, and
   * `7` is the same key as `'7'`. The function receives the instance as `this`. By default, the key looks like the call, such
   * as `UsersService.find(7)`. The option is required if the class has several instances, or is request-scoped or transient.
   */
  // biome-ignore lint/suspicious/noExplicitAny: A decorator's options cannot know the class.
  readonly key?: string | number | ((this: any, ...args: A) => string | number);
  /** The tags of the value, or a function that computes them from the arguments of the method. Default: none. */
  readonly tags?: readonly string[] | ((...args: A) => readonly string[]);
}

/** A decorator cannot change the type of its method, so it refuses a method whose type would not describe a cached result. */
type ResultCheck<T> = [Restored<T>] extends [T]
  ? unknown
  : {
      readonly 'The result has a part with toJSON. Return its converted form, or use cache.getOrLoad.': Restored<T>;
    };

type ResolvedOptions = CachedOptions<unknown[]> & Required<Pick<CachedOptions<unknown[]>, 'key'>>;
type Method = (...args: unknown[]) => Promise<unknown>;
/** Calls a method of an instance through the cache. */
type CachedCall = (instance: object, args: unknown[]) => Promise<unknown>;

/** The functions that the package reflect-metadata adds to `Reflect`. NestJS loads that package. */
const metadata = Reflect as unknown as {
  getMetadata(name: unknown, target: object): unknown;
  getOwnMetadataKeys(target: object): unknown[];
  defineMetadata(name: unknown, value: unknown, target: object): void;
};
/** The name of the metadata in which `@Inject()` lists the properties of a class. */
const INJECTED_PROPERTIES = 'self:properties_metadata';
/** The name of the metadata in which `@Optional()` lists the properties of a class. */
const OPTIONAL_PROPERTIES = 'optional:properties_metadata';

/**
 * Caches the results of an async method of a provider or a controller with `cache.getOrLoad`. The result must depend only
 * on the key, and therefore not on the current user or tenant unless that is part of the key.
 *
 * @param options The key, and options that override the defaults of the cache.
 * @returns The decorator.
 * @throws {ClientError} `OPTIONS` if an option is invalid, or if `key` is required, at the latest when NestJS creates the instance.
 * @example
 * ```ts
 * @Cached({ key: (id: number) => `user:${id}`, ttl: '10m' })
 * async findUser(id: number) {
 *   return this.db.findUser(id);
 * }
 * ```
 */
// biome-ignore lint/suspicious/noExplicitAny: The parameters of `key` and `tags` need no annotations.
export function Cached<A extends unknown[] = any[]>(
  options: CachedOptions<A> = {},
): <M extends (...args: never[]) => PromiseLike<unknown>>(
  prototype: object,
  name: string | symbol,
  descriptor: TypedPropertyDescriptor<M> & ResultCheck<Awaited<ReturnType<M>>>,
) => void {
  if (typeof options !== 'object' || options === null)
    throw new ClientOptionsError([
      `@Cached expects options such as { ttl: '5m' }, but received ${shown(options)}.`,
    ]);
  const { key } = options;
  if (key !== undefined && typeof key !== 'string' && typeof key !== 'function' && !Number.isSafeInteger(key))
    throw new ClientOptionsError([
      `key must be a string, a safe integer or a function, but is ${shown(key)}.`,
    ]);
  return (prototype, name, descriptor: PropertyDescriptor) => {
    const method: Method = descriptor?.value;
    if (typeof prototype !== 'object' || typeof method !== 'function' || !('defineMetadata' in Reflect))
      throw new ClientError(
        'ARGUMENT',
        '@Cached() must decorate a method that is not static, in a NestJS application with experimentalDecorators.',
      );
    const label = `${prototype.constructor.name}.${String(name)}`;
    const bound = Symbol(label);
    if (key === undefined) requireSingleton(prototype, label);
    // NestJS quotes this description if it cannot inject the cache.
    injectProperty<Cache>(
      prototype,
      Symbol(`the cache of @Cached() on ${label}, from NuthatchModule.forRoot()`),
      Cache,
      (instance, cache) => {
        if (key === undefined && !checkedInstances.has(instance))
          checkIsSingleton(instance, () => isFirstInstance(cache, instance));
        const resolved = { ...options, key: key ?? defaultKey(cache, instance, prototype, label) };
        const value = cachedCall(cache, method, resolved as ResolvedOptions);
        Object.defineProperty(instance, bound, { value, configurable: true });
      },
    );
    descriptor.value = function (this: Record<symbol, CachedCall> | undefined, ...args: unknown[]) {
      return this?.[bound]?.(this, args) ?? Promise.reject(notInjected(label));
    };
    Object.defineProperties(descriptor.value, {
      name: { value: method.name },
      length: { value: method.length },
    });
    // Decorators such as @Get() keep their metadata on the function.
    for (const entry of metadata.getOwnMetadataKeys(method))
      metadata.defineMetadata(entry, metadata.getMetadata(entry, method), descriptor.value);
  };
}

/** The instances that their application has confirmed as the only ones of their class. */
const checkedInstances = new WeakSet<object>();

/** The application is optional, because a test may provide the `Cache` without the module. */
function requireSingleton(prototype: object, label: string): void {
  const property = Symbol(APPLICATION);
  markDefaultKey(prototype, label);
  appendMetadata(prototype, OPTIONAL_PROPERTIES, property);
  injectProperty(prototype, property, APPLICATION, (instance, application) => {
    if (!(application instanceof Application)) return;
    checkIsSingleton(instance, () => application.isSingleton(instance));
    checkedInstances.add(instance);
  });
}

/** Makes NestJS call `onInject` for each instance of a class, right after its constructor, in the order of these calls. */
function injectProperty<T>(
  prototype: object,
  key: symbol,
  type: unknown,
  onInject: (instance: object, provided: T) => void,
): void {
  Object.defineProperty(prototype, key, {
    set(provided: T) {
      onInject(this, provided);
    },
  });
  appendMetadata(prototype, INJECTED_PROPERTIES, { key, type });
}

function appendMetadata({ constructor: type }: object, name: string, item: unknown): void {
  metadata.defineMetadata(name, [...((metadata.getMetadata(name, type) ?? []) as unknown[]), item], type);
}

function cachedCall(
  cache: Cache<unknown, number>,
  method: Method,
  { key, tags, ...others }: ResolvedOptions,
): CachedCall {
  const options: LoadOptions =
    tags === undefined || typeof tags === 'function' ? others : { ...others, tags };
  // `wrap` validates the options, so that a mistake does not wait for the first call.
  cache.wrap(method, { ...options, key: String });
  return (instance, args) => {
    try {
      return cache.getOrLoad(
        typeof key === 'function' ? key.apply(instance, args) : key,
        () => method.apply(instance, args),
        typeof tags === 'function' ? { ...options, tags: tags(...args) } : options,
      );
    } catch (error) {
      return Promise.reject(error);
    }
  };
}

function notInjected(label: string): ClientError {
  return new ClientError(
    'ARGUMENT',
    `${label} uses @Cached(), but has no cache. Let NestJS create the instance, not \`new\` or a factory, and call the method on that instance after its constructor has finished.`,
  );
}
