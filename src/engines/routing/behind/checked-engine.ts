/**
 * Wraps the driver of a standalone server, and withholds its answers while it may lack acknowledged invalidations (see
 * drivers/server-behind.ts). That is so while it is a replica (role-watch.ts), while its address also leads to another
 * primary (address-watch.ts), and while Sentinels may have replaced it (partition-watch.ts). In that last case, its acknowledgements of
 * invalidations do not count either, so they stay pending for its successor. For a cluster, cluster/cluster-read.ts applies the same rule.
 */
import type { Answer } from '../../drivers/answer.js';
import { type Engine, handleRead, type ReadHandler, type ReadMode } from '../../drivers/engine.js';
import { ServerBehind } from '../../drivers/server-behind.js';
import { ClientError } from '../../errors/errors.js';
import type { TimeSource } from '../../time/time-source.js';
import type { EngineCall } from '../delegating-engine.js';
import { ForwardingEngine, fixedSource } from '../engine-source.js';
import type { AddressWatch } from './address-watch.js';
import type { PartitionWatch } from './partition-watch.js';
import type { RoleWatch } from './role-watch.js';

/** If a former primary is still a replica after this time, the address is wrong, and the application is warned. */
const MAX_FAILOVER_MS = 10_000;
const RELEASE_DEADLINE_MS = 1_000;

export interface ServerWatches {
  /** It is undefined if the server cannot be a replica, or if the application has chosen to read from replicas. */
  readonly role?: RoleWatch | undefined;
  /** It is undefined if the cache cannot open connections to the address itself. */
  readonly address?: AddressWatch | undefined;
  /** It is undefined without Sentinels. */
  readonly partition?: PartitionWatch | undefined;
}

export class CheckedEngine extends ForwardingEngine {
  readonly role: RoleWatch | undefined;
  readonly #address: AddressWatch | undefined;
  readonly #partition: PartitionWatch | undefined;
  readonly #time: TimeSource;

  constructor(driver: Engine, { role, address, partition }: ServerWatches, time: TimeSource) {
    super(fixedSource(driver));
    this.role = role;
    this.#address = address;
    this.#partition = partition;
    this.#time = time;
  }

  get isBehind(): boolean {
    return (
      this.role?.replicaSinceMs !== undefined ||
      this.#address?.isSplit === true ||
      this.#partition?.isCutOff() === true
    );
  }

  /** Lets the watches ask their questions, if those are due. */
  update(): void {
    const nowMs = this.#time.now();
    this.role?.update(nowMs);
    this.#partition?.update(nowMs);
    this.#address?.update(nowMs, this.role?.replicaSinceMs !== undefined);
  }

  override read<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    this.update();
    return this.source.engine.read(key, mode, deadlineMs, new CheckedRead(this, key, handler));
  }

  /** Every call other than a read passes through this method. */
  protected override delegate<T>(key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    const partition = this.#partition;
    if (partition === undefined) return super.delegate(key, deadlineMs, call);
    partition.update(this.#time.now());
    return super.delegate(key, deadlineMs, call).then((result) => {
      if (partition.isCutOff()) throw new ClientError('BEHIND', this.#cutOffMessage, { mayHaveRun: true });
      return result;
    });
  }

  get #cutOffMessage(): string {
    return `The server (${this.description}) may have been replaced, because it has lost a replica, and no Sentinel with a quorum can be reached. Reads bypass the cache, and invalidations stay pending, until the network or the Sentinels recover.`;
  }

  /** Releases the load lease in an answer, and returns the error that takes the answer's place. */
  withhold(key: string, answer: Answer): ServerBehind {
    if (answer.token !== undefined)
      this.fail(key, answer.token, '', 0, RELEASE_DEADLINE_MS).catch(() => {
        // The load lease expires by itself.
      });
    if (this.#partition?.isCutOff()) return new ServerBehind(answer, this.#cutOffMessage);
    const { role, description } = this;
    const effect = 'Reads bypass the cache, because they could return deleted values.';
    if (role?.replicaSinceMs === undefined) {
      const message = `The address of ${description} leads to several unrelated servers. ${effect} Use an address that leads to one server, or list the servers in the option nodes.`;
      return new ServerBehind(answer, message, false);
    }
    const mayBeFailover = role.hasSeenPrimary && this.#time.now() - role.replicaSinceMs < MAX_FAILOVER_MS;
    const message = `The server (${description}) is a replica. ${effect} Use the address of the primary, or set reads: 'any' to accept stale values.`;
    return new ServerBehind(answer, message, mayBeFailover);
  }

  override close(): void {
    super.close();
    this.#address?.close();
    this.#partition?.close();
  }
}

class CheckedRead<R> implements ReadHandler<R> {
  readonly #engine: CheckedEngine;
  readonly #key: string;
  readonly #handler: ReadHandler<R>;

  constructor(engine: CheckedEngine, key: string, handler: ReadHandler<R>) {
    this.#engine = engine;
    this.#key = key;
    this.#handler = handler;
  }

  get isUncounted(): boolean | undefined {
    return this.#handler.isUncounted;
  }

  onAnswer(answer: Answer): R | Promise<R> {
    const firstReply = this.#engine.role?.firstReply;
    return firstReply === undefined ? this.#pass(answer) : this.#passAfter(firstReply, answer);
  }

  onError(error: unknown): R | Promise<R> {
    return this.#handler.onError(error);
  }

  #pass(answer: Answer): R | Promise<R> {
    return this.#engine.isBehind
      ? handleRead(Promise.reject(this.#engine.withhold(this.#key, answer)), this.#handler)
      : this.#handler.onAnswer(answer);
  }

  /** This is a separate method so that `onAnswer` allocates no closure. */
  #passAfter(firstReply: Promise<void>, answer: Answer): Promise<R> {
    const checked = firstReply.then(() =>
      this.#engine.isBehind ? Promise.reject(this.#engine.withhold(this.#key, answer)) : answer,
    );
    return handleRead(checked, this.#handler);
  }
}
