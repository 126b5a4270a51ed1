/**
 * The callers of a client process. For each shard there is a setter, a deleter and a reader, each with its own
 * connections and one operation at a time. The reader asks the primary first, then other copies. A write is sent in
 * one packet between two requests for the epoch: if both answers are equal it was executed in that epoch.
 */

import type { Plain } from '../harness/frames.js';
import { nowNs, type Rows } from '../harness/rows.js';
import type { Seeded } from '../harness/seeded.js';
import { HOT, keysOfShard, type MemberCommands, memberCommandsOf, nameOf, OWN, shardOf } from './keys.js';
import { Links, NoAnswer, type NodeAddress, Unreachable } from './links.js';
import { LOCK_MS, TAKE_LOCKS, type TakenLock } from './locks.js';
import { DELETE, DONE, READ, REFUSED, rowOf, UNKNOWN, UNSURE, WRITE } from './operations.js';

export interface Load {
  readonly nodes: readonly NodeAddress[];
  /** One per shard. */
  readonly tags: readonly string[];
  readonly client: number;
  readonly clients: number;
  readonly password: string;
  /** Redis does not mark reads that may be stale. */
  readonly isRedis: boolean;
  /** Adds a caller for each shard that takes locks with a script. */
  readonly takesLocks: boolean;
  /** Stores half of the keys as members of collections. */
  readonly usesCollections: boolean;
}

/** Between two operations, and after a refused one. It limits the accuracy of gaps. */
const PAUSE_MS = 10;
const WRITE_MS = 500;
/** A delete waits for all copies. */
const DELETE_MS = 2000;
/** After that the reader asks another copy. */
const READ_MS = 150;
/** For thousands of keys on a busy machine, and for a single answer. */
const AUDIT_MS = 30_000;
const AUDITED_MS = 5000;
const AUDITED_AT_ONCE = 100;
/** Per client. */
const VALUES = 1e9;

const EPOCH = ['CLUSTER', 'INFO'];

/** Different unexpected errors that are reported. */
const MAX_ERRORS = 8;

export class Callers {
  readonly errors = new Set<string>();
  /** The locks that have not been reported yet. */
  readonly locks: TakenLock[] = [];
  readonly #load: Load;
  readonly #rows: Rows;
  readonly #random: Seeded;
  readonly #greeting: readonly (readonly string[])[];
  readonly #perShard: number;
  #lastValue: number;
  #isStopping = false;

  constructor(load: Load, rows: Rows, random: Seeded) {
    this.#load = load;
    this.#rows = rows;
    this.#random = random;
    this.#perShard = keysOfShard(load.clients);
    this.#lastValue = (load.client + 1) * VALUES;
    const { password, isRedis } = load;
    // Otherwise a replica of Redis would redirect reads.
    this.#greeting = [...(password === '' ? [] : [['AUTH', password]]), ...(isRedis ? [] : [['READONLY']])];
  }

