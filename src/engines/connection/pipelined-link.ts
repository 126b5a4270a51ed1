/**
 * A link is one socket together with the calls in flight on it. A link never reconnects. When a link fails, its
 * `Connection` creates a new one.
 *
 *   call ──> encoder ── end of the tick ──> socket              a timer runs while calls are in flight:
 *     └────> pending calls, deadline in the timer wheel           - a deadline has passed: reject that call
 *                 │                                               - the server is silent for too long: fail the link
 *   socket ──> reader ──> reply to the oldest call ──> promise
 *                   └───> push message ──> the owner, immediately
 *
 * - Each request of a web server runs in a tick of its own. Reads, invalidations and fills therefore wait until the end of
 *   the event loop iteration, so that many requests share a write. Other commands, such as the renewals of leases, are
 *   written at the end of their tick, together with all commands before them.
 * - The n-th reply belongs to the n-th call. A call that has timed out therefore keeps its place in the queue until its
 *   reply arrives. If a reply arrives when no call is waiting, the link fails. The server confirms SUBSCRIBE with a
 *   push message instead of a reply. If the oldest call is a SUBSCRIBE, the link therefore treats the confirmation as
 *   its reply. For some commands, the server sends a separate acknowledgement after the reply (see awaited-acks.ts).
 * - Decoders, `take` and the push handler run synchronously, in the order in which the server sent the data. Code that
 *   awaits a call runs later. A `take` callback can therefore store a value in the near cache without missing an
 *   invalidation that follows the reply.
 * - A call's deadline is extended by 1 ms per 20 KB of command data, and by 1 ms per 5 calls ahead of it in the queue.
 *   In addition, the oldest call does not time out while its reply is still arriving. Delays that this process causes do
 *   not count (see deadline-clock.ts).
 * - Calls beyond `maxPendingCalls` or `maxPendingBytes` wait for room (see command-queue.ts). Even there, no command overtakes
 *   another, and only a read is dropped when it times out. Some commands, such as CLIENT CACHING, prepare the next one.
 * - The link fails if no byte of a reply arrives for `maxSilenceMs`. If the oldest call has a longer deadline, that
 *   deadline applies instead.
 *
 * A call allocates only its promise, and all other objects are reused. The clock is read once per write, not per call.
 */
import type { Socket } from 'node:net';
import { Block, NOT_IN_WHEEL, TimerWheel } from '../../base/index.js';
import {
  bulkBytes,
  FAILED,
  READY,
  type Reply,
  ReplyError,
  ReplyPush,
  ReplyReader,
  ReplyWithAttributes,
} from '../../resp/index.js';
import { ClientError, ReplyFailure } from '../errors/errors.js';
import { atIterationEnd, realNextTick } from '../time/time-source.js';
import { ACK, AwaitedAcks } from './awaited-acks.js';
import { type Argument, argumentProblem, TOO_LARGE } from './command-encoder.js';
import { CommandQueue } from './command-queue.js';
import type { ResolvedConnectionOptions } from './connection-options.js';
import { DEADLINE_WHEEL, DeadlineClock, MIN_BYTES_PER_MS, MIN_CALLS_PER_MS } from './deadline-clock.js';
import { dropSocket, isResolving, isWithoutTls, openSocket } from './open-socket.js';
import {
  failCall,
  type LinkCallOptions,
  type PendingCall,
  PendingCalls,
  QueuedCall,
  type Settle,
} from './pending-calls.js';
import { cancelOnExit, hasWorkOnExit, writeOnExit } from './process-exit.js';
import { SocketWriter } from './socket-writer.js';
import { utf8Text } from './string-decoders.js';

/**
 * Once this many bytes have been encoded, they are written without waiting for the end of the tick, so that the server
 * can start working. For example, suppose that 100 callers each read keys in a loop. The client can then encode half of
 * their commands while the server executes the other half. Each write costs a few microseconds, so the threshold
 * doubles with every write in the same tick, up to WRITE_BYTES.
 */
const FIRST_WRITE_BYTES = 2 * 1024;
const WRITE_BYTES = 64 * 1024;
/**
 * A command that can wait counts at most this much towards that threshold. Nobody needs the reply to a fill soon, and two
 * values of 1 KB would otherwise cause a write.
 */
