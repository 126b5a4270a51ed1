/**
 * One socket, from connecting to its end. After a failure the connection makes another link.
 *
 *   call ──> encoder ── end of the tick ──> socket              tick timer, only while calls wait
 *     └────> pending calls, deadline in the wheel                  │  deadline passed: reject that call
 *                 │                                               │  no answer for too long: the link fails
 *   socket ──> reader ──> answer of the oldest call ──> promise   v
 *                   └───> push ──> the owner, at once
 *
 * - The n-th answer belongs to the n-th call. So an expired call stays in the ring until its answer has come, and an
 *   answer without a call ends the link. SUBSCRIBE is answered by a push, which counts as an answer if that call is the
 *   oldest. Some answers are acknowledged later: awaited-acks.ts.
 * - Decoders, `take` and the handler of pushes run in the order of the stream; awaiting code runs later. So a value
 *   that `take` stores near cannot arrive after its invalidation.
 * - Deadlines are extended by 1 ms for each 20 KB sent and for each 5 earlier calls, and while the oldest answer is
 *   arriving. They are checked only after the socket was read, since answers may have come while the process was busy.
 * - If no byte of an answer comes for `maxSilenceMs`, or the deadline of the oldest call if that is longer, the link
 *   fails.
 *
 * A call costs one promise; everything else is used again. The clock is read once per tick.
 */
import type { Socket } from 'node:net';
import { type Block, TimerWheel } from '../../base/index.js';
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
import { ClientError, ReplyFailure } from '../errors.js';
import { realNextTick, type Timer } from '../time.js';
import { ACK, AwaitedAcks } from './awaited-acks.js';
import { type Argument, argumentProblem, TOO_LARGE } from './command-encoder.js';
import type { ResolvedConnectionOptions } from './connection-options.js';
import { dropSocket, isWithoutTls, openSocket } from './open-socket.js';
import { Outlet } from './outlet.js';
import {
  failCall,
  type LinkCallOptions,
  type PendingCall,
  PendingCalls,
  type Settle,
} from './pending-calls.js';
import { skipBulk, utf8Text } from './string-decoders.js';

const TICK_MS = 10;
/** 5 s, longer than usual deadlines. */
const WHEEL_SLOTS = 512;
/**
 * If more is encoded, it is written before the tick ends, so that the server can start. With 100 callers that read one
 * key after another, half of them are encoded while the others are answered. The limit doubles with each write of a
 * tick, since writes cost some microseconds.
 */
const FIRST_WRITE_BYTES = 2 * 1024;
const WRITE_BYTES = 64 * 1024;

const LEAST_BYTES_PER_MS = 20_000;
const LEAST_CALLS_PER_MS = 5;
/** How long the rest of an answer may take, in ms. */
const STALLED_MS = 100;

export interface LinkOwner {
  /** The socket is open, TLS included. */
  opened(link: Link): void;
  push(items: Reply<string>[]): void;
  refused(link: Link, failure: ReplyFailure): void;
  /** The last event. */
  failed(link: Link, error: ClientError): void;
}

export class Link {
  readonly #options: ResolvedConnectionOptions;
  #owner: LinkOwner;
  readonly #address: string;
  readonly #socket: Socket;
  readonly #outlet: Outlet;
  readonly #reader: ReplyReader<unknown>;
  readonly #pending = new PendingCalls();
  readonly #wheel: TimerWheel<PendingCall>;
  readonly #unacknowledged: AwaitedAcks;
  #pendingBytes = 0;
  /** How many of the newest calls are not written to the socket. */
  #unwritten = 0;
  /** How many of the newest calls have no deadline yet. */
  #fresh = 0;
  #isWritePlanned = false;
  /** If more is encoded, it is written at once. */
  #writeBytes = FIRST_WRITE_BYTES;
  /** When an answer last made progress. */
  #progressMs: number;
  #timer: Timer | undefined;
  #tickMs: number;
  #isOver = false;
  /** Thrown by a decoder in the current answer. */
  #decodeError: { readonly error: unknown } | undefined;
  #full: ClientError | undefined;

  constructor(options: ResolvedConnectionOptions, owner: LinkOwner) {
    this.#options = options;
    this.#owner = owner;
    this.#address = options.address;
    this.#progressMs = options.time.now();
    this.#tickMs = this.#progressMs;
    this.#wheel = new TimerWheel({ tickMs: TICK_MS, slots: WHEEL_SLOTS }, this.#progressMs);
    this.#unacknowledged = new AwaitedAcks(this.#wheel);
    this.#reader = ReplyReader.of((block, at, length, owned) => this.#bulk(block, at, length, owned));
    this.#socket = openSocket(options, {
      opened: () => {
        if (!this.#isOver) this.#owner.opened(this);
      },
      receive: (block, end) => this.#receive(block, end),
      failed: (error) => this.fail(error),
    });
    this.#outlet = new Outlet(this.#socket);
    this.#outlet.onFree = this.#write;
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

