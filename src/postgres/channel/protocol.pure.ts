/**
 * The protocol of the channel, as one process runs it. It has no timer or socket. test/sim/channel/mutants.ts lists its rules.
 *
 *   a writer                     the reader of the log                  a process that is reading
 *      │                                  │ <──────────────────────────── lease
 *      │                                  │ grant ──────────────────────> serves results from its memory
 *      │ flag ──────────────────────────────────────────────────────────> reads of those rows wait
 *      │ <─────────────────────────────────────────────────────────────── ack
 *      │ COMMIT, and a mark ────────────> │ deletes the tags
 *      │                                  │ tags ───────────────────────> drops its results
 *      │ <─────────────────────── confirm │ <──────────────────────────── ack
 *      │ lower ─────────────────────────────────────────────────────────> reads go on
 *
 * A *lease* begins when its request comes back, and ends LEASE_MS after that was sent. Until then, the process knows the flag of every
 * write that has been sent to PostgreSQL (see deliveries.pure.ts). Leases and flags therefore need no reader. But if every process
 * renewed its lease that way, each would wake all others. One that has a grant asks the reader instead, which publishes such requests together.
 *
 *   down ──subscribed──> open ──the connection is lost──> down
 *   down, open ──the server refuses the channel──> absent ──subscribed──> open
 *
 * While the channel is down, flags can be missed, so reads do not use the cache. While it is absent, they use it without flags.
 */
import { Deliveries, HELD_MS, LEASE_MS } from './deliveries.pure.js';
import { EVERY_TABLE, FLAG_MS, type Flag, Flags } from './flags.pure.js';
import { Grants } from './grants.pure.js';
import type { Broadcast, GrantFacts, Message, Numbered, Reply } from './messages.pure.js';
import { UnreadTables } from './unread-tables.pure.js';

const RENEW_MS = 130;
/** The reader collects requests for a renewal for this long. */
export const COLLECT_MS = 60;
/** The interval of the ticks while somebody waits. */
const TICK_MS = 10;
/** A process keeps its lease for this long after its last read, so that the first read of a request needs no round trip. */
const LINGER_MS = 2_000;
/** How long a write and a read wait for the server. After that, no further one waits until the server has answered. */
const WRITE_ANSWER_MS = 500;
const READ_ANSWER_MS = 250;
/** A writer relies on its flag for this long, which allows for a slow clock. It renews the flag well before that if it still needs it. */
const COVERED_MS = 0.9 * FLAG_MS;
const RAISE_AGAIN_MS = FLAG_MS / 3;
/** The flag that a process assumes when it subscribes or has to do without the channel, because it has missed some. */
const JOINED = 'joined';

export interface Port {
  broadcast(message: Broadcast): void;
  reply(process: string, message: Reply): void;
  /** Drops the results with these tags from the memory of this process, or all of them. */
  drop(tags: readonly string[] | undefined): void;
  onConfirmation(text: string): void;
  /** Sends a mark. `onConfirmed` is not called if that fails. */
  mark(onConfirmed: () => void): void;
}

/** A flag of this process. */
interface OwnFlag {
  readonly number: number;
  readonly entries: readonly string[];
  /** While this is true, a write that the flag covers needs no mark. */
  stands: boolean;
  /** The number of writes that still need the flag. While it stands, all finished writes together count as one more. */
  users: number;
  raisedMs: number;
  /** Every process knows the flag for a commit before this time. */
  coversUntilMs: number;
}

/** One write of this process. */
export interface OwnWrite {
  readonly flag: OwnFlag;
  isLowered: boolean;
}

interface WaitingRead {
  readonly startMs: number;
  readonly done: (hasAllFlags: boolean) => void;
}

