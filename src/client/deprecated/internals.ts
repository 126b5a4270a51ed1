/**
 * Internal types and functions that the package exports. The client still uses them, so only the exports are
 * deprecated.
 */
export type {
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  Argument,
} from '../../engines/connection/command-encoder.js';
export {
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  type CallOptions,
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  Connection,
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  type ConnectionState,
} from '../../engines/connection/connection.js';
export type {
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  ConnectionEvent,
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  ServerGreeting,
} from '../../engines/connection/connection-event.js';
export type {
  /** @deprecated It is internal. The option `connection` of a cache has the type `CacheConnection`. */
  ConnectionOptions,
  /** @deprecated It is internal. The option `connection` of a cache has the type `CacheConnection`. */
  ServerAddress,
} from '../../engines/connection/connection-options.js';
export {
  /** @deprecated It is internal. Pass the URL to `createCache`. */
  parseRedisUrl,
} from '../../engines/connection/redis-url.js';
export {
  /** @deprecated It is internal. Use `createCache({ sentinel })`. */
  SentinelGroup,
} from '../../engines/connection/sentinel-failover.js';
export {
  /** @deprecated It is internal. To send commands to a server, use a Redis client such as node-redis or ioredis. */
  utf8Text,
} from '../../engines/connection/string-decoders.js';
export type {
  /** @deprecated Engines are internal. Use `createCache`. */
  AnswerStatus,
} from '../../engines/drivers/answer.js';
export type {
  /** @deprecated Engines are internal. Use `createCache`. */
  DriverServer as EngineServer,
} from '../../engines/drivers/driver-connection.js';
export type {
  /** @deprecated Engines are internal. Use `createCache`. */
  FoundServer,
} from '../../engines/drivers/driver-factory.js';
export type {
  /** @deprecated Engines are internal. Use `createCache`. */
  EngineCluster,
  /** @deprecated Engines are internal. Use `createCache`. */
  Payload,
} from '../../engines/drivers/engine.js';
export type {
  /** @deprecated Use `CacheServer`. */
  CacheServer as CacheNode,
} from '../../engines/storage/server-storage.js';
export {
  /** @deprecated It is internal. Use the fake timers of your test framework to control time. */
  hostTime,
  /** @deprecated It is internal. Use the fake timers of your test framework to control time. */
  type Timer,
  /** @deprecated It is internal. Use the fake timers of your test framework to control time. */
  type TimeSource,
} from '../../engines/time/time-source.js';
