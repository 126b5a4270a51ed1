/**
 * The router for an existing client that does not report when it is disconnected from a server. This applies to cluster
 * clients, and to clients without events. The client finds the server for each key itself, so a single `RedisDriver`
 * serves all keys. This class adds a circuit breaker for each primary, so that calls to the other primaries continue
 * when one fails.
 *
 * A failed call schedules a health check. The check fetches the slot map again and pings each primary on which a call
 * has failed. The check is repeated every POLL_MS until the slots are known and all primaries reply.
 *
 * There are no circuit breakers until the slots are known. If the requests for the slot map receive no reply, all
 * servers are reported as unreachable.
 */

import { SLOT_COUNT } from '../../../base/index.js';
import type { Engine, EngineListener, EngineOptions, ReadHandler, ReadMode } from '../../drivers/engine.js';
import { forwardingListener } from '../../drivers/engine.js';
import type { ClientAdapter } from '../../drivers/redis/existing-clients/client-adapter.js';
import { readSlots } from '../../drivers/redis/existing-clients/cluster-scan.js';
import { createExistingClientDriver } from '../../drivers/redis/existing-clients/create-driver.js';
import { ClientCaller } from '../../drivers/redis/existing-clients/existing-client-caller.js';
import { SlotMap } from '../../drivers/redis/existing-clients/slot-map.js';
import type { RedisDriver } from '../../drivers/redis/redis-driver.js';
import { ClientError, ReplyFailure } from '../../errors/errors.js';
import { slotOf } from '../../keys/slot-of.js';
import { createRandom } from '../../time/random.js';
import type { Timer, TimeSource } from '../../time/time-source.js';
import { DelegatingEngine, type EngineCall } from '../delegating-engine.js';
import { fixedSource } from '../engine-source.js';
import { ServerNode } from '../server-node.js';
import { StartupWait } from '../startup-wait.js';

const POLL_MS = 250;
/** A primary that does not reply for this long counts as unreachable. */
const SILENCE_MS = 1_000;
/**
 * After this many unanswered requests for the slot map, all servers count as unreachable. A single unanswered request
 * is not enough, because the client may ask a different server each time.
 */
const MAX_SILENCES = 2;
const ONE_SERVER = new SlotMap([[0, SLOT_COUNT - 1, ['', 1, '']]]);

interface Node {
  readonly id: string;
  readonly number: number;
  /** The node's address, or undefined if the client is not a cluster client. */
  readonly address: string | undefined;
  readonly engine: ServerNode;
  /** The key of a call that has failed. It is cleared when the server replies again. */
  failedKey: string | Uint8Array | undefined;
  isUnreachable: boolean;
  /** True if the client may not know yet that this node is a primary. */
  isNew: boolean;
}

export class ClusterClientRouter extends DelegatingEngine {
  readonly caller: ClientCaller;
  readonly #client: ClientAdapter;
  readonly #keyPrefix: string;
  readonly #listener: EngineListener;
  readonly #home: number;
  readonly #time: TimeSource;
  readonly #driver: RedisDriver;
  readonly #startup: StartupWait;
  #slots: SlotMap | undefined;
  /** The primaries by their node ID. */
  readonly #nodes = new Map<string, Node>();
  #numbers = 0;
  #timer: Timer | undefined;
  #isChecking = false;
  /** The number of consecutive requests for the initial slot map that have received no reply. */
  #silences = 0;
  /** True if the most recent report said that all servers are unreachable. */
  #areAllUnreachable: boolean | undefined;
  #isClosed = false;