export class Protocol {
  state: 'down' | 'open' | 'absent' = 'down';
  leasedUntilMs = Number.NEGATIVE_INFINITY;
  /** Results may be served from memory before this time. */
  grantedUntilMs = Number.NEGATIVE_INFINITY;
  readonly flags = new Flags();
  readonly grants = new Grants();
  readonly #self: string;
  readonly #port: Port;
  readonly #deliveries = new Deliveries();
  readonly #reads = new Set<WaitingRead>();
  readonly #unread = new UnreadTables<OwnFlag>();
  /** The writes whose statements are running. */
  readonly #running = new Set<OwnWrite>();
  /** The messages with tags that may not have been applied everywhere, by their counts, with those who wait for them. */
  readonly #unapplied = new Map<number, (() => void)[]>();
  /** The requests for a renewal that this process has collected as the reader, and when it publishes them. */
  #renewals: { readonly askedMs: Record<string, number>; readonly dueMs: number } | undefined;
  #wasOpen = false;
  /** What the latest grant has said. */
  #hasLoaders = true;
  /** The answers to requests from before this time are ignored. */
  #grantsEndedMs = Number.NEGATIVE_INFINITY;
  #usedMs = Number.NEGATIVE_INFINITY;
  #askedMs = Number.NEGATIVE_INFINITY;
  /** The kinds of calls that have timed out since the server last answered. */
  readonly #inVain = new Set<'read' | 'write'>();
  #number = 0;
  /** How many messages with tags this process has sent or left out. */
  #sentTags = 0;
  /** The sender of the latest grant, and how many of its messages with tags this process has applied without a gap. */
  #grantor: { readonly process: string; count: number } | undefined;

  constructor(self: string, port: Port) {
    this.#self = self;
    this.#port = port;
  }

  get hasWaits(): boolean {
    return this.#reads.size > 0 || !this.#deliveries.isEmpty;
  }