  readonly isWithoutTls = (): boolean => isWithoutTls(this.#socket);

  /** The former owner gets no more events. */
  passTo(owner: LinkOwner): void {
    this.#owner = owner;
  }

  /** See `Connection.silentMs`. */
  silentMs(): number {
    const { first } = this.#pending;
    if (first === undefined || this.#fresh === this.#pending.size) return 0;
    return this.#options.time.now() - Math.max(first.sentMs, this.#progressMs);
  }

  /** Calls one of the functions once; at once if the command cannot be sent. */
  send(args: readonly Argument[], callOptions: LinkCallOptions, resolve: Settle, reject: Settle): void {
    const options = this.#options;
    if (this.#pending.size >= options.maxPendingCalls) {
      failCall(callOptions, resolve, reject, this.#fullError());
      return;
    }
    const { encoder } = this.#outlet;
    const bytes = encoder.encode(args, options.maxPendingBytes - this.#pendingBytes);
    if (bytes < 0) {
      failCall(callOptions, resolve, reject, this.#unsendable(args, bytes));
      return;
    }
    const moreMs = Math.floor(bytes / LEAST_BYTES_PER_MS + this.#pending.size / LEAST_CALLS_PER_MS);
    const call = this.#pending.push();
    const command = args[0];
    call.command = typeof command === 'string' ? command : 'a command';
    call.deadlineMs = (callOptions.deadlineMs ?? options.deadlineMs) + moreMs;
    call.bytes = bytes;
    call.callOptions = callOptions;
    call.pushKind = callOptions.pushKind;
    call.resolve = resolve;
    call.reject = reject;
    this.#pendingBytes += bytes;
    this.#unwritten++;
    this.#fresh++;
    if (!this.#isWritePlanned) {
      this.#isWritePlanned = true;
      // After the microtasks, so that calls which follow from an answer go into the same write.
      realNextTick(this.#plannedWrite);
    }
    if (encoder.length >= this.#writeBytes) {
      this.#writeBytes = Math.min(this.#writeBytes * 2, WRITE_BYTES);
      this.#write();
    }
  }

  /** Sends a command at once, which the server does not answer. It is dropped if too much waits to be sent. */
  sendNow(args: readonly Argument[]): void {
    if (this.#outlet.encodeUnanswered(args, this.#options.maxPendingBytes)) this.#write();
  }

  fail(error: ClientError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer?.cancel();
    if (error.code === 'UNRESPONSIVE') dropSocket(this.#socket);
    else this.#socket.destroy();
    this.#rejectAll(error);
    this.#owner.failed(this, error);
  }

  readonly #plannedWrite = (): void => {
    this.#isWritePlanned = false;
    this.#writeBytes = FIRST_WRITE_BYTES;
    this.#write();
  };

  readonly #write = (): void => {
    if (this.#isOver) return;
    if (this.#fresh > 0) {
      // Read now, since the caller may have worked between two calls of a tick.
      const nowMs = this.#options.time.now();
      const { size } = this.#pending;
      for (let place = size - this.#fresh; place < size; place++) {
        const call = this.#pending.at(place);
        call.sentMs = nowMs;
        this.#wheel.add(call, nowMs + call.deadlineMs);
      }
      this.#fresh = 0;
      if (this.#timer === undefined) this.#startTimer();
    }
    if (this.#outlet.flush()) this.#unwritten = 0;
  };

  #receive(block: Block, end: number): void {
    if (this.#isOver) return;
    const reader = this.#reader;
    reader.feed(block, 0, end);
    let answered = false;
    for (;;) {
      const result = reader.next();
      if (result !== READY) {
        if (result === FAILED) this.#failProtocol(reader.error);
        break;
      }
      const { reply } = reader;
      if (isPlain(reply) || !this.#isPush(reply)) {
        answered = true;
        this.#answer(reply);
      }
      if (this.#isOver) return;
    }
    if (answered || this.#isAnswerComing) this.#progressMs = this.#options.time.now();
  }

  get #isAnswerComing(): boolean {
    return this.#reader.isInside && !this.#reader.isInsidePush;
  }

  /** False: the reply is no push. */
  #isPush(reply: Reply<unknown>): boolean {
    const inner = reply instanceof ReplyWithAttributes ? reply.reply : reply;
    if (!(inner instanceof ReplyPush)) return false;
    const pushKind = this.#pending.first?.pushKind;
    if (pushKind !== undefined && inner.items[0] === pushKind) {
      this.#answer(inner.items);
      return true;
    }
    if (inner.items[0] === ACK) {
      const failure = this.#unacknowledged.acknowledge(inner.items);
      if (failure !== undefined) this.#owner.refused(this, failure);
      return true;
    }
    try {
      this.#owner.push(inner.items as Reply<string>[]);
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
      const call = this.#pending.first;
      const decode = call === undefined ? skipBulk : (call.callOptions.decode ?? bulkBytes);
      return decode(block, at, length, owned);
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
    this.#wheel.remove(call);
    call.settle();
    this.#pending.shift();
    const answer = !isBare && reply instanceof ReplyWithAttributes ? reply.reply : reply;
    if (!isPlain(answer) && answer instanceof ReplyError) {
      const failure = new ReplyFailure(command, answer.text, answer.code);
      if (reject !== undefined) failCall(callOptions, resolve, reject, failure);
      this.#owner.refused(this, failure);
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
    const message = `The server at ${this.#address} sent invalid RESP (${problem}). Check that this is the port of a Nuthatch, Redis or Valkey server, and whether the server requires TLS.`;
    this.fail(new ClientError('PROTOCOL', message));
  }

  #startTimer(): void {
    // The process must not end while calls wait.
    this.#timer = this.#options.time.later(this.#tick, TICK_MS, true);
  }

  readonly #tick = (): void => {
    this.#timer = undefined;
    // Everything that had arrived by then has been read.
    const readMs = this.#tickMs;
    this.#tickMs = this.#options.time.now();
    this.#wheel.advance(readMs, this.#expire);
    const { first } = this.#pending;
    if (first === undefined) {
      if (this.#unacknowledged.size > 0) this.#startTimer();
      return;
    }
    const silentMs = readMs - Math.max(first.sentMs, this.#progressMs);
    if (silentMs > Math.max(this.#options.maxSilenceMs, first.deadlineMs)) {
      const waiting = this.#pending.size === 1 ? '1 command was' : `${this.#pending.size} commands were`;
      const message = `The server at ${this.#address} sent nothing for ${Math.round(silentMs)} ms while ${waiting} in flight, so the client is reconnecting.`;
      this.fail(new ClientError('UNRESPONSIVE', message));
    } else {
      this.#startTimer();
    }
  };

  readonly #expire = (call: PendingCall): void => {
    const nowMs = this.#options.time.now();
    if (call === this.#pending.first && this.#isAnswerComing && nowMs - this.#progressMs < STALLED_MS) {
      this.#wheel.add(call, nowMs + STALLED_MS);
      return;
    }
    const { command, deadlineMs, callOptions, resolve, reject, lacks } = call;
    call.expire();
    const message = `${command} was not ${lacks} by ${this.#address} within ${deadlineMs} ms.`;
    failCall(callOptions, resolve, reject, new ClientError('DEADLINE', message, { mayHaveRun: true }));
  };

  #rejectAll(cause: ClientError): void {
    const { code, message } = cause;
    const told = code === 'CLOSED' ? code : 'CONNECTION_LOST';
    const text = `The command got no reply. ${message}`;
    // Thousands of calls may share these.
    const unwritten = new ClientError(told, text, { cause });
    const written = new ClientError(told, text, { cause, mayHaveRun: true });
    this.#unacknowledged.rejectAll(written);
    const size = this.#pending.size;
    for (let place = 0; place < size; place++) {
      const call = this.#pending.at(place);
      const { callOptions, resolve, reject } = call;
      call.settle();
      failCall(callOptions, resolve, reject, place >= size - this.#unwritten ? unwritten : written);
    }
  }

  #fullError(): ClientError {
    const { maxPendingCalls } = this.#options;
    const message = `The connection to ${this.#address} already has ${maxPendingCalls} commands in flight, which is the limit. Send fewer commands at once, or raise the connection option maxPendingCalls.`;
    return (this.#full ??= new ClientError('OVERLOADED', message));
  }

  #unsendable(args: readonly Argument[], reason: number): ClientError {
    if (reason !== TOO_LARGE) return new ClientError('ARGUMENT', argumentProblem(args));
    const { maxPendingBytes } = this.#options;
    const bytes = args.reduce<number>(
      (sum, arg) => sum + (typeof arg === 'number' ? 0 : Buffer.byteLength(arg)),
      0,
    );
    if (bytes > maxPendingBytes || this.#pendingBytes === 0) {
      const message = `${args[0]} has ${bytes} bytes of arguments, so it can never fit within the limit of ${maxPendingBytes} bytes in flight. Send less data, or raise the connection option maxPendingBytes.`;
      return new ClientError('TOO_LARGE', message);
    }
    const message = `${args[0]} was not sent, because the connection to ${this.#address} already has ${this.#pendingBytes} bytes in flight and the limit is ${maxPendingBytes}. Send less data at once, or raise the connection option maxPendingBytes.`;
    return new ClientError('OVERLOADED', message);
  }
}

/** `instanceof` for the other replies takes longer. */
function isPlain(reply: unknown): reply is unknown[] | string | number | bigint | boolean | null {
  return typeof reply !== 'object' || reply === null || Array.isArray(reply);
}
