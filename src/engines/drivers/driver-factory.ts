import type { DriverServer } from './driver-connection.js';
import type { Engine, EngineListener, EngineOptions } from './engine.js';

/** Creates the driver for a standalone server. */
export type DriverFactory = (
  server: DriverServer,
  options: EngineOptions,
  listener: EngineListener,
  found: FoundServer,
) => Engine;

/** What a server says about itself. */
export interface FoundServer {
  readonly kind: 'nuthatch' | 'redis' | 'valkey';
  /** The server's own version, not the version of Redis that it is compatible with. */
  readonly version: string;
  /** True for a build of Nuthatch from before the release 0.1.0. */
  readonly isUnreleased?: boolean;
  /** 'standalone', 'cluster' or 'sentinel'. */
  readonly mode: string;
  /**
   * The id of a Nuthatch cluster. It is undefined for Redis, for Valkey, and for a node that has not joined a cluster.
   */
  readonly clusterId?: string | undefined;
  /**
   * True if the client talks to Redis or Valkey directly. Otherwise, there may be a proxy in between, and a reply can
   * arrive before an invalidation message that was sent earlier.
   */
  readonly isDirect?: boolean | undefined;
}

/** Judges the reply to INFO. Proxies, such as the Redis Cloud proxy, do not report an executable. */
export function isDirectServer(info: string): boolean {
  return /^executable:\S/m.test(info);
}
