/** Runs protocol.pure.ts on the cache's bus. It owns the connection and the timer, and turns the protocol's callbacks into promises. */
import {
  type BusListener,
  leaseClock,
  type MessageBus,
  realQueueMicrotask,
  type Timer,
  type TimeSource,
  within,
} from '../../engines/index.js';
import { widenedToTables } from '../catalog/tags.pure.js';
import { HELD_MS } from './deliveries.pure.js';
import { EVERY_TABLE, type Flag } from './flags.pure.js';
import { formatMessages, type Message, parseMessages } from './messages.pure.js';
import { type OwnWrite, Protocol } from './protocol.pure.js';

/** A read waits for a flag until that is this old, and then goes to the database. */
const READ_WAIT_MS = 50;
/** Every process receives the tags, so a larger number of them is replaced by those of their tables. */
const MAX_TAGS = 500;
/** If the cache works, but the channel has been down for this long, the process does without it. */
const MAX_DOWN_MS = 3_000;

/** Connects to the bus. It is undefined if the cache has none. */
export type JoinBus = ((listener: BusListener) => MessageBus) | undefined;

export interface ChannelListener {
  /** See `Port.drop`. */
  drop(tags: readonly string[] | undefined): void;
  /** Called whenever this process asks for a lease. */
  onRenewal(): void;
  /** Called when a process has asked this one for a grant. */
  onLeaseRequest(): void;
  onConfirmation(text: string): void;
  /** Called when a slot may be free, because another process has left, or has called `reportOverdue`. */
  onVacancy(): void;
  /** See `Port.mark`. */
  mark(onConfirmed: () => void): void;
  /** Called when the process has subscribed, or has given up on that. It needs a mark now, and a later one to end the flag that it assumes. */
  onFlagsMissed(): void;
}

/** The flag of one write. */
export interface RaisedFlag {
  readonly entries: readonly string[];
  /** Resolves when the write may be sent. It is undefined from then on. */
  readonly known: Promise<void> | undefined;
  /** Call this when the statement has ended. It returns a promise if the write must not be answered yet. */
  end(): Promise<void> | undefined;
  /** See `Protocol`. */
  needsMark(): boolean;
  lower(): void;
}

export class Channel {
  readonly protocol: Protocol;
  /** Why the channel is absent, unless that is intended. */
  whyAbsent: string | undefined;
  readonly #self: string;
  readonly #listener: ChannelListener;
  readonly #time: TimeSource;
  readonly #now: () => number;
  readonly #bus: MessageBus | undefined;
  /** The messages of this turn in their order. Without `to`, they are for all processes. */
  readonly #outbox: { readonly to: string | undefined; readonly messages: Message[] }[] = [];
  #timer: (Timer & { readonly dueMs: number; readonly keepsAlive: boolean }) | undefined;
  #downMs: number;
  #localFlags = 0;
  #isClosed = false;

