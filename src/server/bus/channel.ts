/**
 * One connection between two nodes: a handshake, then authenticated frames. An idle side sends ALIVE frames, and a side
 * that hears nothing closes, so no half-open connection remains. A TLS handshake counts as a part of the handshake.
 */
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { MAX_EVENT_MS } from '../dispatch/time-limit.js';
import { BusError } from './bus-error.js';
import type { Protection } from './bus-security.js';
import {
  type Frame,
  FrameReader,
  FrameType,
  frameOf,
  headOf,
  MAX_HANDSHAKE_FRAME_BYTES,
  MAX_MESSAGE_BYTES,
  TAG_BYTES,
} from './frame.js';
import type { Handshake, HandshakeResult, PeerInfo } from './handshake.js';

/** A handshake takes two round trips, or three with TLS. */
export const HANDSHAKE_MS = 5_000;
const ALIVE_EVERY_MS = 1_000;
/** Enough for some lost packets and a long garbage collection. */
const SILENCE_MS = 5_000;
/**
 * A stream belongs to a main thread, which a slow command or a large value may block. Failures of the network are noticed
 * sooner by the workers: see `Bus.closeSilentStreams`.
 */
const STREAM_SILENCE_MS = MAX_EVENT_MS + SILENCE_MS;
/** From this size on, a body is written from where it is, and not copied into its frame. */
const LARGE_BODY_BYTES = 4 * 1024;
/** Longest time between two ticks that counts. */
const MAX_TICK_MS = 1_000;

const nothing = Buffer.alloc(0);
const BINDING_LABEL = 'EXPORTER-Channel-Binding';
const BINDING_BYTES = 32;

export interface ChannelEvents {
  opened(peer: PeerInfo): void;
  /** Like `opened`, it may throw a BusError, which closes the connection. */
  frame(frame: Frame): void;
  /** There is room for more. */
  drained(): void;
  /** Called once, even if the connection never opened. */
  closed(why: BusError): void;
}

export class Channel {
  #socket: Socket;
  readonly #handshake: Handshake;
  readonly #events: ChannelEvents;
  readonly #reader = new FrameReader(MAX_HANDSHAKE_FRAME_BYTES);
  #result: HandshakeResult | undefined;
  #isClosed = false;
  #isEnding = false;
  #hasReceived = false;
  #hasLongFrames = false;
  /** The error that the other side is being told. */
  #refusal: BusError | undefined;
  #silentMs = 0;
  #maxSilentMs = HANDSHAKE_MS;
  #idleMs = 0;
  #tickedAtMs: number | undefined;

  constructor(socket: Socket, handshake: Handshake, events: ChannelEvents) {
    this.#socket = socket;
    this.#handshake = handshake;
    this.#events = events;
    socket.setNoDelay(true);
    this.#watch(socket);
    if (handshake.side === 'dialer') this.#read();
    for (const bytes of handshake.begin()) socket.write(bytes);
  }

  get isOpen(): boolean {
    return this.#result !== undefined && !this.#isClosed;
  }

  /** Undefined until the connection has opened. */
  get protection(): Protection | undefined {
    return this.#result && { secret: this.#result.secret, isTls: this.#socket instanceof TLSSocket };
  }

  /** Undefined until the connection has opened. */
  get peer(): PeerInfo | undefined {
    return this.#result?.peer;
  }

  get isEnding(): boolean {
    return this.#isEnding;
  }

  get isWritable(): boolean {
    return this.isOpen && !this.#isEnding;
  }

  /** Whether a frame would go to the network at once instead of waiting in memory. */
  get hasRoom(): boolean {
    const { writableLength, writableNeedDrain } = this.#socket;
    // Node.js 20 asks to wait for 'drain' after a large write, even if the kernel took it at once.
    return this.isWritable && (writableLength === 0 || !writableNeedDrain);
  }

  /** The received bytes of an incomplete frame. */
  get partialBytes(): number {
    return this.#reader.partialBytes;
  }

  /** Only while open. A frame may then take longer than `SILENCE_MS`, as long as its bytes keep coming. */
  allowLongFrames(maxBodyBytes: number): void {
    this.#reader.maxBytes = maxBodyBytes + TAG_BYTES;
    this.#hasLongFrames = true;
  }