const MAX_COUNTED_BYTES = 128;

/** If part of a reply has arrived, the call does not time out until the server has sent no more of it for this long. */
const STALLED_MS = 100;

/** Receives the events of a link. */
export interface LinkOwner {
  /** Unless this is true, a call fails with OVERLOADED instead of waiting for room. */
  queuesWhenFull: boolean;
  /** Called when the socket has connected and the TLS handshake, if any, is done. */
  onOpen(link: Link): void;
  onPush(items: Reply<string>[]): void;
  /** Called for every error reply, even if its call has already timed out. */
  onErrorReply(link: Link, failure: ReplyFailure): void;
  /** Called once, when the link has ended. No events follow. */
  onFailure(link: Link, error: ClientError): void;
}

export class Link {
  readonly #options: ResolvedConnectionOptions;
  #owner: LinkOwner;
  readonly #address: string;
  readonly #socket: Socket;
  readonly #writer: SocketWriter;
  readonly #reader: ReplyReader<unknown>;
  readonly #pending = new PendingCalls();
  /** All times in this class are measured on this clock. */
  readonly #clock: DeadlineClock;
  readonly #wheel: TimerWheel<PendingCall>;
  readonly #unacknowledged: AwaitedAcks;
  /** The calls that wait for room. While there are any, other calls are in flight, and their replies will make room. */
  readonly #queue: CommandQueue<QueuedCall>;
  #pendingBytes = 0;
  #writes = 0;
  /** The number of calls at the end of the queue that have not been written to the socket yet. */
  #unwritten = 0;
  /** The number of calls in the latest write. */
  #callsInWrite = 0;
  /** Copies of the data that has arrived before that write was reported as complete. */
  #earlyData: Block[] | undefined;
  /** The number of calls at the end of the queue whose deadline has not started yet. */
  #untimed = 0;
  /** Whether a write is planned for the end of the tick, and for the end of the event loop iteration. */
  #writesAfterTick = false;
  #writesAfterIteration = false;
  /** Once this many bytes are buffered, the link writes them without waiting for the end of the tick. */
  #writeBytes = FIRST_WRITE_BYTES;
  /** The time at which the link last received reply data. */
  #progressMs: number;
  #isClosed = false;
  /** True once a Nuthatch node has announced that it executes no further commands from this connection. */
  #isServerClosing = false;
  /** The first error that a decoder threw while the current reply was being read. */
  #decodeError: { readonly error: unknown } | undefined;
  /** The error that all refused calls share, because there may be thousands of them. */
  #fullError: ClientError | undefined;

  constructor(options: ResolvedConnectionOptions, owner: LinkOwner) {
    this.#options = options;
    this.#owner = owner;
    this.#address = options.address;
    this.#clock = new DeadlineClock(options.time, this.#tick);
    this.#progressMs = this.#clock.now();
    this.#wheel = new TimerWheel(DEADLINE_WHEEL, this.#progressMs);
    this.#unacknowledged = new AwaitedAcks(this.#wheel);
    this.#queue = new CommandQueue(this.#clock);
    this.#reader = ReplyReader.of((block, at, length, owned) => this.#bulk(block, at, length, owned));
    this.#socket = openSocket(options, {
      onOpen: () => {
        if (!this.#isClosed) this.#owner.onOpen(this);
      },
      onData: (block, end) => this.#onData(block, end),
      onError: (error) => this.fail(error),
    });
    this.#writer = new SocketWriter(this.#socket);
    this.#writer.onFree = this.#write;
    writeOnExit(this.#write);
  }

  get options(): ResolvedConnectionOptions {
    return this.#options;
  }