  constructor(self: string, join: JoinBus, listener: ChannelListener, time: TimeSource) {
    this.#self = self;
    this.#listener = listener;
    this.#time = time;
    this.#now = leaseClock(time);
    this.#downMs = this.#now();
    this.protocol = new Protocol(self, {
      broadcast: (message) => this.#send(undefined, message),
      reply: (process, message) => this.#send(process, message),
      drop: (tags) => listener.drop(tags),
      onConfirmation: (text) => listener.onConfirmation(text),
      mark: (onConfirmed) => listener.mark(onConfirmed),
    });
    this.#bus = join?.({
      onOpen: (isFirst) => this.#onOpen(isFirst),
      onClose: (refusal) => this.#onClose(refusal?.message),
      onMessage: (text) => this.#receive(text),
    });
    if (join === undefined) this.protocol.onClose('absent');
  }

  /** Resolves to true once the process has all flags that concern a read. Call it if `protocol.use` has returned false. */
  async lease(maxMs: number): Promise<boolean> {
    const leased = new Promise<boolean>((done) => this.protocol.awaitLease(this.#now(), done));
    this.#schedule();
    return (await (Number.isFinite(maxMs) ? within(this.#time, maxMs, leased) : leased)) === true;
  }

  /** Resolves to true if these flags end within `maxMs`, and before any of them is older than `maxAgeMs`. */
  async untilLowered(flags: readonly Flag[], maxMs: number, maxAgeMs = this.readWaitMs()): Promise<boolean> {
    const endMs = this.#now() + maxMs;
    for (const flag of flags) {
      const leftMs = Math.min(endMs, flag.sinceMs + maxAgeMs) - this.#now();
      if (flag.isUp && leftMs > 0)
        await within(this.#time, leftMs, new Promise<void>((end) => flag.waiters.add(end)));
      if (flag.isUp) return false;
    }
    return true;
  }

  /** Tests override this, so that a busy machine does not change their outcome. */
  readWaitMs(): number {
    return READ_WAIT_MS;
  }

  raise(entries: readonly string[]): RaisedFlag {
    const { protocol } = this;
    let own!: OwnWrite;
    const flag = {
      entries,
      known: this.#wait((done) => {
        own = protocol.raise(entries, this.#now(), done);
      })?.then(() => {
        flag.known = undefined;
      }) as Promise<void> | undefined,
      end: () => this.#wait((done) => protocol.end(own, this.#now(), done)),
      needsMark: () => protocol.needsMark(own, this.#now()),
      lower: () => protocol.lower(own),
    };
    return flag;
  }

  /** Raises a flag on every table in this process alone. It is lowered if `confirmed` resolves to true, and otherwise expires. */
  holdReads(confirmed: Promise<boolean> | undefined): void {
    const { flags } = this.protocol;
    const id = `local ${confirmed && ++this.#localFlags}`;
    flags.raise(id, [EVERY_TABLE], this.#now());
    void confirmed?.then((isConfirmed) => isConfirmed && flags.lower(id));
  }

  /** See `Protocol.invalidate`. */
  invalidate(tags: readonly string[] | undefined): void {
    this.protocol.invalidate(tags && tags.length > MAX_TAGS ? widenedToTables(tags) : tags, this.#now());
    this.#schedule();
  }

  /** Makes all processes drop all results. If this message is lost, they notice a `clear` by themselves within a lease. */
  dropEverywhere(): Promise<void> | undefined {
    this.protocol.invalidate(
      undefined,
      this.#now(),
      Math.max(this.#now() + HELD_MS, this.protocol.grants.endMs),
    );
    return this.applied();
  }

  beginTerm(isTakeover: boolean): void {
    this.protocol.beginTerm(isTakeover, this.#now());
    this.#schedule();
  }

  /** See `Protocol.afterApplied`. */
  applied(): Promise<void> | undefined {
    return this.#wait((done) => this.protocol.afterApplied(done));
  }

  /** Call this for each confirmation. The cache reflects the changes of rows before `rowsMs`, and those of the schema before `schemaMs`. */
  onConfirmed(rowsMs: number, schemaMs: number): void {
    this.protocol.flags.expire(rowsMs, schemaMs);
    if (this.protocol.state === 'down' && rowsMs > this.#downMs + MAX_DOWN_MS)
      this.#onClose('A further connection to the cache cannot subscribe, as behind some proxies.');
  }

  confirm(process: string, text: string): void {
    this.#send(process, { kind: 'confirm', text });
  }

  reportOverdue(spare: string): void {
    this.#send(spare, { kind: 'overdue' });
  }

  close(): void {
    this.#flush();
    this.#timer?.cancel();
    this.#isClosed = true;
    this.whyAbsent = undefined;
    this.protocol.close();
    this.#bus?.close(formatMessages(this.#self, [{ kind: 'leave' }]));
  }

  /** Returns undefined if `start` has called its argument at once. */
  #wait(start: (done: () => void) => void): Promise<void> | undefined {
    let isDone = false;
    const waiting = new Promise<void>((resolve) =>
      start(() => {
        isDone = true;
        resolve();
      }),
    );
    this.#schedule();
    return isDone ? undefined : waiting;
  }

  #onOpen(isFirst: boolean): void {
    this.whyAbsent = undefined;
    this.protocol.onOpen(isFirst, this.#now());
    if (!isFirst) this.#listener.onFlagsMissed();
  }

  #onClose(whyAbsent: string | undefined): void {
    const { state } = this.protocol;
    if (state === 'open') this.#downMs = this.#now();
    this.whyAbsent = whyAbsent ?? this.whyAbsent;
    this.#outbox.length = 0;
    this.protocol.onClose(this.whyAbsent === undefined ? 'down' : 'absent', this.#now());
    if (state !== 'absent' && this.whyAbsent !== undefined) this.#listener.onFlagsMissed();
  }

  #receive(text: string): void {
    try {
      const [sender, ...messages] = parseMessages(text);
      for (const message of messages) {
        if (message.kind === 'lease' || message.kind === 'renew') this.#listener.onLeaseRequest();
        if (message.kind === 'overdue' || message.kind === 'leave') this.#listener.onVacancy();
        this.protocol.receive(sender, message, this.#now());
      }
    } catch {
      // Another program has published on the channel.
    }
    this.#schedule();
  }

  #send(to: string | undefined, message: Message): void {
    if (this.protocol.state !== 'open') return;
    const last = this.#outbox.at(-1);
    if (last === undefined) realQueueMicrotask(() => this.#flush());
    if (last !== undefined && last.to === to) last.messages.push(message);
    else this.#outbox.push({ to, messages: [message] });
    if (message.kind !== 'lease' && message.kind !== 'renew') return;
    this.#listener.onRenewal();
    this.#schedule();
  }

  #flush(): void {
    for (const { to, messages } of this.#outbox.splice(0))
      this.#bus?.send(formatMessages(this.#self, messages), to);
  }

  /** Only a caller that waits keeps the process alive. */
  #schedule(): void {
    const nowMs = this.#now();
    const [dueMs, keepsAlive] = [this.protocol.dueMs(nowMs), this.protocol.hasWaits];
    const timer = this.#timer;
    if (this.#isClosed || dueMs === Number.POSITIVE_INFINITY) return;
    if (timer !== undefined && timer.dueMs <= dueMs && (timer.keepsAlive || !keepsAlive)) return;
    timer?.cancel();
    // A timer can fire up to a millisecond early.
    this.#timer = Object.assign(this.#time.later(this.#tick, Math.max(0, dueMs - nowMs) + 1, keepsAlive), {
      dueMs,
      keepsAlive,
    });
  }

  readonly #tick = (): void => {
    this.#timer = undefined;
    this.protocol.tick(this.#now());
    this.#schedule();
  };
}
