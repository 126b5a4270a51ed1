/** A connection to the channel. The server passes broadcasts to all subscribers in one order, and each direction keeps its order. */
import type { Message } from '#src/postgres/channel/messages.pure.js';
import type { Process } from './process.js';
import type { World } from './world.js';

export type Direction = 'up' | 'down';

export class Connection {
  readonly #process: Process;
  readonly #world: World;
  /** Nothing that is sent from now on arrives before these times. */
  readonly #busyUntilMs = { up: 0, down: 0 };
  #isBroken = false;

  constructor(process: Process, connectMs: number) {
    this.#process = process;
    this.#world = process.world;
    this.stall('up', connectMs);
    this.#carry('up', () => {
      this.#world.subscribers.set(process.id, this);
      this.#push(() => process.onSubscribed());
    });
  }

  /** Sends a message to one process, or else to all. */
  send(message: Message, receiver?: string): void {
    const world = this.#world;
    const sender = this.#process.id;
    this.#carry('up', () => {
      const { nowMs, publishedMs, subscribers } = world;
      if (message.kind === 'flag') {
        const flag = `${sender} ${message.flag}`;
        publishedMs.set(flag, [...(publishedMs.get(flag) ?? []), nowMs]);
      }
      for (const [id, connection] of subscribers)
        if (id === (receiver ?? id))
          connection.#push(() => connection.#process.receive(sender, message, nowMs));
    });
  }

  stall(direction: Direction, durationMs: number): void {
    this.#busyUntilMs[direction] = Math.max(this.#busyUntilMs[direction], this.#world.nowMs + durationMs);
    this.#process.disturb(durationMs);
  }

  /** Loses whatever is in flight. */
  break(): void {
    const { subscribers } = this.#world;
    this.#isBroken = true;
    if (subscribers.get(this.#process.id) === this) subscribers.delete(this.#process.id);
  }

  get isBroken(): boolean {
    return this.#isBroken;
  }

  #push(action: () => void): void {
    const process = this.#process;
    this.#carry('down', () => process.run('channel', () => process.connection === this && action()));
  }

  #carry(direction: Direction, action: () => void): void {
    const world = this.#world;
    this.#busyUntilMs[direction] = Math.max(this.#busyUntilMs[direction], world.nowMs + world.latencyMs());
    world.at(this.#busyUntilMs[direction], () => this.#isBroken || action());
  }
}
