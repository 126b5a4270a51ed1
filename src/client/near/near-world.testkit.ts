/**
 * Simulates a client with a near cache, and two nodes that track which keys the client has read.
 *
 *   client --requests--> node    The node executes reads in order and tracks their keys. The next write to a tracked
 *                                key pushes one invalidation.
 *   client <--stream---- node    Replies and invalidations arrive in the order in which the node produced them.
 *
 * The client reads the stream, decodes each reply in a later step, and then stores the value in the near cache. A value
 * is the version that its key had when the node executed the read. When a connection is cut, the messages in both
 * directions are lost, and the node forgets which keys it was tracking. The client only notices this later, and
 * receives nothing from that node in the meantime.
 *
 * The `flaw` parameter makes the client break one of its rules, to show that the checks detect this.
 */
import assert from 'node:assert/strict';
import { MIN_NEAR_BYTES, NearCache } from './table/near-cache.pure.js';
import { verifyNearCache } from './table/near-checks.testkit.js';
import type { Stamp } from './table/near-race-guard.pure.js';

export type Flaw = 'none' | 'stamp drawn when decoded' | 'cut not reported' | 'flush of a node ignored';

/** Node 0 stores the even keys and node 1 the odd ones. The client has one connection to each node. */
export const NODES = 2;
export const KEYS = 5;

export type Step =
  | { readonly op: 'read' | 'write'; readonly key: number; readonly isEarly: boolean }
  | { readonly op: 'execute' | 'deliver' | 'cut' | 'notice' | 'flush'; readonly node: number }
  | { readonly op: 'decode'; readonly at: number };

interface Read {
  readonly key: number;
  /** A stamp that was drawn when the request was sent, or undefined if it will be drawn when the reply arrives. */
  readonly early: Stamp | undefined;
}

type Message =
  | { readonly kind: 'reply'; readonly read: Read; readonly version: number }
  | { readonly kind: 'push'; readonly key: number; readonly version: number }
  | { readonly kind: 'all' };

interface Node {
  requests: Read[];
  stream: Message[];
  readonly tracked: Set<number>;
  isCut: boolean;
}

interface Version {
  readonly version: number;
}

const YEARS_MS = 1e12;

export class NearWorld {
  readonly near = new NearCache<Version>(MIN_NEAR_BYTES);
  readonly #flaw: Flaw;
  readonly #versions = new Array<number>(KEYS).fill(1);
  /** For each key, the version that the most recently received invalidation announced. */
  readonly #pushed = new Array<number>(KEYS).fill(1);
  readonly #nodes: Node[] = Array.from({ length: NODES }, () => ({
    requests: [],
    stream: [],
    tracked: new Set<number>(),
    isCut: false,
  }));
  #decoding: { key: number; version: number; stamp: Stamp | undefined }[] = [];

  constructor(flaw: Flaw) {
    this.#flaw = flaw;
  }

  take(step: Step): void {
    switch (step.op) {
      case 'read':
        this.#read(step.key, step.isEarly);
        break;
      case 'write':
        this.#write(step.key);
        break;
      case 'execute':
        this.#execute(step.node);
        break;
      case 'deliver':
        this.#deliver(step.node);
        break;
      case 'decode':
        this.#decode(step.at);
        break;
      case 'cut':
        this.#cut(this.#nodes[step.node]);
        break;
      case 'notice':
        this.#notice(step.node);
        break;
      case 'flush':
        this.#flush(step.node);
        break;
    }
    verifyNearCache(this.near);
  }

  /** Delivers all messages in flight, and then checks that the near cache agrees with the nodes. */
  settle(): void {
    for (let node = 0; node < NODES; node++) {
      this.#notice(node);
      while (this.#nodes[node].requests.length > 0) this.#execute(node);
      while (this.#nodes[node].stream.length > 0) this.#deliver(node);
    }
    while (this.#decoding.length > 0) this.#decode(0);
    for (let key = 0; key < KEYS; key++) {
      const near = this.near.get(String(key), 0);
      if (near !== undefined) assert.equal(near.version, this.#versions[key], `key ${key} stays stale`);
    }
  }

  #read(key: number, isEarly: boolean): void {
    const near = this.near.get(String(key), 0);
    if (near !== undefined) {
      assert.ok(
        near.version >= this.#pushed[key],
        `key ${key} was served after its invalidation had arrived`,
      );
      return;
    }
    this.#nodes[key % NODES].requests.push({ key, early: isEarly ? this.near.stamp() : undefined });
  }

  #write(key: number): void {
    const version = ++this.#versions[key];
    const node = this.#nodes[key % NODES];
    if (node.tracked.delete(key)) node.stream.push({ kind: 'push', key, version });
  }

  #execute(at: number): void {
    const node = this.#nodes[at];
    const read = node.requests.shift();
    if (read === undefined || node.isCut) return;
    node.tracked.add(read.key);
    node.stream.push({ kind: 'reply', read, version: this.#versions[read.key] });
  }

  #deliver(at: number): void {
    const message = this.#nodes[at].stream.shift();
    if (message === undefined) return;
    if (message.kind === 'reply') {
      const { key, early } = message.read;
      const isLate = this.#flaw === 'stamp drawn when decoded';
      const stamp = isLate ? undefined : (early ?? this.near.stamp());
      this.#decoding.push({ key, version: message.version, stamp });
    } else if (message.kind === 'push') {
      this.near.invalidate(String(message.key));
      this.#pushed[message.key] = message.version;
    } else {
      this.near.invalidateAll();
    }
  }

  #decode(at: number): void {
    const [reply] = this.#decoding.splice(at, 1);
    if (reply === undefined) return;
    const { key, version } = reply;
    const entry = { handle: { version }, valueBytes: 100, node: key % NODES, freshUntilMs: YEARS_MS };
    this.near.enter(String(key), entry, reply.stamp ?? this.near.stamp(), 0);
  }

  #cut(node: Node): void {
    node.isCut = true;
    node.requests = [];
    node.stream = [];
    node.tracked.clear();
  }

  #notice(at: number): void {
    const node = this.#nodes[at];
    if (!node.isCut) return;
    node.isCut = false;
    node.requests = [];
    if (this.#flaw !== 'cut not reported') this.near.flushNode(at);
  }

  /** Changes all keys of the node at once, and reports this with a single invalidation message. */
  #flush(at: number): void {
    const node = this.#nodes[at];
    for (let key = at; key < KEYS; key += NODES) this.#versions[key]++;
    node.tracked.clear();
    if (!node.isCut && this.#flaw !== 'flush of a node ignored') node.stream.push({ kind: 'all' });
  }
}
