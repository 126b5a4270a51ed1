/**
 * The part of a simulated client that keeps values near. It has a connection to each node, and reads the same few keys
 * again and again:
 *
 *   near value whose lease lasts ──> served
 *   else ──> a node answers ──> decoded for a while ──> enters the near cache, if the primary allows that and its stamp is valid
 *
 * It also reads the hot keys among them from replicas, as a client without a near cache does. It renews its read leases with
 * heartbeats, as version 0.1.0 of the library does. on-demand-reader.ts overrides that.
 */
import { HolderClock, Random, ReadLease } from '#layers/base';
import type { NodeId } from '#layers/topology';
import { MIN_NEAR_BYTES, NearCache } from '#src/client/near/table/near-cache.pure.js';
import { KnownHotKeys } from '#src/engines/routing/cluster/known-hot-keys.pure.js';
import type { Effects, HostClocks } from '../../program.js';
import { pick, textHash } from '../../random-streams.js';
import type { ClusterFact, ShardEpoch } from '../facts.js';
import type { Envelope } from '../messages.js';
import { NEAR_KEYS, type NearAnswer, type NearMessage, type NearQuestion } from './messages.js';
import { ReliableStream } from './reliable-stream.js';

const BEAT_MS = 250;
/** Without an answer for this time, the client connects again. */
const SILENT_MS = 2_000;
const CONNECT_MS = 200;
/** Share of ticks in which the client closes a connection, or only forgets it. */
const CLOSE_PERMILLE = 2;
const MAX_DECODE_MS = 100;
/** Share of the reads of a hot key that go to its primary. */
const PRIMARY_PERCENT = 5;
/** Share of the reads at replicas that are followed by a write there. It succeeds if that replica has just been promoted. */
const WRITE_PERCENT = 10;

export type ReaderEffects = Effects<Envelope, never, ClusterFact>;

export interface NearConnection {
  readonly id: string;
  readonly node: number;
  readonly stream: ReliableStream<NearQuestion, NearAnswer>;
  readonly lease: ReadLease;
  /** The life of the node. */
  life: string | undefined;
  /** The replicas that the node has named with its hot keys. */
  replicas: readonly NodeId[];
  heardMs: number;
  beatMs: number;
}

export interface ReadValue {
  readonly value: number;
  readonly copyOf: ShardEpoch;
  readonly connection: NearConnection;
}

interface Decoding extends ReadValue {
  readonly key: string;
  readonly stamp: number;
  readonly untilMs: number;
}

export class NearReader {
  readonly #life: string;
  /** Its own, so that the rest of the client does the same as without near values. */
  protected readonly random: Random;
  readonly #nodes: readonly NodeId[];
  protected readonly nextId: () => number;
  protected readonly clock = new HolderClock();
  protected readonly near = new NearCache<ReadValue>(MIN_NEAR_BYTES);
  readonly #hot = new KnownHotKeys();
  /** By node; undefined until `#connectMs`. */
  protected readonly connections: (NearConnection | undefined)[];
  readonly #connectMs: number[];
  readonly #primaries = new Map<string, number>();
  #decoding: Decoding[] = [];
  #readMs = 0;
  #changeMs = 0;
  /** Most ms between two reads, and between two changes. */
  readonly #pauseMs: number;
  readonly #changePauseMs: number;
  /** It confirms pushes only with the next heartbeat. */
  protected readonly isSlow: boolean;
  /** True if its reads carry KEEP. */
  protected readonly keeps: boolean = false;
  #connected = 0;

  constructor(life: string, nodes: readonly NodeId[], nextId: () => number) {
    this.#life = life;
    this.random = new Random(textHash(life));
    this.#nodes = nodes;
    this.nextId = nextId;
    this.connections = nodes.map(() => undefined);
    this.#connectMs = nodes.map(() => 0);
    this.#pauseMs = 20 + this.random.below(200);
    this.#changePauseMs = pick(this.random, [100, 300, 2_000]);
    this.isSlow = this.random.below(10) === 0;
  }

