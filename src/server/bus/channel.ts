/**
 * One connection between two nodes: a handshake, then authenticated frames. An idle side sends ALIVE frames, and a side
 * that hears nothing closes, so no half-open connection remains. A TLS handshake counts as a part of the handshake.
 *
 * A node of the release 0.1.0 sends BULK frames only after the other side has offered to read them, in the body of an ALIVE frame.
 */
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { BusError } from './bus-error.js';
import type { Protection } from './bus-security.js';
import {
  type Frame,
  FrameReader,
  FrameType,
  frameOf,
  MAX_HANDSHAKE_FRAME_BYTES,
  MAX_MESSAGE_BYTES,
  TAG_BYTES,
} from './frame.js';
import type { Handshake, HandshakeResult, PeerInfo } from './handshake.js';
import { SpareBuffer } from './spare-buffer.js';

/** A handshake takes two round trips, or three with TLS. */
const HANDSHAKE_MS = 5_000;
const ALIVE_EVERY_MS = 1_000;
/** Enough for some lost packets and a long garbage collection. */
const SILENCE_MS = 5_000;
/** From this size on, it pays to reuse a buffer, and to send BULK frames. */
const LARGE_FRAME_BYTES = 4 * 1024;
/**
 * Where a large frame starts in its buffer. Large buffers tend to start at the same offset within a page, and some CPUs
 * copy several times more slowly if the target is only a few bytes further into its page than the source (4K aliasing).
 */
const FRAME_AT = 2 * 1024;
/** Enough for the largest frame of a stream: see byte-stream.ts. */
const BUFFER_BYTES = FRAME_AT + 289 * 1024;
/** Longest time between two ticks that counts. */
const MAX_TICK_MS = 1_000;

const spareBuffer = new SpareBuffer(BUFFER_BYTES);
const nothing = Buffer.alloc(0);
/** A bit in the first byte of an ALIVE frame's body. Other bits and bytes are ignored. */
const READS_BULK = 1;
const BINDING_LABEL = 'EXPORTER-Channel-Binding';
const BINDING_BYTES = 32;

export interface ChannelEvents {
  opened(peer: PeerInfo): void;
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
  /** The error that the other side is being told. */
  #refusal: BusError | undefined;
  #silentMs = 0;
  #idleMs = 0;
  #tickedAtMs: number | undefined;

  constructor(socket: Socket, handshake: Handshake, events: ChannelEvents) {
    this.#socket = socket;
    this.#handshake = handshake;
    this.#events = events;
    socket.setNoDelay(true);
    this.#watch(socket);
    if (handshake.side === 'dialer') this.#read();
    else socket.once('data', (first: Buffer) => this.#receiveFirst(first));
    for (const bytes of handshake.begin()) socket.write(bytes);
  }

  get isOpen(): boolean {
    return this.#result !== undefined && !this.#isClosed;
  }

  /** Undefined until the connection has opened. */
  get protection(): Protection | undefined {
    return this.#result && { secret: this.#result.secret, isTls: this.#socket instanceof TLSSocket };
  }

  /** Whether a frame would go to the network at once instead of waiting in memory. */
  get hasRoom(): boolean {
    const { writableLength, writableNeedDrain } = this.#socket;
    // Node.js 20 asks to wait for 'drain' after a large write, even if the kernel took it at once.
    return this.isOpen && !this.#isEnding && (writableLength === 0 || !writableNeedDrain);
  }

  /** Only while open. */
  send(type: number, body: Uint8Array): void {
    this.#idleMs = 0;
    const { sending } = this.#result as HandshakeResult;
    if (body.length < LARGE_FRAME_BYTES) this.#socket.write(sending.frame(type, body));
    else spareBuffer.write(this.#socket, (buffer) => sending.frame(type, body, buffer.subarray(FRAME_AT)));
  }

  /** Tells the other side that it may send BULK frames. Only while open. */
  offerBulk(): void {
    this.send(FrameType.ALIVE, Buffer.of(READS_BULK));
  }

  /** Sends bytes of a stream, in the type of frame that costs the least. Only while open. */
  sendBytes(body: Uint8Array): void {
    const isBulk = body.length >= LARGE_FRAME_BYTES;
    this.send(isBulk ? FrameType.BULK : FrameType.BYTES, body);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  tick(nowMs: number): void {
    const passedMs = Math.min(nowMs - (this.#tickedAtMs ?? nowMs), MAX_TICK_MS);
    this.#tickedAtMs = nowMs;
    // A paused reader cannot hear ALIVE frames.
    if (!this.#socket.isPaused()) this.#silentMs += passedMs;
    this.#idleMs += passedMs;
    if (this.#silentMs >= (this.isOpen ? SILENCE_MS : HANDSHAKE_MS)) this.close(new BusError('silent'));
    else if (this.#idleMs >= ALIVE_EVERY_MS && this.hasRoom) this.send(FrameType.ALIVE, nothing);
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
    let secured: TLSSocket | undefined;
    try {
      secured = this.#handshake.security.upgrade(this.#socket, first);
    } catch (error) {
      if (!(error instanceof BusError)) throw error;
      this.#refuse(error);
      return;
    }
    if (secured !== undefined) {
      this.#socket = secured;
      this.#watch(secured);
    }
    this.#read();
    if (secured === undefined) this.#receive(first);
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
    try {
      this.#reader.push(chunk);
      while (!this.#isClosed && this.#refusal === undefined) {
        const raw = this.#reader.next();
        if (raw === undefined) return;
        if (this.#result === undefined) this.#greet(raw);
        else {
          const frame = this.#result.receiving.open(raw);
          this.#silentMs = 0;
          if (frame.type !== FrameType.ALIVE) this.#events.frame(frame);
        }
      }
    } catch (error) {
      if (!(error instanceof BusError)) throw error;
      this.#refuse(error);
    }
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
