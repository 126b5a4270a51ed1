/**
 * Internal types and functions that the package exports. The client still uses them, so only the exports are
 * deprecated.
 */
export type {
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  Argument,
} from '../connection/command-encoder.js';
export {
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  type CallOptions,
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  Connection,
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  type ConnectionState,
} from '../connection/connection.js';
export type {
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  ConnectionEvent,
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  ServerGreeting,
} from '../connection/connection-event.js';
export type {
  /** @deprecated It is internal. The option `connection` of a cache has the type `CacheConnection`. */
  ConnectionOptions,
  /** @deprecated It is internal. The option `connection` of a cache has the type `CacheConnection`. */
  ServerAddress,
} from '../connection/connection-options.js';
export {
  /** @deprecated It is internal. Pass the URL to `createCache`. */
  parseRedisUrl,
} from '../connection/redis-url.js';
export {
  /** @deprecated It is internal. Use `createCache({ sentinel })`. */
  SentinelGroup,
} from '../connection/sentinel-failover.js';
export {
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  utf8Text,
} from '../connection/string-decoders.js';
export type {
  /** @deprecated Engines are internal. Use `createCache`. */
  AnswerStatus,
} from '../drivers/answer.js';
export type {
  /** @deprecated Engines are internal. Use `createCache`. */
  DriverServer as EngineServer,
} from '../drivers/driver-connection.js';
export type {
  /** @deprecated Engines are internal. Use `createCache`. */
  FoundServer,
} from '../drivers/driver-factory.js';
export type {
  /** @deprecated Engines are internal. Use `createCache`. */
  EngineCluster,
  /** @deprecated Engines are internal. Use `createCache`. */
  Payload,
} from '../drivers/engine.js';
export type {
  /** @deprecated Use `CacheServer`. */
  CacheServer as CacheNode,
} from '../storage/server-storage.js';
export {
  /** @deprecated It is internal. Use the fake timers of your test framework to control time. */
  hostTime,
  /** @deprecated It is internal. Use the fake timers of your test framework to control time. */
  type Timer,
  /** @deprecated It is internal. Use the fake timers of your test framework to control time. */
  type TimeSource,
} from '../time/time-source.js';