  tick({ monotonicMs, wallMs }: HostClocks, effects: ReaderEffects): void {
    const nowMs = this.clock.now(monotonicMs, wallMs);
    // After a pause, reads come before anything that has arrived.
    for (const key of NEAR_KEYS) {
      this.readNear(key, nowMs, effects);
      this.#readHot(key, nowMs, effects);
    }
    this.#endDecoding(nowMs);
    for (const node of this.#nodes.keys()) this.#maintain(node, nowMs, effects);
    if (nowMs >= this.#changeMs) this.#change(nowMs, effects);
    if (nowMs < this.#readMs) return;
    this.#readMs = nowMs + this.random.below(this.#pauseMs);
    const key = pick(this.random, NEAR_KEYS);
    if (!this.readNear(key, nowMs, effects)) this.fetch(key, nowMs, effects);
  }

  receive(
    life: string,
    message: Exclude<NearMessage, { kind: 'near/question' }>,
    { monotonicMs, wallMs }: HostClocks,
    effects: ReaderEffects,
  ): void {
    const nowMs = this.clock.now(monotonicMs, wallMs);
    // Whatever woke the process, it may read first.
    this.readNear(pick(this.random, NEAR_KEYS), nowMs, effects);
    const connection = this.connections.find((one) => one?.id === message.connection);
    if (connection === undefined) return;
    connection.life ??= life;
    if (message.kind === 'near/closed' || connection.life !== life) {
      this.#leave(connection, nowMs);
      return;
    }
    const { pushes } = connection.lease;
    connection.heardMs = nowMs;
    for (const answer of connection.stream.take(message.segment))
      this.take(connection, answer, nowMs, effects);
    if (connection.lease.pushes > pushes && !this.isSlow) this.confirm(connection, nowMs, effects);
  }

  /** Called after pushes have been read. */
  protected confirm(connection: NearConnection, nowMs: number, effects: ReaderEffects): void {
    this.#beat(connection, nowMs, effects);
  }

  /** Called at each tick for each open connection. */
  protected keepAlive(connection: NearConnection, nowMs: number, effects: ReaderEffects): void {
    if (nowMs - connection.beatMs >= BEAT_MS) this.#beat(connection, nowMs, effects);
  }

  protected invalidate(key: string): void {
    this.near.invalidate(key);
  }

  protected holds({ connection }: ReadValue, nowMs: number): boolean {
    return connection.lease.holds(nowMs);
  }

  protected answered(
    { lease }: NearConnection,
    sentMs: number,
    count: number | undefined,
    _nowMs: number,
  ): void {
    lease.answered(sentMs, count);
  }

  protected stamp(): number {
    return this.near.stamp();
  }

  /** The connection to this node is over, so nothing will say that its values have changed. */
  protected drop(node: number): void {
    this.near.flushNode(node);
  }

  /** Returns whether there was a valid near value. */
  protected readNear(key: string, nowMs: number, effects: ReaderEffects): boolean {
    const near = this.near.get(key, nowMs);
    if (near === undefined || !this.holds(near, nowMs)) return false;
    const id = this.nextId();
    effects.mark('near-hit');
    effects.report({ kind: 'read-began', id, key });
    effects.report({ kind: 'read', id, key, value: near.value, isUnderLease: true, copyOf: near.copyOf });
    return true;
  }

  #readHot(key: string, nowMs: number, effects: ReaderEffects): void {
    const primary = this.#hot.primaryOf(key);
    const connection = primary === undefined ? undefined : this.connections[primary];
    if (connection === undefined) return;
    if (this.random.below(100) < PRIMARY_PERCENT) this.#read(connection, key, nowMs, effects);
    if (!this.#hot.mayReadReplicas(connection.node, nowMs)) return;
    const id = this.nextId();
    effects.report({ kind: 'read-began', id, key });
    const send = (body: Envelope['body']): void =>
      effects.send(pick(this.random, connection.replicas), { life: this.#life, body });
    send({ kind: 'client/read-copy', id, key });
    if (this.random.below(100) >= WRITE_PERCENT) return;
    const value = this.nextId();
    send({ kind: 'client/write', id: value, key, value, needsAll: false });
  }

  /** Nobody waits for the answer: the checkers see when the node gives it. */
  #change(nowMs: number, effects: ReaderEffects): void {
    this.#changeMs = nowMs + this.random.below(this.#changePauseMs);
    const key = pick(this.random, NEAR_KEYS);
    const primary = this.#primaries.get(key);
    if (primary === undefined) return;
    const id = this.nextId();
    const isDelete = this.random.below(2) === 0;
    const body = isDelete
      ? ({ kind: 'client/delete', id, key } as const)
      : ({ kind: 'client/write', id, key, value: id, needsAll: this.random.below(2) === 0 } as const);
    this.#transmit(primary, body, effects);
  }

  /** Reads a key from its primary, or from any node. */
  protected fetch(key: string, nowMs: number, effects: ReaderEffects): void {
    const isAnywhere = this.random.below(2) === 0;
    const primary = isAnywhere ? undefined : this.#primaries.get(key);
    const connection = this.connections[primary ?? this.random.below(this.#nodes.length)];
    if (connection !== undefined) this.#read(connection, key, nowMs, effects);
  }

  #read(connection: NearConnection, key: string, nowMs: number, effects: ReaderEffects): void {
    const id = this.nextId();
    effects.report({ kind: 'read-began', id, key });
    this.send(connection, { kind: 'read', id, key, sentMs: nowMs, keeps: this.keeps }, nowMs, effects);
  }

  protected take(
    connection: NearConnection,
    answer: NearAnswer,
    nowMs: number,
    effects: ReaderEffects,
  ): void {
    switch (answer.kind) {
      case 'beat':
        this.answered(connection, answer.sentMs, answer.count, nowMs);
        return;
      case 'copies':
        connection.replicas = answer.replicas;
        this.#hot.learn(connection.node, answer.keys);
        return;
      case 'push':
        if (answer.key === undefined) this.near.flushNode(connection.node);
        else this.invalidate(answer.key);
        connection.lease.pushed();
        return;
      case 'read': {
        const { id, key, sentMs, copyOf, value, isUnderLease, mayKeep, primary } = answer;
        effects.report({ kind: 'read', id, key, value, isUnderLease });
        // A node that lost its disk has a longer id.
        const node = this.#nodes.indexOf(primary?.split('-')[0] ?? '');
        if (node >= 0) this.#primaries.set(key, node);
        if (mayKeep) this.#hot.answered(connection.node, sentMs);
        if (value === undefined || !mayKeep) return;
        const untilMs = nowMs + this.random.below(MAX_DECODE_MS);
        this.#decoding.push({ key, value, copyOf, connection, stamp: this.stamp(), untilMs });
      }
    }
  }

  #endDecoding(nowMs: number): void {
    this.#decoding = this.#decoding.filter((one) => {
      if (nowMs < one.untilMs) return true;
      const { key, value, copyOf, connection, stamp } = one;
      this.enter(key, { value, copyOf, connection }, stamp, nowMs);
      return false;
    });
  }

  protected enter(key: string, handle: ReadValue, stamp: number, nowMs: number): void {
    const { node } = handle.connection;
    const entry = { handle, valueBytes: 8, node, freshUntilMs: Number.POSITIVE_INFINITY };
    this.near.enter(key, entry, stamp, nowMs);
  }

  #maintain(node: number, nowMs: number, effects: ReaderEffects): void {
    const connection = this.connections[node] ?? this.#connect(node, nowMs);
    if (connection === undefined) return;
    const { id, stream, heardMs } = connection;
    if (nowMs - heardMs >= SILENT_MS || stream.isStuck) {
      this.#leave(connection, nowMs);
      return;
    }
    if (this.random.below(1000) < CLOSE_PERMILLE) {
      this.#leave(connection, nowMs);
      // Otherwise the node hears of it later.
      if (this.random.below(2) === 0) this.send(connection, { kind: 'end' }, nowMs, effects);
      return;
    }
    this.keepAlive(connection, nowMs, effects);
    const segment = stream.again(nowMs);
    if (segment !== undefined)
      this.#transmit(node, { kind: 'near/question', connection: id, segment }, effects);
  }

  #connect(node: number, nowMs: number): NearConnection | undefined {
    if (nowMs < (this.#connectMs[node] as number)) return undefined;
    const connection = {
      id: `${this.#life}/${++this.#connected}`,
      node,
      stream: new ReliableStream<NearQuestion, NearAnswer>(),
      lease: new ReadLease(),
      life: undefined,
      replicas: [],
      heardMs: nowMs,
      beatMs: Number.NEGATIVE_INFINITY,
    };
    this.connections[node] = connection;
    return connection;
  }

  #leave(connection: NearConnection, nowMs: number): void {
    const { node, lease } = connection;
    this.connections[node] = undefined;
    this.#connectMs[node] = nowMs + this.random.below(CONNECT_MS);
    lease.end();
    this.#hot.learn(node, []);
    this.drop(node);
  }

  #beat(connection: NearConnection, nowMs: number, effects: ReaderEffects): void {
    connection.beatMs = nowMs;
    const { pushes } = connection.lease;
    this.send(connection, { kind: 'beat', sentMs: nowMs, pushes }, nowMs, effects);
  }

  protected send(
    connection: NearConnection,
    question: NearQuestion,
    nowMs: number,
    effects: ReaderEffects,
  ): void {
    const { id, node, stream } = connection;
    const segment = stream.next(question, nowMs);
    this.#transmit(node, { kind: 'near/question', connection: id, segment }, effects);
  }

  #transmit(node: number, body: Envelope['body'], effects: ReaderEffects): void {
    effects.send(`@${this.#nodes[node]}`, { life: this.#life, body });
  }
}
