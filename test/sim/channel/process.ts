/** A process of the application, which drives the real `Protocol` and `Trust` as the product does. */
import type { Message } from '#src/postgres/channel/messages.pure.js';
import { Protocol } from '#src/postgres/channel/protocol.pure.js';
import { type Confirmation, parseConfirmation, Trust } from '#src/postgres/trust/trust.pure.js';
import { pick, spread } from '../random-streams.js';
import { MAX_LAG_MS } from './checkers.js';
import { Connection } from './connection.js';
import { Host } from './host.js';
import { elect, type LogReader } from './log-reader.js';
import { Memory, Read } from './read.js';
import { QUERIES, type World } from './world.js';
import { Write } from './write.js';

/** An old process has no protocol, and the server refuses the channel to an absent one. Both are outsiders. */
export type Kind = 'new' | 'old' | 'absent';

export class Process extends Host {
  readonly id = `p${++this.world.started}`;
  readonly trust = new Trust(MAX_LAG_MS, this.nowMs);
  readonly memory = new Memory();
  readonly kind: Kind;
  readonly protocol: Protocol | undefined;
  connection: Connection | undefined;
  /** It is set until the process notices that it has been replaced. */
  reader: LogReader | undefined;
  isIdle = false;
  /** The true time until which a fault has kept this process from using the channel. */
  disturbedUntilMs = 0;
  /** For each flag of this process that has come back, this has the times at which it was published. */
  readonly returnedMs = new Map<number, number[]>();
  readonly #marks = new Map<number, () => void>();
  /** When the next tick of the protocol is due. */
  #tickMs = Number.POSITIVE_INFINITY;

  constructor(world: World, kind: Kind) {
    super(world);
    this.kind = kind;
    world.processes.add(this);
    if (kind !== 'old')
      this.protocol = new Protocol(this.id, {
        broadcast: (message) => this.connection?.send(message),
        reply: (process, message) => this.connection?.send(message, process),
        drop: (tags) => this.memory.drop(tags),
        onConfirmation: (text) => this.confirm(parseConfirmation(text)),
        mark: (onConfirmed) => this.mark(onConfirmed),
      });
    if (kind === 'new') this.connect(0);
    else this.protocol?.onClose('absent');
    this.#startTimers();
    this.mark();
  }

  get isOutsider(): boolean {
    return this.protocol === undefined || this.protocol.state === 'absent';
  }

  connect(connectMs: number): void {
    this.connection = new Connection(this, connectMs);
  }

  onSubscribed(): void {
    this.disturb(0);
    this.protocol?.onOpen(false, this.nowMs);
  }

  /** Breaks the connection. The process notices that after `noticeMs`, and then needs `connectMs` to subscribe again. */
  disconnect(noticeMs: number, connectMs: number, state: 'down' | 'absent' = 'down'): void {
    if (this.connection?.isBroken !== false) return;
    this.connection.break();
    this.disturb(noticeMs + connectMs);
    this.after(noticeMs, () => {
      this.protocol?.onClose(state, this.nowMs);
      this.connect(connectMs);
    });
  }

  disturb(durationMs: number): void {
    this.disturbedUntilMs = Math.max(this.disturbedUntilMs, this.world.nowMs + durationMs);
  }

  override freeze(durationMs: number): void {
    this.disturb(durationMs);
    super.freeze(durationMs);
  }

  stop(): void {
    const { world } = this;
    this.isAlive = false;
    this.connection?.break();
    world.processes.delete(this);
    if (world.reader?.process === this) world.dropReaderSlot();
    if (world.spare?.process === this) world.spare = undefined;
  }

  receive(sender: string, message: Message, publishedMs: number): void {
    if (sender === this.id && message.kind === 'flag')
      this.returnedMs.set(message.flag, [...(this.returnedMs.get(message.flag) ?? []), publishedMs]);
    this.protocol?.receive(sender, message, this.nowMs);
  }

  write(statementMs = 0, row?: string): void {
    this.run('timers', () => new Write(this, statementMs, row).start());
  }

  mark(onConfirmed = (): void => {}): void {
    const { nowMs, isOutsider } = this;
    const number = this.trust.send(nowMs);
    this.#marks.set(number, onConfirmed);
    this.call(() => this.world.append({ process: this, number, sentMs: nowMs, isOutsider }));
  }

  confirm(confirmation: Confirmation): void {
    const { trust } = this;
    trust.confirm(confirmation, this.nowMs);
    this.protocol?.flags.expire(trust.confirmedMs, trust.coveredMs);
    for (const [number, onConfirmed] of this.#marks) {
      if (number > trust.confirmedNumber) break;
      this.#marks.delete(number);
      onConfirmed();
    }
  }

  protected afterEvent(): void {
    const dueMs = this.protocol?.dueMs(this.nowMs) ?? Number.POSITIVE_INFINITY;
    if (dueMs >= this.#tickMs) return;
    this.#tickMs = dueMs;
    this.after(Math.max(0, dueMs - this.nowMs) + 1, () => {
      if (this.#tickMs !== dueMs) return;
      this.#tickMs = Number.POSITIVE_INFINITY;
      this.protocol?.tick(this.nowMs);
    });
  }

  #startTimers(): void {
    const { world } = this;
    const { random } = world;
    const read = (): unknown => this.isIdle || new Read(this, pick(random, world.inUse(QUERIES))).start();
    const write = (): unknown => this.isIdle || this.write();
    this.every(() => spread(random, 2, 60), read);
    this.every(() => 2 * random.fraction() * world.writeIntervalMs, write);
    this.every(() => 1_000, this.mark.bind(this));
    this.every(() => 100, elect.bind(undefined, this));
    this.every(() => 25, this.#poll.bind(this));
  }

  #poll(): void {
    if (this.#marks.size === 0) return;
    this.call(
      () => this.world.confirmations.get(this),
      (confirmation) => confirmation && this.confirm(confirmation),
    );
  }
}