  /** Only while open. The body must not change until `sent` is called, unless the result is true. */
  send(type: number, body: Uint8Array, sent?: (error?: Error | null) => void): boolean {
    this.#idleMs = 0;
    const socket = this.#socket;
    const tag = (this.#result as HandshakeResult).sending.tag(type, body);
    if (body.length < LARGE_BODY_BYTES) socket.write(frameOf(type, body, tag), sent);
    else {
      socket.cork();
      socket.write(headOf(type, body.length + tag.length));
      socket.write(body);
      socket.write(tag, sent);
      socket.uncork();
    }
    return socket.writableLength === 0;
  }

  /** Whoever has accepted the socket reads it, and passes its bytes here. They may be reused after the call. */
  receive(chunk: Buffer): void {
    if (!this.#hasReceived) this.#receiveFirst(chunk);
    else if (!(this.#socket instanceof TLSSocket)) this.#receive(chunk);
  }

  tick(nowMs: number): void {
    const passedMs = Math.min(nowMs - (this.#tickedAtMs ?? nowMs), MAX_TICK_MS);
    this.#tickedAtMs = nowMs;
    this.#silentMs += passedMs;
    this.#idleMs += passedMs;
    if (this.#silentMs >= this.#maxSilentMs) this.close(new BusError('silent'));
    else if (this.#idleMs >= ALIVE_EVERY_MS && this.hasRoom) this.send(FrameType.ALIVE, nothing);
  }

  /** Closes the connection if it has missed two ALIVE frames. */
  closeIfSilent(): void {
    if (this.#silentMs > 2 * ALIVE_EVERY_MS) this.close(new BusError('silent'));
  }

  /** Sends what was written, then waits for the other side to end: closing earlier could lose data. */
  end(): void {
    this.#isEnding = true;
    this.#socket.end();
  }

  close(why: BusError): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#socket.destroy();
    this.#events.closed(this.#refusal ?? why);
  }

  #watch(socket: Socket): void {
    socket.on('drain', () => this.#events.drained());
    socket.on('error', (error) => this.close(this.#reasonFor(error)));
    socket.on('close', () => this.close(new BusError('lost')));
  }

  #read(): void {
    this.#socket.on('data', (chunk: Buffer) => this.#receive(chunk));
  }

  #receiveFirst(first: Buffer): void {
    this.#hasReceived = true;
    let secured: TLSSocket | undefined;
    try {
      secured = this.#handshake.security.upgrade(this.#socket, first);
    } catch (error) {
      if (!(error instanceof BusError)) throw error;
      this.#refuse(error);
      return;
    }
    if (secured === undefined) this.#receive(first);
    else {
      this.#socket = secured;
      this.#watch(secured);
      this.#read();
    }
  }

  #reasonFor({ code, message, syscall }: NodeJS.ErrnoException): BusError {
    const isOfNetwork = code === 'ECONNRESET' || (syscall !== undefined && code !== 'EPROTO');
    if (isOfNetwork || this.#result !== undefined || !(this.#socket instanceof TLSSocket))
      return new BusError('lost', message);
    // Newer versions of Node.js append the advice to use --use-system-ca, which has no effect beside --tls-ca.
    const reason =
      /:SSL routines:[^:]*:([^:]+)/.exec(message)?.[1] ?? message.replace(/; if the root CA .*/, '');
    // This is how OpenSSL reports that the other node has replied with a plain frame.
    return reason === 'wrong version number' ? new BusError('tls-off') : new BusError('tls', reason);
  }

  #receive(chunk: Buffer): void {
    if (this.#isClosed || this.#refusal !== undefined) return;
    if (this.#hasLongFrames) this.#silentMs = 0;
    try {
      this.#reader.push(chunk);
      while (!this.#isClosed && this.#refusal === undefined) {
        const raw = this.#reader.next();
        if (raw === undefined) return;
        if (this.#result === undefined) this.#greet(raw);
        else this.#take(this.#result.receiving.open(raw));
      }
    } catch (error) {
      if (!(error instanceof BusError)) throw error;
      this.#refuse(error);
    }
  }

  #take(frame: Frame): void {
    this.#silentMs = 0;
    if (frame.type === FrameType.ALIVE) this.#reader.shrink();
    else this.#events.frame(frame);
  }

  #greet(frame: Frame): void {
    const socket = this.#socket;
    const binding =
      socket instanceof TLSSocket
        ? socket.exportKeyingMaterial(BINDING_BYTES, BINDING_LABEL, nothing)
        : nothing;
    const { replies, result } = this.#handshake.receive(frame, binding);
    for (const bytes of replies) socket.write(bytes);
    if (result === undefined) return;
    this.#result = result;
    this.#maxSilentMs = result.purpose === 'messages' ? SILENCE_MS : STREAM_SILENCE_MS;
    this.#silentMs = 0;
    this.#reader.maxBytes = MAX_MESSAGE_BYTES + TAG_BYTES;
    this.#events.opened(result.peer);
  }

  /** Tells the other side why, but only during the handshake: later it trusts authenticated frames only. */
  #refuse(why: BusError): void {
    if (this.#result !== undefined) {
      this.close(why);
      return;
    }
    this.#refusal = why;
    this.#socket.end(frameOf(FrameType.REFUSED, Buffer.from(why.code)));
  }
}
