/**
 * The engine over a client that does not report the loss of a server: that of a cluster, or one without events. The
 * client finds the server of each key, so one engine serves all. What is added here is a circuit for each primary: when
 * one fails, calls to the others go on.
 *
 *   a call has failed --> look: read the slots again, ask the primaries that fail --- one is away: look again --+
 *                          ^                                                                                    |
 *                          +------------------------------------------------------------------------------------+
 *
 * Before the slots are known there are no circuits. If the question for them is not answered, all servers are reported
 * as away.
 */
import { SLOT_COUNT } from '../../../../base/index.js';
import { ClientError, ReplyFailure } from '../../../errors.js';
import { createRandom } from '../../../random.js';
import { slotOf } from '../../../routing/cluster/slot-of.js';
import { DelegatingEngine, type EngineCall } from '../../../routing/delegating-engine.js';
import { fixedSource } from '../../../routing/engine-source.js';
import { ServerNode } from '../../../routing/server-node.js';
import { StartupWait } from '../../../routing/startup-wait.js';
import type { Timer, TimeSource } from '../../../time.js';
import type { Engine, EngineListener, EngineOptions, ReadHandler, ReadMode } from '../../engine.js';
import { forwardingListener } from '../../engine.js';
import type { RedisDriver } from '../redis-driver.js';
import type { GuardTag } from '../redis-driver-parts.js';
import type { ClientAdapter } from './client-adapter.js';
import { ClientCaller } from './client-caller.js';
import { readSlots } from './cluster-scan.js';
import { SlotMap } from './slot-map.js';

type MakeEngine = (
  caller: ClientCaller,
  options: EngineOptions,
  host: EngineListener,
  time: TimeSource,
  guardTag: GuardTag,
) => RedisDriver;

const POLL_MS = 250;
/** A primary that does not answer for this long is away. */
const SILENCE_MS = 1_000;
/** After this many unanswered questions for the slots, all servers are away. A client may ask another one each time. */
const SILENCES = 2;
const ONE_SERVER = new SlotMap([[0, SLOT_COUNT - 1, ['', 1, '']]]);

interface Node {
  readonly id: string;
  readonly number: number;
  /** Undefined: there is one server. */
  readonly address: string | undefined;
  readonly engine: ServerNode;
  /** The key of a call that has failed, until the server answers. */
  failedKey: string | Uint8Array | undefined;
  isAway: boolean;
  /** The client may not know yet that this is a primary. */
  isNew: boolean;
}

export class ClusterClientDriver extends DelegatingEngine {
  readonly #caller: ClientCaller;
  readonly #client: ClientAdapter;
  readonly #keyPrefix: string;
  readonly #host: EngineListener;
  readonly #home: number;
  readonly #time: TimeSource;
  readonly #engine: RedisDriver;
  readonly #startup: StartupWait;
  #slots: SlotMap | undefined;
  /** By id. */
  readonly #nodes = new Map<string, Node>();
  #numbers = 0;
  #timer: Timer | undefined;
  #isLooking = false;
  /** Questions for the first slots without an answer, in a row. */
  #silences = 0;
  /** What was last reported to the host. */
  #areAllAway: boolean | undefined;
  #isClosed = false;