  get pendingCalls(): number {
    return this.#pending.size + this.#unacknowledged.size;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** The number of writes so far. As long as it is unchanged, a command that has been queued has not left the process. */
  get writes(): number {
    return this.#writes;
  }

  readonly isWithoutTls = (): boolean => isWithoutTls(this.#socket);
  readonly isResolving = (): boolean => isResolving(this.#socket);

  /** Hands the link to a new owner. The previous owner receives no further events. */
  passTo(owner: LinkOwner): void {
    this.#owner = owner;
  }

  /** See `Connection.silentMs`. */
  silentMs(): number {
    const { first } = this.#pending;
    if (first === undefined || this.#untimed === this.#pending.size) return 0;
    return this.#clock.now() - Math.max(first.sentMs, this.#progressMs);
  }

  /** Accepts a command, and later calls either `resolve` or `reject`. A command that cannot be sent fails immediately. */
  send(args: readonly Argument[], callOptions: LinkCallOptions, resolve: Settle, reject: Settle): void {
    if (this.#queue.first !== undefined || !this.#encode(args, callOptions, resolve, reject, callOptions))
      this.#waitForRoom(args, callOptions, resolve, reject);
  }

  /** Adds a command to the next write, or rejects it if it is invalid. Returns false if there is no room for it yet. */
  #encode(
    args: readonly Argument[],
    callOptions: LinkCallOptions,
    resolve: Settle | undefined,
    reject: Settle | undefined,
    { deadlineMs, pushKind }: Pick<LinkCallOptions, 'deadlineMs' | 'pushKind'>,
  ): boolean {
    const options = this.#options;
    if (this.#pending.size >= options.maxPendingCalls) return false;
    const { encoder } = this.#writer;
    const bytes = encoder.encode(args, options.maxPendingBytes - this.#pendingBytes);
    if (bytes < 0) {
      const error = this.#unsendable(args, bytes);
      if (error !== undefined) failCall(callOptions, resolve, reject, error);
      return error !== undefined;
    }
    const moreMs = Math.floor(bytes / MIN_BYTES_PER_MS + this.#pending.size / MIN_CALLS_PER_MS);
    const call = this.#pending.push();
    const command = args[0];
    call.command = typeof command === 'string' ? command : 'a command';
    call.deadlineMs = (deadlineMs ?? options.deadlineMs) + moreMs;
    call.bytes = bytes;
    call.callOptions = callOptions;
    call.pushKind = pushKind;
    call.resolve = resolve;
    call.reject = reject;
    this.#pendingBytes += bytes;
    this.#unwritten++;
    this.#untimed++;
    this.#planWrite(callOptions);
    if (bytes > MAX_COUNTED_BYTES && callOptions.canWait === true)
      this.#writeBytes = Math.min(this.#writeBytes + bytes - MAX_COUNTED_BYTES, WRITE_BYTES);
    // A TLS socket takes no second write before the event loop has turned. If the process exited before that, an early write
    // would cut off the invalidations behind it.
    if (encoder.length >= this.#writeBytes && !(this.#writer.holdsAll && hasWorkOnExit())) {
      this.#writeBytes = Math.min(this.#writeBytes * 2, WRITE_BYTES);
      this.#write();
    }
    return true;
  }

  #waitForRoom(args: readonly Argument[], options: LinkCallOptions, resolve: Settle, reject: Settle): void {
    if (!this.#owner.queuesWhenFull || this.#queue.isRefusing) {
      const { maxPendingCalls, maxPendingBytes } = this.#options;
      const message = `The connection to ${this.#address} is full. It allows ${maxPendingCalls} commands and ${maxPendingBytes} bytes in flight. Send less concurrently, or raise the connection options maxPendingCalls and maxPendingBytes.`;
      failCall(options, resolve, reject, (this.#fullError ??= new ClientError('OVERLOADED', message)));
      return;
    }
    // No further command can share this write. It also starts the clock, which then stops if the event loop is blocked.
    if (this.#untimed > 0) this.#write();
    const call = new QueuedCall(args, options, this.#clock.now());
    const ahead = this.#pending.size + this.#queue.size;
    const moreMs = this.#pendingBytes / MIN_BYTES_PER_MS + ahead / MIN_CALLS_PER_MS;
    const minMs = this.#clock.minDeadlineMs(call.queuedMs, ahead);
    call.deadlineMs = Math.max((options.deadlineMs ?? this.#options.deadlineMs) + moreMs, minMs);
    call.resolve = resolve;
    call.reject = reject;
    this.#queue.push(call);
    this.#wheel.add(call, call.queuedMs + call.deadlineMs);
  }

  /** Sends the waiting calls for which there is room now. Their deadlines start again. */
  #sendQueued(): void {
    for (let call = this.#queue.first; call !== undefined; call = this.#queue.first) {
      const { args, callOptions, resolve, reject } = call;
      // Under constant overload, the reads that have timed out would take the room of those that can still be served.
      const isAbandonedRead = call.isRead && call.wheelSlot === NOT_IN_WHEEL;
      if (call.isUnanswered) this.#encodeUnanswered(args, callOptions);
      else if (!isAbandonedRead && !this.#encode(args, callOptions, resolve, reject, call)) return;
      this.#wheel.remove(call);
      this.#queue.shift();
    }
  }

  /**
   * Sends a command, and tells the server not to reply. Unless the command can wait, it is written immediately. It is
   * dropped if too much data is still unsent.
   */
  sendUnanswered(args: readonly Argument[], options: Pick<LinkCallOptions, 'canWait'> = {}): void {
    if (this.#queue.first === undefined) {
      this.#encodeUnanswered(args, options);
    } else if (!this.#queue.isRefusing) {
      const call = new QueuedCall(args, options, this.#clock.now());
      call.isUnanswered = true;
      call.deadlineMs = this.#options.deadlineMs;
      this.#queue.push(call);
    }
  }

  #encodeUnanswered(args: readonly Argument[], options: LinkCallOptions): void {
    if (!this.#writer.encodeUnanswered(args, this.#options.maxPendingBytes)) return;
    if (options.canWait === true) this.#planWrite(options);
    else this.#write();
  }

  /** Closes the socket, rejects all calls in flight, and notifies the owner. */
  fail(error: ClientError): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#clock.close();
    cancelOnExit(this.#write);
    if (error.code === 'UNRESPONSIVE') dropSocket(this.#socket);
    else this.#socket.destroy();
    this.#rejectAll(error);
    this.#owner.onFailure(this, error);
  }

  #planWrite({ canWait }: LinkCallOptions): void {
    if (this.#writesAfterTick) return;
    if (canWait !== true) {
      this.#writesAfterTick = true;
      // Write after the microtasks have run. A batch of replies often triggers many new calls, which can then share one
      // write.
      realNextTick(this.#endTick);
    } else if (!this.#writesAfterIteration) {
      this.#writesAfterIteration = true;
      atIterationEnd(this.#endIteration);
    }
  }

  readonly #endTick = (): void => {
    this.#writesAfterTick = false;
    this.#writeBytes = FIRST_WRITE_BYTES;
    this.#write();
  };

  readonly #endIteration = (): void => {
    this.#writesAfterIteration = false;
    this.#writeBytes = FIRST_WRITE_BYTES;
    this.#write();
  };

  readonly #write = (): void => {
    this.#writes++;
    if (this.#isClosed) return;
    if (this.#untimed > 0) {
      // Start the deadlines at the time of the write, because the application may have blocked the event loop since it
      // made the calls.
      const nowMs = this.#clock.now();
      const { size } = this.#pending;
      const minMs = this.#clock.minDeadlineMs(nowMs, size);
      for (let place = size - this.#untimed; place < size; place++) {
        const call = this.#pending.at(place);
        call.sentMs = nowMs;
        call.seenBytes = this.#clock.transferredBytes;
        if (call.deadlineMs < minMs) call.deadlineMs = minMs;
        this.#wheel.add(call, nowMs + call.deadlineMs);
      }
      this.#untimed = 0;
      this.#clock.planTick();
    }
    if (!this.#writer.flush()) return;
    this.#callsInWrite = this.#unwritten;
    this.#unwritten = 0;
  };

  /**
   * A TLS socket reports a write as complete only at the end of the next iteration, so a fast reply can overtake that report.
   * The reply then waits for it. Otherwise, its caller could delete a key and exit while the socket takes no further write.
   */
  #onData(block: Block, end: number): void {
    const writer = this.#writer;
    const isEarly =
      writer.holdsAll && writer.isBusy && this.#pending.size - this.#unwritten <= this.#callsInWrite;
    if (!isEarly && this.#earlyData === undefined) {
      this.#receive(block, end);
      return;
    }
    if (this.#earlyData === undefined) atIterationEnd(this.#receiveEarlyData);
    (this.#earlyData ??= []).push(new Block(Buffer.from(block.bytes.subarray(0, end))));
  }

  readonly #receiveEarlyData = (): void => {
    const blocks = this.#earlyData ?? [];
    this.#earlyData = undefined;
    for (const block of blocks) this.#receive(block, block.bytes.length);
  };

  #receive(block: Block, end: number): void {
    if (this.#isClosed) return;
    const reader = this.#reader;
    this.#clock.transferredBytes += end;
    reader.feed(block, 0, end);
    let answered = false;
    for (;;) {
      const result = reader.next();
      if (result !== READY) {
        if (result === FAILED) this.#failProtocol(reader.error as string);
        break;
      }
      const { reply } = reader;
      if (isPlain(reply) || !this.#handlePush(reply)) {
        answered = true;
        this.#answer(reply);
      }
      if (this.#isClosed) return;
    }
    if (answered || this.#isAnswerComing) this.#progressMs = this.#clock.now();
    if (answered && this.#queue.first !== undefined) this.#sendQueued();
  }

  get #isAnswerComing(): boolean {
    return this.#reader.isInside && !this.#reader.isInsidePush;
  }

  /** Handles a push message. Returns false without doing anything if `reply` is an ordinary reply. */
  #handlePush(reply: Reply<unknown>): boolean {
    const inner = reply instanceof ReplyWithAttributes ? reply.reply : reply;
    if (!(inner instanceof ReplyPush)) return false;
    const pushKind = this.#pending.first?.pushKind;
    if (pushKind !== undefined && inner.items[0] === pushKind) {
      this.#answer(inner.items);
      return true;
    }
    if (inner.items[0] === ACK) {
      const failure = this.#unacknowledged.acknowledge(inner.items);
      if (failure !== undefined) this.#owner.onErrorReply(this, failure);
      return true;
    }
    if (inner.items[0] === 'closing') this.#isServerClosing = true;
    try {
      this.#owner.onPush(inner.items as Reply<string>[]);
    } catch (error) {
      const message = `The onPush handler threw while handling a message from ${this.#address}, so the client is reconnecting.`;
      this.fail(new ClientError('CONNECTION_LOST', message, { cause: error }));
      throw error;
    }
    return true;
  }

  #bulk(block: Block, at: number, length: number, owned: boolean): unknown {
    if (this.#reader.isInsidePush) return utf8Text(block, at, length, owned);
    try {
      const options = this.#pending.first?.callOptions;
      if (options === undefined) return null;
      const nested = this.#reader.depth > 1 ? options.decodeNested : undefined;
      return (nested ?? options.decode ?? bulkBytes)(block, at, length, owned);
    } catch (error) {
      this.#decodeError ??= { error };
      return null;
    }
  }

  #answer(reply: Reply<unknown>): void {
    const call = this.#pending.first;
    if (call === undefined) {
      this.#failProtocol('a reply arrived although no command was waiting');
      return;
    }
    const { resolve, reject, callOptions, command } = call;
    const isBare = isPlain(reply);
    const awaited = isBare ? undefined : this.#unacknowledged.callOf(reply, call);
    const thrown = this.#decodeError;
    this.#decodeError = undefined;
    this.#pendingBytes -= call.bytes;
    this.#clock.transferredBytes += call.bytes;
    if (call.wheelSlot !== NOT_IN_WHEEL) this.#clock.answered();
    this.#wheel.remove(call);
    call.settle();
    this.#pending.shift();
    const answer = !isBare && reply instanceof ReplyWithAttributes ? reply.reply : reply;
    if (!isPlain(answer) && answer instanceof ReplyError) {
      const failure = new ReplyFailure(command, answer.text, answer.code);
      if (reject !== undefined) failCall(callOptions, resolve, reject, failure);
      this.#owner.onErrorReply(this, failure);
    } else if (resolve === undefined || reject === undefined) {
      return;
    } else if (thrown !== undefined) {
      failCall(callOptions, resolve, reject, thrown.error);
    } else {
      let result: unknown = answer;
      if (callOptions.take !== undefined) {
        try {
          result = callOptions.take(answer);
        } catch (error) {
          failCall(callOptions, resolve, reject, error);
          return;
        }
      }
      if (awaited === undefined) resolve(result);
      else this.#unacknowledged.add(awaited, answer, result);
    }
  }

  #failProtocol(problem: string): void {
    const message = `The server at ${this.#address} sent invalid RESP (${problem}). Check that this is the port of a Nuthatch, Redis or Valkey server. Also check whether the server requires TLS.`;
    this.fail(new ClientError('PROTOCOL', message));
  }

  readonly #tick = (readMs: number): void => {
    this.#wheel.advance(readMs, this.#expire);
    const { first } = this.#pending;
    if (first === undefined) {
      if (this.#unacknowledged.size > 0) this.#clock.planTick();
      return;
    }
    const silentMs = readMs - Math.max(first.sentMs, this.#progressMs);
    if (silentMs > Math.max(this.#options.maxSilenceMs, first.deadlineMs)) {
      const waiting = this.#pending.size === 1 ? '1 command was' : `${this.#pending.size} commands were`;
      const message = `The server at ${this.#address} sent nothing for ${Math.round(silentMs)} ms while ${waiting} in flight, so the client is reconnecting.`;
      this.fail(new ClientError('UNRESPONSIVE', message));
    } else {
      this.#clock.planTick();
    }
  };

  readonly #expire = (call: PendingCall): void => {
    const nowMs = this.#clock.now();
    const isArriving =
      call === this.#pending.first && this.#isAnswerComing && nowMs - this.#progressMs < STALLED_MS;
    let laterMs: number | undefined = nowMs + STALLED_MS;
    if (!isArriving)
      laterMs = call instanceof QueuedCall ? this.#queue.extend(call) : this.#clock.extend(call);
    if (laterMs !== undefined) {
      this.#wheel.add(call, laterMs);
      return;
    }
    const { command, deadlineMs, callOptions, resolve, reject, missingStep } = call;
    call.expire();
    // Earlier commands of the same call may have used up most of its deadline.
    const message = `${command} was not ${missingStep} by ${this.#address} within the ${Math.round(deadlineMs)} ms that remained of its deadline.`;
    failCall(callOptions, resolve, reject, new ClientError('DEADLINE', message, { mayHaveRun: true }));
  };

  #rejectAll(cause: ClientError): void {
    const { code, message } = cause;
    const callCode = code === 'CLOSED' ? code : 'CONNECTION_LOST';
    const text = `The command got no reply. ${message}`;
    // There may be thousands of calls, so they share these two error objects instead of getting one each.
    const unwritten = new ClientError(callCode, text, { cause });
    const written = new ClientError(callCode, text, { cause, mayHaveRun: true });
    this.#unacknowledged.rejectAll(written);
    const size = this.#pending.size;
    for (let place = 0; place < size; place++) {
      const call = this.#pending.at(place);
      const { callOptions, resolve, reject } = call;
      call.settle();
      const mayHaveRun = !this.#isServerClosing && place < size - this.#unwritten;
      failCall(callOptions, resolve, reject, mayHaveRun ? written : unwritten);
    }
    for (let call = this.#queue.shift(); call !== undefined; call = this.#queue.shift())
      failCall(call.callOptions, call.resolve, call.reject, unwritten);
  }

  /** Returns undefined if the command will fit once the commands in flight have been answered. */
  #unsendable(args: readonly Argument[], reason: number): ClientError | undefined {
    if (reason !== TOO_LARGE) return new ClientError('ARGUMENT', argumentProblem(args));
    const { maxPendingBytes } = this.#options;
    const bytes = args.reduce<number>(
      (sum, arg) =>
        sum + (typeof arg === 'string' ? Buffer.byteLength(arg) : typeof arg === 'number' ? 0 : arg.length),
      0,
    );
    if (bytes <= maxPendingBytes && this.#pendingBytes > 0) return undefined;
    const message = `${args[0]} has ${bytes} bytes of arguments, so it can never fit within the limit of ${maxPendingBytes} bytes in flight. Send less data, or raise the connection option maxPendingBytes.`;
    return new ClientError('TOO_LARGE', message);
  }
}

/**
 * Returns true for primitives and arrays. Most replies are of these types, so this fast check usually avoids the slower
 * `instanceof` checks.
 */
function isPlain(reply: unknown): reply is unknown[] | string | number | bigint | boolean | null {
  return typeof reply !== 'object' || reply === null || Array.isArray(reply);
}