  constructor(client: ClientAdapter, options: EngineOptions, listener: EngineListener, time: TimeSource) {
    super();
    this.#startup = new StartupWait(time);
    this.caller = new ClientCaller(
      client,
      time,
      (key) => this.#onCallFailed(key),
      (key) => this.#ownerOf(key)?.number,
    );
    this.#client = client;
    this.#keyPrefix = Buffer.from(client.keyPrefix).toString();
    this.#listener = listener;
    this.#home = options.node ?? 0;
    this.#time = time;
    const driverListener = forwardingListener(listener, (problem) => {
      this.#startup.end();
      if (problem === undefined) this.#scheduleCheck(0);
      this.#reportAll(problem);
    });
    this.#driver = createExistingClientDriver(
      this.caller,
      options,
      driverListener,
      time,
      (tag, ms, call, isChange) => {
        const owner = this.#ownerOf(this.#keyPrefix + tag);
        return owner === undefined ? call() : owner.engine.send(isChange ? 'always' : 'as a step', ms, call);
      },
    );
  }

  get description(): string {
    return this.#driver.description;
  }

  nodeOf(key: string): number {
    return this.#ownerOf(this.#keyPrefix + key)?.number ?? 0;
  }

  homeOf(): number {
    return this.#home;
  }

  ready(): Promise<void> {
    return this.#driver.ready();
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    if (this.#startup.isWaiting) return this.#readLater(key, mode, deadlineMs, handler);
    return this.#engineOf(key).read(key, mode, deadlineMs, handler);
  }

  /** This method is separate from `read` so that `read` does not allocate a closure once startup is complete. */
  #readLater<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    return this.#startup.run(deadlineMs, () => this.read(key, mode, deadlineMs, handler));
  }

  override clear(prefix: string, deadlineMs: number): Promise<number> {
    return this.#startup.run(deadlineMs, () => this.#driver.clear(prefix, deadlineMs));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#driver.close();
    this.#startup.end();
  }

  protected delegate<T>(key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    return this.#startup.run(deadlineMs, () => call(this.#engineOf(key), deadlineMs));
  }

  #engineOf(key: string): Engine {
    return this.#ownerOf(this.#keyPrefix + key)?.engine ?? this.#driver;
  }

  /** Returns the primary that owns a key. The key must include all prefixes. */
  #ownerOf(key: string | Uint8Array): Node | undefined {
    const primary = this.#slots?.ownerOf(slotOf(key));
    return primary === undefined ? undefined : this.#nodes.get(primary.id);
  }

  /** Schedules a health check after a failed call. The key must include all prefixes. */
  #onCallFailed(key: string | Uint8Array | undefined): void {
    const node = key === undefined ? undefined : this.#ownerOf(key);
    if (node !== undefined) node.failedKey = key;
    this.#scheduleCheck(POLL_MS);
  }

  #scheduleCheck(ms: number): void {
    if (this.#isClosed || this.#isChecking) return;
    this.#timer ??= this.#time.later(() => void this.#checkHealth(), ms, false);
  }

  async #checkHealth(): Promise<void> {
    this.#timer = undefined;
    this.#isChecking = true;
    const pings = [...this.#nodes.values()].map((node) => this.#ping(node));
    const isKnown = await this.#readSlots();
    await Promise.all(pings);
    this.#isChecking = false;
    const isDone = isKnown && [...this.#nodes.values()].every(({ failedKey }) => failedKey === undefined);
    // If the client is not ready, the next check waits until the client becomes ready.
    if (!isDone && this.caller.isReady) this.#scheduleCheck(POLL_MS);
  }

  /** Resolves to false if the slots have to be requested again. */
  async #readSlots(): Promise<boolean> {
    try {
      this.#learn(
        this.#client.isCluster ? await readSlots(this.caller.withoutPrefix, SILENCE_MS) : ONE_SERVER,
      );
      return true;
    } catch (error) {
      if (error instanceof ClientError && !error.retryable) return true;
      const isSilent = this.#slots === undefined && !(error instanceof ReplyFailure);
      this.#silences = isSilent ? this.#silences + 1 : 0;
      if (this.#silences >= MAX_SILENCES && this.#reportAll(error as Error)) this.#driver.disconnected();
      return false;
    }
  }

  #learn(slots: SlotMap): void {
    const ids = new Set(slots.primaries.map(({ id }) => id));
    for (const { id, address } of slots.primaries) {
      if (!this.#nodes.has(id))
        this.#nodes.set(id, this.#newNode(id, this.#client.isCluster ? address : undefined));
    }
    this.#slots = slots;
    if (this.#reportAll(undefined)) this.#driver.connected();
    for (const [id, node] of this.#nodes) {
      if (ids.has(id)) continue;
      // Other primaries have taken over the slots of this node.
      this.#report(node, undefined);
      this.#nodes.delete(id);
      if (node.failedKey !== undefined) this.#redirect(node.failedKey);
    }
  }

  #newNode(id: string, address: string | undefined): Node {
    const options = { time: this.#time, random: createRandom() };
    // All nodes share the same driver. The driver's notifications bypass the nodes and go directly to the listener.
    const engine = new ServerNode(() => fixedSource(this.#driver), this.#listener, options);
    engine.onReachable();
    const isNew = this.#slots !== undefined;
    return {
      id,
      number: ++this.#numbers,
      address,
      engine,
      failedKey: undefined,
      isUnreachable: false,
      isNew,
    };
  }

  /** If a call to this primary has failed, checks whether the primary has recovered. */
  async #ping(node: Node): Promise<void> {
    const { failedKey } = node;
    if (failedKey === undefined) return;
    try {
      await this.caller.withoutPrefix.call(['EVAL', 'return 1', 1, failedKey], { deadlineMs: SILENCE_MS });
    } catch (error) {
      if (!(error instanceof ReplyFailure)) {
        this.#report(node, error as Error);
        if (node.isNew) this.#redirect(failedKey);
        return;
      }
      // The server replies, but cannot serve keys at the moment.
      if (error.retryable) return;
    }
    node.isNew = false;
    node.failedKey = undefined;
    node.engine.onReachable();
    this.#report(node, undefined);
  }

  /** Triggers a redirection, because the client may not know yet that the key's slot has a new primary. */
  #redirect(key: string | Uint8Array): void {
    const node = this.#ownerOf(key);
    if (node === undefined || this.#client.redirect === undefined) return;
    node.failedKey ??= key;
    const others = Array.from({ length: SLOT_COUNT }, (_, n) => String(n));
    const other = others.find((each) => this.#ownerOf(each)?.failedKey === undefined);
    if (other !== undefined) this.#client.redirect(key, other);
  }

  /** Reports the reachability of all servers. Returns true if it differs from the previous report. */
  #reportAll(problem: Error | undefined): boolean {
    const areUnreachable = problem !== undefined;
    if (this.#isClosed || this.#areAllUnreachable === areUnreachable) return false;
    this.#areAllUnreachable = areUnreachable;
    this.#listener.onReachability(problem, this.#home);
    return true;
  }

  #report(node: Node, problem: Error | undefined): void {
    const isGone = this.#isClosed || this.#nodes.get(node.id) !== node;
    if (isGone || node.isUnreachable === (problem !== undefined)) return;
    node.isUnreachable = problem !== undefined;
    this.#listener.onReachability(problem, this.#home, node.address);
    if (problem === undefined) this.#driver.connected();
    else this.#driver.disconnected();
  }
}
