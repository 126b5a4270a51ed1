/**
 * The commands that wait for room on a full connection, oldest first. The limits of a connection belong to this process and say
 * nothing about the server. If a command failed at once, a burst would therefore send queries to the database although the cache
 * is healthy. This is the only place where commands wait for room, so their callers need not know about it.
 *
 * - A command waits beyond its deadline as long as the server answers other commands in time. A read waits for at most
 *   MAX_BACKLOG_WAIT_MS, because its caller can still ask the database.
 * - The queue refuses new commands while it is full, or while the oldest one has waited in vain for a stalled server. On a link,
 *   neither ends before the next reply, so a command is never accepted after one that was refused just before it.
 */

import { isUint8Array } from '../../base/index.js';
import { WithHeader } from './command-encoder.js';
import { type DeadlineClock, MAX_BACKLOG_WAIT_MS } from './deadline-clock.js';

/** These limits can be high, because a queued command shares the contents of its arguments with its caller. */
export const MAX_COMMANDS = 1_000_000;
export const MAX_BYTES = 2 ** 30;

export interface QueuedCommand<C> {
  /** When the command began to wait, on the `DeadlineClock`. */
  readonly queuedMs: number;
  /** How long the server may go without answering anything. Like the deadline of a command in flight, it allows for those ahead. */
  readonly deadlineMs: number;
  readonly isRead: boolean;
  /** The approximate size of its arguments. */
  readonly bytes: number;
  next: C | undefined;
}

export class CommandQueue<C extends QueuedCommand<C>> {
  first: C | undefined;
  size = 0;
  #last: C | undefined;
  /** The latest command that has been put back, unless one has been removed since. */
  #putBack: C | undefined;
  #bytes = 0;
  readonly #clock: DeadlineClock;

  constructor(clock: DeadlineClock) {
    this.#clock = clock;
  }

  /** True if a new command must fail with OVERLOADED. */
  get isRefusing(): boolean {
    if (this.first === undefined) return false;
    if (this.size >= MAX_COMMANDS || this.#bytes >= MAX_BYTES) return true;
    return this.#clock.now() >= this.#patienceEndMs(this.first);
  }

  push(command: C): void {
    this.#insertAfter(this.#last, command);
  }

  /** Returns a removed command to the front, so that it does not wait for the whole queue again. Several of them keep their order. */
  putBack(command: C): void {
    this.#insertAfter(this.#putBack, command);
    this.#putBack = command;
  }

  #insertAfter(previous: C | undefined, command: C): void {
    command.next = previous === undefined ? this.first : previous.next;
    if (previous === undefined) this.first = command;
    else previous.next = command;
    if (previous === this.#last) this.#last = command;
    this.size++;
    this.#bytes += command.bytes;
  }

  /** Removes the oldest command, and reports its wait to the clock, which gives the next commands of its call more time. */
  shift(): C | undefined {
    const command = this.first;
    if (command === undefined) return undefined;
    this.first = command.next;
    command.next = undefined;
    this.#putBack = undefined;
    this.#bytes -= command.bytes;
    if (--this.size === 0) this.#last = undefined;
    this.#clock.noteDelay(Math.min(this.#clock.now() - command.queuedMs, command.deadlineMs));
    return command;
  }

  /** Returns the time until which a command may wait, unless the server answers others. It is undefined if that time is over. */
  extend(command: C): number | undefined {
    const readEndMs = command.isRead ? command.queuedMs + MAX_BACKLOG_WAIT_MS : Number.POSITIVE_INFINITY;
    const endMs = Math.min(readEndMs, this.#patienceEndMs(command));
    return this.#clock.now() < endMs ? endMs : undefined;
  }

  #patienceEndMs({ queuedMs, deadlineMs }: C): number {
    return Math.max(queuedMs + deadlineMs, this.#clock.stallsAtMs(deadlineMs));
  }
}

/** Estimates the size of a command or a reply in bytes. */
export function sizeOf(data: unknown): number {
  if (Array.isArray(data)) return data.reduce((sum, item) => sum + sizeOf(item), 0);
  return typeof data === 'string' || isUint8Array(data) || data instanceof WithHeader ? data.length : 0;
}