  /** Resolves when all open operations have ended. */
  async run(): Promise<void> {
    const callers = this.#load.tags.flatMap((_, shard) => [
      this.#repeat((links, at) => this.#write(links, at, this.#own(shard), WRITE)),
      this.#repeat((links, at) => {
        const isDelete = this.#random.chance(0.4);
        const key = this.#random.chance(0.6) ? this.#hot(shard) : this.#own(shard, isDelete ? 0 : 1);
        return this.#write(links, at, key, isDelete ? DELETE : WRITE);
      }),
      this.#repeat((links, at) => this.#read(links, at, this.#hot(shard))),
      ...(this.#load.takesLocks ? [this.#takeLocks(shard)] : []),
    ]);
    await Promise.all(callers);
  }

  stop(): void {
    this.#isStopping = true;
  }

  /**
   * Reads these keys of one shard at their primary, and resolves with whether that was possible. The checker ignores a
   * reply that may be stale, so after such a reply from a replica or a former primary, the audit asks another node.
   */
  async audit(keys: readonly number[]): Promise<boolean> {
    const links = new Links(this.#load.nodes, this.#greeting);
    const untilMs = performance.now() + AUDIT_MS;
    let node = 0;
    let at = 0;
    while (at < keys.length && performance.now() < untilMs) {
      const some = keys.slice(at, at + AUDITED_AT_ONCE);
      const startNs = nowNs();
      try {
        await links.reach(node);
        const seen = await this.#readAll(links, node, some, AUDITED_MS);
        const moved = seen.find((one) => typeof one === 'string');
        if (moved !== undefined) node = this.#elsewhere(links, node, moved);
        else if (seen.some((one) => !(one as Seen).isSure)) node = links.after(node);
        else {
          const endNs = nowNs();
          for (const [i, key] of some.entries()) this.#tellRead(key, seen[i] as Seen, startNs, endNs, node);
          at += some.length;
        }
      } catch (error) {
        if (!(error instanceof Unreachable || error instanceof NoAnswer)) throw error;
        node = links.after(node);
      }
    }
    links.close();
    return at === keys.length;
  }

  async #repeat(one: (links: Links, node: number) => Promise<number>): Promise<void> {
    const links = new Links(this.#load.nodes, this.#greeting);
    // As cluster clients do.
    await Promise.allSettled(this.#load.nodes.map((_, number) => links.reach(number)));
    let node = 0;
    while (!this.#isStopping) {
      try {
        node = await one(links, node);
      } catch (error) {
        if (!(error instanceof Unreachable || error instanceof NoAnswer)) throw error;
        node = links.after(node);
      }
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
    links.close();
  }

  readonly #nextOwn = new Map<number, number>();

  /** The next key of its own, or the last one. */
  #own(shard: number, step = 1): number {
    const next = (this.#nextOwn.get(shard) ?? 0) + step;
    this.#nextOwn.set(shard, next);
    return shard * this.#perShard + HOT + this.#load.client * OWN + (next % OWN);
  }

  #hot(shard: number): number {
    return shard * this.#perShard + this.#random.below(HOT);
  }

  #nameOf(key: number): string {
    return nameOf(key, this.#perShard, this.#load.tags);
  }

  #memberOf(key: number): MemberCommands | undefined {
    const { usesCollections, tags } = this.#load;
    return usesCollections ? memberCommandsOf(key, tags[shardOf(key, this.#perShard)]) : undefined;
  }

  /** Resolves with the node for the next request. */
  async #write(links: Links, node: number, key: number, kind: number): Promise<number> {
    await links.reach(node);
    const value = kind === WRITE ? ++this.#lastValue : 0;
    const name = this.#nameOf(key);
    const member = this.#memberOf(key);
    const command =
      kind === WRITE
        ? (member?.write(value) ?? ['SET', name, String(value)])
        : (member?.remove ?? ['DEL', name]);
    const startNs = nowNs();
    const tell = (outcome: number, epoch: number) =>
      this.#rows.add(...rowOf({ kind, key, value, startNs, endNs: nowNs(), outcome, node, epoch }));
    let replies: readonly Plain[];
    try {
      replies = await links.ask(node, [EPOCH, command, EPOCH], kind === WRITE ? WRITE_MS : DELETE_MS);
    } catch (error) {
      tell(UNKNOWN, 0);
      throw error;
    }
    const [before, reply, after] = replies;
    const text = String(reply);
    if (!text.startsWith('-')) {
      const epoch = this.#epochOf(before);
      tell(DONE, epoch === this.#epochOf(after) ? epoch : 0);
      return node;
    }
    tell(isRefusal(text) ? REFUSED : UNKNOWN, 0);
    return this.#elsewhere(links, node, text);
  }

  /**
   * Each call asks for a new lock, and competes for the previous two, which a failover would be the most likely to lose.
   * Each client has its own series of locks, so that a client which is cut off with a primary also gets new ones.
   */
  #takeLocks(shard: number): Promise<void> {
    let first = 0;
    return this.#repeat(async (links, node) => {
      await links.reach(node);
      const names = [0, 1, 2].map(
        (i) => `{${this.#load.tags[shard]}}:lock:${this.#load.client}:${first + i}`,
      );
      const startNs = nowNs();
      const [reply] = await links.ask(
        node,
        [['EVAL', TAKE_LOCKS, '3', ...names, String(LOCK_MS)]],
        DELETE_MS,
      );
      if (!Array.isArray(reply)) return this.#elsewhere(links, node, String(reply));
      for (const name of reply) this.locks.push({ shard, name, node, startNs, endNs: nowNs() });
      first++;
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
      return node;
    });
  }

  #epochOf(info: Plain): number {
    const field = this.#load.isRedis ? /cluster_my_epoch:(\d+)/ : /cluster_topology_version:(\d+)/;
    return Number(field.exec(String(info))?.[1] ?? 0);
  }

  /** At the primary, then at other copies, until one answers. */
  async #read(links: Links, node: number, key: number): Promise<number> {
    const startNs = nowNs();
    if (links.isAvoided(node)) node = links.after(node);
    while (!this.#isStopping) {
      try {
        await links.reach(node);
        const [seen] = await this.#readAll(links, node, [key], READ_MS);
        if (typeof seen !== 'string') {
          this.#tellRead(key, seen, startNs, nowNs(), node);
          // Another node knows the primary.
          return seen.isSure ? node : links.after(node);
        }
        node = this.#elsewhere(links, node, seen);
      } catch (error) {
        if (!(error instanceof Unreachable || error instanceof NoAnswer)) throw error;
        node = links.after(node);
      }
    }
    return node;
  }

  /** The reply with a member does not say whether it may be stale, so it is read between two reads of a string, which do. */
  async #readAll(
    links: Links,
    node: number,
    keys: readonly number[],
    timeoutMs: number,
  ): Promise<(Seen | string)[]> {
    const reads = keys.map((key) => {
      const [read, member] = [this.#readOf(key), this.#memberOf(key)];
      return member === undefined ? [read] : [read, member.read, read];
    });
    const replies = [...(await links.ask(node, reads.flat(), timeoutMs))];
    return reads.map(({ length }) => {
      const own = replies.splice(0, length);
      return length === 1 ? this.#seen(own[0]) : this.#seenMember(own);
    });
  }

  #seenMember([first, reply, last]: readonly Plain[]): Seen | string {
    const [before, after] = [this.#seen(first), this.#seen(last)];
    if (typeof before === 'string') return before;
    if (typeof after === 'string') return after;
    if (typeof reply === 'string' && reply.startsWith('-')) return reply;
    // If a removed member has returned to a set beside the current one, their sum is a value that nobody has written.
    const parts: readonly Plain[] = Array.isArray(reply) ? reply : [reply];
    const value = parts.reduce((sum: number, part) => sum + Number(part), 0);
    return { value, isSure: before.isSure && after.isSure };
  }

  #readOf(key: number): readonly string[] {
    const name = this.#nameOf(key);
    return this.#load.isRedis ? ['GET', name] : ['LEASE.GET', name, 'NOLEASE'];
  }

  /** The error text if nothing was read. */
  #seen(reply: Plain): Seen | string {
    if (typeof reply === 'string' && reply.startsWith('-')) return reply;
    if (this.#load.isRedis) return { value: Number(reply ?? 0), isSure: true };
    const parts = reply as readonly Plain[];
    if (parts[0] === 'hit') return { value: Number(parts[1]), isSure: parts.length === 4 };
    return { value: 0, isSure: parts.length === 1 };
  }

  #tellRead(key: number, { value, isSure }: Seen, startNs: number, endNs: number, node: number): void {
    const outcome = isSure ? DONE : UNSURE;
    this.#rows.add(...rowOf({ kind: READ, key, value, startNs, endNs, outcome, node, epoch: 0 }));
  }

  /** The node that the error names, unless that did not answer recently. */
  #elsewhere(links: Links, node: number, text: string): number {
    if (!isRefusal(text) && !text.startsWith('-UNCERTAIN ') && this.errors.size < MAX_ERRORS)
      this.errors.add(text);
    const named = /^-MOVED \d+ (\S+)/.exec(text)?.[1];
    const next = named === undefined ? -1 : links.named(named);
    return next < 0 || links.isAvoided(next) ? links.after(node) : next;
  }
}

interface Seen {
  readonly value: number;
  readonly isSure: boolean;
}

function isRefusal(text: string): boolean {
  return /^-(MOVED|CLUSTERDOWN|READONLY|MASTERDOWN|LOADING|CUTOFF) /.test(text);
}