  /** Returns when `tick` should be called next, or infinity. Any other method can make that earlier. */
  dueMs(nowMs: number): number {
    if (this.hasWaits) return nowMs + TICK_MS;
    const renews = this.#running.size > 0 || nowMs < this.#usedMs + LINGER_MS;
    const renewalMs = (this.#askedMs + RENEW_MS > nowMs ? this.#askedMs : nowMs) + RENEW_MS;
    return Math.min(
      this.#renewals?.dueMs ?? Number.POSITIVE_INFINITY,
      renews ? renewalMs : Number.POSITIVE_INFINITY,
    );
  }

  /** @param isFirst True if no other process can have used the channel. */
  onOpen(isFirst: boolean, nowMs: number): void {
    this.state = 'open';
    this.#wasOpen = true;
    this.#inVain.clear();
    if (!isFirst) {
      this.#deliveries.onSubscribed(nowMs);
      this.assumeMissedFlags(nowMs);
      this.endGrants(undefined, nowMs);
    }
    for (const message of this.#deliveries.unreturned()) this.#port.broadcast(message);
    this.tick(nowMs);
  }

  /** @param nowMs Omit it if the process has not sent a mark yet, or is closing. It then cannot have missed a flag that matters. */
  onClose(state: 'down' | 'absent', nowMs?: number): void {
    // Until the reader learns that this process has lost the channel, others go on writing under flags that it does not receive.
    if (nowMs !== undefined && state === 'absent' && this.state !== state) this.assumeMissedFlags(nowMs);
    this.state = state;
    this.leasedUntilMs = this.grantedUntilMs = this.#askedMs = Number.NEGATIVE_INFINITY;
    this.#endReads(() => true, state === 'absent');
    if (this.#isAlwaysAbsent) this.#deliveries.giveUp();
  }

  /** Ends all waits, because the process is leaving. It confirms no further marks. */
  close(): void {
    this.#wasOpen = false;
    this.onClose('absent');
  }

  tick(nowMs: number): void {
    if (this.#reads.size > 0 || nowMs < this.#usedMs + LINGER_MS) this.#renewLease(nowMs);
    for (const { flag } of this.#running) if (this.isDue(flag, nowMs)) this.#announce(flag, nowMs, () => {});
    if (this.#endReads(({ startMs }) => nowMs >= startMs + READ_ANSWER_MS, false)) this.#inVain.add('read');
    this.#publishRenewals(nowMs);
    this.#deliveries.tick(nowMs);
  }

  /** Call this when a read begins. Returns true if `flags` has all flags that concern it. */
  use(nowMs: number): boolean {
    this.#usedMs = nowMs;
    this.#renewLease(nowMs);
    return nowMs < this.leasedUntilMs || this.state === 'absent';
  }

  /** Call this if `use` has returned false. */
  awaitLease(nowMs: number, done: WaitingRead['done']): void {
    if (this.state !== 'open' || this.#inVain.size > 0) done(false);
    else this.#reads.add({ startMs: nowMs, done });
  }

  /** Call this before a read waits for these flags. `gain` is what its hit would save. */
  askToLower(flags: readonly Flag[], gain: number, nowMs: number): void {
    for (const flag of flags) {
      if (!flag.isUp || !flag.onLostHit(gain, nowMs)) continue;
      const [writer, number] = flag.id.split(' ');
      this.#port.reply(writer, { kind: 'ask', flag: Number(number) });
    }
  }

  /** Raises a flag, or uses one that stands, and keeps it up until `end` is called. `done` is called when the write may be sent. */
  raise(entries: readonly string[], nowMs: number, done: () => void): OwnWrite {
    const guess = this.#unread.onWrite(entries);
    const flag =
      guess === undefined || this.mayHaveLoaders(nowMs)
        ? this.#createFlag(entries, false)
        : (guess.flag ??= this.#createFlag(guess.tables, true));
    const write = { flag, isLowered: false };
    flag.users++;
    this.#running.add(write);
    if (nowMs + COVERED_MS - RAISE_AGAIN_MS < flag.coversUntilMs) done();
    else this.#announce(flag, nowMs, done);
    return write;
  }

  /** Call this when the write has ended. If it has outlasted its flag, that is raised again before `done` is called. */
  end(write: OwnWrite, nowMs: number, done: () => void): void {
    this.#running.delete(write);
    if (nowMs < write.flag.coversUntilMs) done();
    else this.#announce(write.flag, nowMs, done);
  }

  /** Call this when the write has ended. A grant without loaders also says that no process does without the channel. */
  needsMark({ flag }: OwnWrite, nowMs: number): boolean {
    return !flag.stands || nowMs >= flag.coversUntilMs || this.mayHaveLoaders(nowMs);
  }

  /** Call this once a mark from after the write has been confirmed, if it needs none, or if nothing was committed. */
  lower(write: OwnWrite): void {
    this.#running.delete(write);
    if (!write.isLowered) this.release(write.flag);
    write.isLowered = true;
  }

  /**
   * Makes all processes drop the results with these tags, or all results. Call it only after the cache has acknowledged the deletes,
   * because a process could otherwise fetch an old result again.
   *
   * @param giveUpMs From when the message need not arrive. The default holds for the reader.
   */
  invalidate(tags: readonly string[] | undefined, nowMs: number, giveUpMs = this.grants.endMs): void {
    const count = ++this.#sentTags;
    if (tags !== undefined && this.grants.areUnused(nowMs)) return;
    const message = { kind: 'tags', number: ++this.#number, count, ...(tags && { tags }) } as const;
    this.#unapplied.set(count, []);
    // A later grant has a higher count, so a process that misses this message notices that.
    this.#deliver(message, giveUpMs, () => {
      const waiters = this.#unapplied.get(count) ?? [];
      this.#unapplied.delete(count);
      for (const waiter of waiters) this.afterApplied(waiter, count);
    });
  }

  /** Calls `done` when no process can serve a result from its memory that `invalidate` has named so far. A confirmation waits for that. */
  afterApplied(done: () => void, upToCount = this.#sentTags): void {
    const waiters = [...this.#unapplied].findLast(([count]) => count <= upToCount)?.[1];
    if (waiters === undefined) done();
    else waiters.push(done);
  }

  /** Call this when this process becomes the reader. Its predecessor may have deleted tags without publishing them. */
  beginTerm(isTakeover: boolean, nowMs: number): void {
    this.grants.beginTerm(isTakeover, nowMs);
    this.invalidate(undefined, nowMs);
  }

  /** The reader calls this before it confirms the mark of a process without a channel. It returns true if that ends the grants. */
  onOutsider(nowMs: number): boolean {
    const isNew = this.grants.onOutsider(nowMs);
    if (isNew) this.invalidate(undefined, nowMs);
    return isNew;
  }

  /** Works like `onOutsider`, for a process that runs followed loaders. */
  onLoaders(nowMs: number): boolean {
    const isNew = this.grants.onLoaders(nowMs);
    if (isNew) this.invalidate(undefined, nowMs);
    return isNew;
  }

  /** Returns false if no process can have begun a followed load. Like a read, it asks for the grant that tells. */
  mayHaveLoaders(nowMs: number): boolean {
    this.use(nowMs);
    return this.#hasLoaders || nowMs >= this.grantedUntilMs;
  }

  receive(sender: string, message: Message, nowMs: number): void {
    if (sender === this.#self) this.#inVain.clear();
    if (message.kind === 'lease') this.#onRequest(sender, message.askedMs, nowMs);
    else if (message.kind === 'grant') this.#onGrant(sender, message.askedMs, message);
    else if (message.kind === 'renew') this.#collect(sender, message.askedMs, nowMs);
    else if (message.kind === 'renewals') this.onRenewals(sender, message, nowMs);
    else if (message.kind === 'leave') this.#onLeft(sender, nowMs);
    else if (message.kind === 'flag' || message.kind === 'tags') this.#onNumbered(sender, message, nowMs);
    else if (message.kind === 'ack') this.#deliveries.onAcknowledged(sender, message.number, nowMs);
    else if (message.kind === 'lower') this.flags.lower(`${sender} ${message.flag}`);
    else if (message.kind === 'ask') this.#onAsked(message.flag);
    else if (message.kind === 'confirm') this.#port.onConfirmation(message.text);
  }

  // The next six methods are public so that mutants can override them.

  release(flag: OwnFlag): void {
    if (--flag.users > 0) return;
    this.flags.lower(`${this.#self} ${flag.number}`);
    if (this.state === 'open') this.#port.broadcast({ kind: 'lower', flag: flag.number });
  }

  onRenewals(reader: string, message: Broadcast & { kind: 'renewals' }, nowMs: number): void {
    for (const [process, askedMs] of Object.entries(message.askedMs)) {
      if (process === this.#self) this.#onGrant(reader, askedMs, message);
      this.#onLease(process, askedMs, nowMs);
    }
  }

  assumeMissedFlags(nowMs: number): void {
    this.flags.raise(JOINED, [EVERY_TABLE], nowMs);
  }

  /**
   * Ends the grant of this process, and any that is on its way. Unless this process has asked for that itself, it may have been replaced
   * as the reader, so it also stops giving grants. Without `sender`, it has just subscribed, and may have missed such a message.
   */
  endGrants(sender: string | undefined, nowMs: number): void {
    this.grantedUntilMs = Number.NEGATIVE_INFINITY;
    this.#grantsEndedMs = nowMs;
    if (sender !== this.#self) this.grants.pause(nowMs);
  }

  /** A flag on every table is not renewed, because a long statement would turn off the whole cache. */
  isDue({ entries, raisedMs }: OwnFlag, nowMs: number): boolean {
    return nowMs >= raisedMs + RAISE_AGAIN_MS && !entries.includes(EVERY_TABLE);
  }

  hasAllTags(grantor: string, count: number): boolean {
    return this.#grantor?.process === grantor && this.#grantor.count === count;
  }

  /** Only a process that has never had the channel waits for nobody. Any other may have given grants, or inherited them as the spare. */
  get #isAlwaysAbsent(): boolean {
    return this.state === 'absent' && !this.#wasOpen;
  }

  #renewLease(nowMs: number): void {
    if (nowMs < this.#askedMs + RENEW_MS || this.state !== 'open') return;
    this.#askedMs = nowMs;
    const reader = nowMs + COLLECT_MS < this.grantedUntilMs ? this.#grantor?.process : undefined;
    if (reader === undefined) this.#port.broadcast({ kind: 'lease', askedMs: nowMs });
    else this.#port.reply(reader, { kind: 'renew', askedMs: nowMs });
  }

  #collect(sender: string, askedMs: number, nowMs: number): void {
    this.#renewals ??= { askedMs: {}, dueMs: nowMs + COLLECT_MS };
    this.#renewals.askedMs[sender] = askedMs;
  }

  #publishRenewals(nowMs: number): void {
    const { askedMs, dueMs = Number.POSITIVE_INFINITY } = this.#renewals ?? {};
    if (askedMs === undefined || nowMs < dueMs) return;
    this.#renewals = undefined;
    const facts = this.#grant(nowMs);
    if (facts !== undefined) this.#port.broadcast({ kind: 'renewals', askedMs, ...facts });
  }

  /** Returns undefined unless this process may give a grant. */
  #grant(nowMs: number): GrantFacts | undefined {
    if (this.state !== 'open' || !this.grants.give(nowMs)) return undefined;
    return {
      count: this.#sentTags,
      hasFlags: this.flags.up.length > 0,
      hasLoaders: this.grants.hasLoaders(nowMs),
    };
  }

  #createFlag(entries: readonly string[], stands: boolean): OwnFlag {
    const never = Number.NEGATIVE_INFINITY;
    return {
      number: ++this.#number,
      entries,
      stands,
      users: stands ? 1 : 0,
      raisedMs: never,
      coversUntilMs: never,
    };
  }

  #onAsked(number: number): void {
    const flag = this.#unread.onAsked(number);
    if (flag === undefined) return;
    flag.stands = false;
    this.#port.mark(() => this.release(flag));
  }

  #announce(flag: OwnFlag, nowMs: number, done: () => void): void {
    const { number, entries, stands } = flag;
    flag.raisedMs = nowMs;
    this.flags.raise(`${this.#self} ${number}`, entries, nowMs, stands);
    const message = {
      kind: 'flag',
      number: ++this.#number,
      flag: number,
      entries,
      ...(stands && { stands }),
    } as const;
    const mayWait = !this.#inVain.has('write');
    this.#deliver(message, nowMs + WRITE_ANSWER_MS, (isDelivered) => {
      if (isDelivered) flag.coversUntilMs = Math.max(flag.coversUntilMs, nowMs + COVERED_MS);
      else this.#inVain.add('write');
      if (mayWait) done();
    });
    if (!mayWait) done();
  }

  #deliver(message: Numbered, giveUpMs: number, done: (isDelivered: boolean) => void): void {
    if (this.#isAlwaysAbsent) return void done(false);
    this.#deliveries.add({ message, giveUpMs, done });
    if (this.state === 'open') this.#port.broadcast(message);
  }

  #onRequest(sender: string, askedMs: number, nowMs: number): void {
    this.#onLease(sender, askedMs, nowMs);
    const facts = this.#grant(nowMs);
    if (facts !== undefined) this.#port.reply(sender, { kind: 'grant', askedMs, ...facts });
  }

  #onLease(holder: string, askedMs: number, nowMs: number): void {
    if (holder !== this.#self) return void this.#deliveries.onLease(holder, nowMs);
    this.leasedUntilMs = Math.max(this.leasedUntilMs, askedMs + LEASE_MS);
    this.#endReads(({ startMs }) => startMs < this.leasedUntilMs, true);
  }

  #onLeft(process: string, nowMs: number): void {
    delete this.#renewals?.askedMs[process];
    this.#deliveries.onLeft(process, nowMs);
  }