  constructor(
    client: ClientAdapter,
    options: EngineOptions,
    host: EngineListener,
    time: TimeSource,
    make: MakeEngine,
  ) {
    super();
    this.#startup = new StartupWait(time);
    this.#caller = new ClientCaller(client, time, (key) => this.#checkNode(key));
    this.#client = client;
    this.#keyPrefix = Buffer.from(client.keyPrefix).toString();
    this.#host = host;
    this.#home = options.node ?? 0;
    this.#time = time;
    const told = forwardingListener(host, (problem) => {
      this.#startup.end();
      if (problem === undefined) this.#lookLater(0);
      this.#reportAll(problem);
    });
    this.#engine = make(this.#caller, options, told, time, (tag, ms, call, isChange) => {
      const owner = this.#ownerOf(this.#keyPrefix + tag);
      return owner === undefined ? call() : owner.engine.send(isChange ? 'always' : 'if admitted', ms, call);
    });
  }

  get description(): string {
    return this.#engine.description;
  }

  nodeOf(key: string): number {
    return this.#ownerOf(this.#keyPrefix + key)?.number ?? 0;
  }

  homeOf(): number {
    return this.#home;
  }

  ready(): Promise<void> {
    return this.#engine.ready();
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R> {
    if (this.#startup.isWaiting) return this.#readLater(key, mode, deadlineMs, reading);
    return this.#engineOf(key).read(key, mode, deadlineMs, reading);
  }

  /** Split out of `read` so that later reads allocate no closure. */
  #readLater<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R> {
    return this.#startup.run(deadlineMs, () => this.read(key, mode, deadlineMs, reading));
  }

  override clear(prefix: string, deadlineMs: number): Promise<number> {
    return this.#startup.run(deadlineMs, () => this.#engine.clear(prefix, deadlineMs));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#engine.close();
    this.#startup.end();
  }

  protected delegate<T>(key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    return this.#startup.run(deadlineMs, () => call(this.#engineOf(key), deadlineMs));
  }

  #engineOf(key: string): Engine {
    return this.#ownerOf(this.#keyPrefix + key)?.engine ?? this.#engine;
  }

  /** `key`: with all prefixes. */
  #ownerOf(key: string | Uint8Array): Node | undefined {
    const primary = this.#slots?.ownerOf(slotOf(key));
    return primary === undefined ? undefined : this.#nodes.get(primary.id);
  }

  /** `key`: of a call that has failed, with all prefixes. */
  #checkNode(key: string | Uint8Array | undefined): void {
    const node = key === undefined ? undefined : this.#ownerOf(key);
    if (node !== undefined) node.failedKey = key;
    this.#lookLater(POLL_MS);
  }

  #lookLater(ms: number): void {
    if (this.#isClosed || this.#isLooking) return;
    this.#timer ??= this.#time.later(() => void this.#look(), ms, false);
  }

  async #look(): Promise<void> {
    this.#timer = undefined;
    this.#isLooking = true;
    const asked = [...this.#nodes.values()].map((node) => this.#ask(node));
    const isKnown = await this.#readSlots();
    await Promise.all(asked);
    this.#isLooking = false;
    const isDone = isKnown && [...this.#nodes.values()].every(({ failedKey }) => failedKey === undefined);
    // Otherwise it looks again as soon as the client is ready.
    if (!isDone && this.#caller.isReady) this.#lookLater(POLL_MS);
  }

  /** Resolves to false if the slots must be asked for again. */
  async #readSlots(): Promise<boolean> {
    try {
      this.#learn(
        this.#client.isCluster ? await readSlots(this.#caller.withoutPrefix, SILENCE_MS) : ONE_SERVER,
      );
      return true;
    } catch (error) {
      if (error instanceof ClientError && !error.retryable) return true;
      const isSilent = this.#slots === undefined && !(error instanceof ReplyFailure);
      this.#silences = isSilent ? this.#silences + 1 : 0;
      if (this.#silences >= SILENCES && this.#reportAll(error as Error)) this.#engine.disconnected();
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
    if (this.#reportAll(undefined)) this.#engine.connected();
    for (const [id, node] of this.#nodes) {
      if (ids.has(id)) continue;
      // Others have its keys now.
      this.#report(node, undefined);
      this.#nodes.delete(id);
      if (node.failedKey !== undefined) this.#redirect(node.failedKey);
    }
  }

  #newNode(id: string, address: string | undefined): Node {
    const options = { time: this.#time, random: createRandom() };
    // All nodes share the one driver, whose reports do not pass through them.
    const engine = new ServerNode(() => fixedSource(this.#engine), this.#host, options);
    engine.onReachable();
    const isNew = this.#slots !== undefined;
    return {
      id,
      number: ++this.#numbers,
      address,
      engine,
      failedKey: undefined,
      isAway: false,
      isNew,
    };
  }

  /** Asks a server whether it answers, if a call has failed. */
  async #ask(node: Node): Promise<void> {
    const { failedKey } = node;
    if (failedKey === undefined) return;
    try {
      await this.#caller.withoutPrefix.call(['EVAL', 'return 1', 1, failedKey], { deadlineMs: SILENCE_MS });
    } catch (error) {
      if (!(error instanceof ReplyFailure)) {
        this.#report(node, error as Error);
        if (node.isNew) this.#redirect(failedKey);
        return;
      }
      // It answers, but serves no keys at the moment.
      if (error.retryable) return;
    }
    node.isNew = false;
    node.failedKey = undefined;
    node.engine.onReachable();
    this.#report(node, undefined);
  }

  /** The client may not know yet that the slot of this key has another primary. */
  #redirect(key: string | Uint8Array): void {
    const node = this.#ownerOf(key);
    if (node === undefined || this.#client.redirect === undefined) return;
    node.failedKey ??= key;
    const others = Array.from({ length: SLOT_COUNT }, (_, n) => String(n));
    const other = others.find((each) => this.#ownerOf(each)?.failedKey === undefined);
    if (other !== undefined) this.#client.redirect(key, other);
  }

  /** Returns whether this was not reported before. */
  #reportAll(problem: Error | undefined): boolean {
    const areAway = problem !== undefined;
    if (this.#isClosed || this.#areAllAway === areAway) return false;
    this.#areAllAway = areAway;
    this.#host.onReachability(problem, this.#home);
    return true;
  }

  #report(node: Node, problem: Error | undefined): void {
    const isGone = this.#isClosed || this.#nodes.get(node.id) !== node;
    if (isGone || node.isAway === (problem !== undefined)) return;
    node.isAway = problem !== undefined;
    this.#host.onReachability(problem, this.#home, node.address);
    if (problem === undefined) this.#engine.connected();
    else this.#engine.disconnected();
  }
}
