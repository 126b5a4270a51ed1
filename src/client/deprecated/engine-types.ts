/**
 * The exported engine interface. The client itself uses a different interface (drivers/engine.ts), and
 * engine-adapters.ts converts between the two. The members of these types must not change.
 */

import type { AnswerStatus } from '../../engines/drivers/answer.js';
import type { DriverServer } from '../../engines/drivers/driver-connection.js';
import type { FoundServer } from '../../engines/drivers/driver-factory.js';
import type { CounterOptions, EngineCluster, Payload } from '../../engines/drivers/engine.js';
import type { InvalidationKind } from '../../engines/drivers/invalidation-kind.pure.js';
import type { PendingTags } from '../../engines/drivers/pending-tags.pure.js';
import type { ClientError } from '../../engines/errors/errors.js';
import type { Serializer } from '../../engines/values/serializer.js';

/**
 * The options that every engine accepts.
 *
 * @deprecated Engines are internal. Use `createCache`.
 */
export interface EngineOptions {
  readonly serializer: Serializer;
  readonly leaseMs: number;
  readonly tracks: boolean;
  readonly isKeptNear?: ((key: string) => boolean) | undefined;
  readonly pendingTags?: PendingTags | undefined;
  readonly node?: number;
}

/**
 * The answer to a read. Fields that do not apply are 0, '' or undefined.
 *
 * @deprecated Engines are internal. Use `createCache`.
 */
export interface Answer {
  readonly status: AnswerStatus;
  readonly isThere: boolean;
  readonly value: unknown;
  readonly valueBytes: number;
  readonly ms: number;
  readonly loadMs: number;
  readonly token: string | undefined;
  readonly leaseMs: number;
  readonly error: string;
  readonly ticket: number;
  readonly node: number;
  readonly staleMs: number | undefined;
}

/**
 * Converts the outcome of a read to the result of its promise.
 *
 * @deprecated Engines are internal. Use `createCache`.
 */
export interface Reading<R> {
  answered(answer: Answer): R | Promise<R>;
  failed(error: unknown): R | Promise<R>;
}

/**
 * A `Reading` that makes a read resolve to its plain `Answer`.
 *
 * @deprecated Engines are internal. Use `createCache`.
 */
export const plainReading: Reading<Answer> = {
  answered: (answer) => answer,
  failed: (error) => {
    throw error;
  },
};

/**
 * The listener that receives an engine's events.
 *
 * @deprecated Engines are internal. Use the events of a cache.
 */
export interface EngineHost {
  woken(key: string): void;
  invalidated(key: string | undefined, node: number): void;
  unsound(node: number): void;
  sound(sinceMs: number, node: number, leasedUntilMs?: number): void;
  offersLeases?(isOffered: boolean, node: number): void;
  nearRefused?(error: ClientError, node: number): void;
  busy?(key: string, by: 'reads' | 'writes', server: string): void;
  drawTicket(node: number): number;
  takeNearReads?(node: number, most: number): readonly [key: string, reads: number][];
  redirected?(engine: Engine): void;
  reachable(problem: Error | undefined, home: number, server?: string): void;
  reached?(): void;
}

/**
 * The interface between a cache and its storage.
 *
 * @deprecated Engines are internal. Use `createCache`.
 */
export interface Engine {
  readonly description: string;
  readonly cluster?: EngineCluster | undefined;
  nodeOf(key: string): number;
  homeOf(key: string): number;
  ready(): Promise<void>;
  read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: Reading<R>): Promise<R>;
  fill(key: string, token: string, payload: Payload, deadlineMs: number): Promise<boolean>;
  fail(key: string, token: string, error: string, errorMs: number, deadlineMs: number): Promise<boolean>;
  renew(key: string, token: string, deadlineMs: number): Promise<boolean>;
  put(key: string, payload: Payload, deadlineMs: number): Promise<void>;
  remove(key: string, deadlineMs: number): Promise<boolean>;
  markStale?(key: string, deadlineMs: number): Promise<boolean>;
  /**
   * The earlier name of `markStale`. Routers still call `soften`, because existing subclasses may override only
   * `soften`.
   */
  soften(key: string, deadlineMs: number): Promise<boolean>;
  beginWrite(key: string, deadlineMs: number): Promise<string | undefined>;
  clear(prefix: string, deadlineMs: number): Promise<number>;
  invalidateTag?(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void>;
  increment?(
    key: string,
    by: number,
    ttlMs: number,
    deadlineMs: number,
    options?: CounterOptions,
  ): Promise<number>;
  close(): void;
}

/**
 * Creates the engine for a server.
 *
 * @deprecated Engines are internal. Use `createCache`.
 */
export type EngineMaker = (
  server: DriverServer,
  options: EngineOptions,
  host: EngineHost,
  found: FoundServer,
) => Engine;

/**
 * Tells a `DetectEngine` how to create engines.
 *
 * @deprecated Engines are internal. Use `createCache`.
 */
export interface EngineMakers {
  /** Creates the engine for Redis and Valkey. */
  readonly redis: EngineMaker;
  /** Called with a node's number before the engine for that node is created. */
  readonly found?: (node: number, found: FoundServer) => void;
}

/** @deprecated Engines are internal. Use `createCache`. */
export type ReadMode = 'lease' | 'early' | 'look' | 'copy';