  #onGrant(sender: string, askedMs: number, { count, hasFlags, hasLoaders }: GrantFacts): void {
    // The answer to a request from before this subscription would also say nothing about the flags that were missed.
    if (askedMs < this.#grantsEndedMs) return;
    if (!this.hasAllTags(sender, count)) this.#port.drop(undefined);
    this.#grantor = { process: sender, count };
    this.grantedUntilMs = Math.max(this.grantedUntilMs, askedMs + LEASE_MS);
    this.#hasLoaders = hasLoaders;
    if (!hasFlags) this.flags.lower(JOINED);
  }

  #onNumbered(sender: string, message: Numbered, nowMs: number): void {
    if (message.kind === 'tags') {
      const grantor = this.#grantor;
      if (grantor?.process === sender && grantor.count + 1 === message.count) grantor.count++;
      if (message.tags === undefined) this.endGrants(sender, nowMs);
      this.#port.drop(message.tags);
    } else if (sender !== this.#self)
      this.flags.raise(`${sender} ${message.flag}`, message.entries, nowMs, message.stands);
    if (sender === this.#self) this.#deliveries.onReturned(message.number, nowMs);
    else if (nowMs < this.#askedMs + 2 * HELD_MS)
      this.#port.reply(sender, { kind: 'ack', number: message.number });
  }

  /** Returns true if any read has ended. */
  #endReads(isOver: (read: WaitingRead) => boolean, hasAllFlags: boolean): boolean {
    const ended = [...this.#reads].filter(isOver);
    for (const read of ended) this.#reads.delete(read);
    for (const read of ended) read.done(hasAllFlags);
    return ended.length > 0;
  }
}
