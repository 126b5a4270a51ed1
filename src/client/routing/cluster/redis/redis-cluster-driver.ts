/**
 * A node of a Redis or Valkey cluster, with up to two connections:
 *
 *   as a primary    tracked; leases, writes, and reads that may be kept near
 *   as a replica    READONLY; reads that never ask for a lease, whose answers say that they may be outdated
 *
 * A primary that has become a replica answers the first one with MOVED, so what it returns is never taken for current.
 *
 * While a slot is moved, its old node answers for the keys that it still has, and sends callers to the new one for the
 * others (ASK). The new one answers each command that comes right after ASKING.
 */

import { withStaleMs } from '../../../drivers/answer.js';
import type { CommandSender } from '../../../drivers/command-sender.js';
import type { DriverServer } from '../../../drivers/driver-connection.js';
import type { EngineListener, EngineOptions, ReadHandler, ReadMode } from '../../../drivers/engine.js';
import { type ConnectedRedis, connectRedis } from '../../../drivers/redis/connect-redis.js';
import type { RedisDriver } from '../../../drivers/redis/redis-driver.js';
import type { TagKeys } from '../../../drivers/redis/tags/tag-keys.js';
import type { TagTracker } from '../../../drivers/redis/tags/tag-tracker.js';
import { ClientError } from '../../../errors.js';
import { DelegatingEngine, type EngineCall } from '../../delegating-engine.js';
import type { ClusterDriver, NodePlace } from '../cluster-kind.js';
import { slotOf } from '../slot-of.js';
import { ownLine } from './redis-topology.js';
import { nodesTextOf } from './redis-topology-reader.js';

export interface RedisNodeOptions {
  /** Name of the product, for messages. */
  readonly name: string;
  readonly readsReplicas: boolean;
  readonly place: NodePlace;
}

const ASKING_MS = 1_000;

export class RedisClusterDriver extends DelegatingEngine implements ClusterDriver {
  readonly #connect: (isReplica: boolean) => ConnectedRedis;
  readonly #readsReplicas: boolean;
  readonly #place: NodePlace;
  #asPrimary: ConnectedRedis | undefined;
  #asReplica: ConnectedRedis | undefined;
  /** Slots for which ASK has named this node. */
  readonly #imported = new Set<number>();
  #isClosed = false;

  constructor(
    server: DriverServer,
    options: EngineOptions,
    host: EngineListener,
    { name, readsReplicas, place }: RedisNodeOptions,
  ) {
    super();
    this.#readsReplicas = readsReplicas;
    this.#place = place;
    this.#connect = (isReplica) => {
      const connected = connectRedis(
        server,
        isReplica ? { ...options, tracks: false } : options,
        host,
        name,
        {
          tags: place.tags as TagTracker,
          setup: isReplica ? [['READONLY']] : [],
          prepare: (key, caller) => this.#prepare(key, caller),
          isPrepared: () => this.#imported.size > 0,
        },
      );
      if (this.#isClosed) connected.engine.close();
      return connected;
    };
    this.#current();
  }

  get description(): string {
    return this.#current().engine.description;
  }

  get caller(): CommandSender | undefined {
    const connections = [this.#asPrimary?.connection, this.#asReplica?.connection];
    return connections.find((connection) => connection?.state === 'ready');
  }

  get tagKeys(): TagKeys {
    return this.#primary.tagKeys;
  }

  nodeOf(): number {
    return this.#current().engine.nodeOf();
  }

  homeOf(): number {
    return this.nodeOf();
  }

  ready(): Promise<void> {
    return this.#current().engine.ready();
  }

  hurry(): void {
    this.#current().connection.hurry();
  }

  imports(slot: number | undefined): void {
    if (slot === undefined) this.#imported.clear();
    else this.#imported.add(slot);
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R> {
    if (!this.#isReplica) return this.#primary.read(key, mode, deadlineMs, reading);
    return this.#current().engine.read(key, 'look', deadlineMs, {
      // Nothing says how far a replica lags behind.
      onAnswer: (answer) => reading.onAnswer(withStaleMs(answer, Number.POSITIVE_INFINITY)),
      onError: (error) => reading.onError(error),
    });
  }

  takeFills(): ReadonlyMap<string, string> {
    return this.#asPrimary?.engine.takeFills() ?? new Map();
  }

  removeBytes(key: Uint8Array, deadlineMs: number): Promise<boolean> {
    return this.#primary.removeBytes(key, deadlineMs);
  }

  override async clear(prefix: string, deadlineMs: number): Promise<number> {
    const slots = this.#place.slots();
    const removed = await this.#primary.clear(prefix, deadlineMs, this.#place.remove);
    const caller = this.#asPrimary?.connection;
    const own = caller && ownLine(await nodesTextOf(caller));
    if (own === undefined) return removed;
    if (own.isMoving || own.slots !== slots) this.#place.keysMove();
    if (own.isPrimary) return removed;
    const message = `${this.description} has become a replica, which may lack keys that begin with '${prefix}'; try again`;
    throw new ClientError('NODE_DOWN', message, { mayHaveRun: true });
  }

  close(): void {
    this.#isClosed = true;
    this.#asPrimary?.engine.close();
    this.#asReplica?.engine.close();
  }

  protected pass<T>(_key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    return call(this.#primary, deadlineMs);
  }

  get #isReplica(): boolean {
    return this.#readsReplicas && this.#place.isReplica();
  }

  get #primary(): RedisDriver {
    return (this.#asPrimary ??= this.#connect(false)).engine;
  }

  /** For the present role. */
  #current(): ConnectedRedis {
    return this.#isReplica
      ? (this.#asReplica ??= this.#connect(true))
      : (this.#asPrimary ??= this.#connect(false));
  }

  #prepare(key: string | Uint8Array, caller: CommandSender): void {
    if (this.#imported.size === 0 || !this.#imported.has(slotOf(key))) return;
    // If it is refused, so is the next command.
    caller.call(['ASKING'], { deadlineMs: ASKING_MS }).catch(() => {});
  }
}
