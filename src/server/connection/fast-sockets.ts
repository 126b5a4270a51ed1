/**
 * Reads and writes sockets through private interfaces of Node.js, or through streams if `publicOnly` is set or an
 * interface looks different. Streams behave the same, but are a fifth slower without pipelining.
 *
 * Reading: all connections read into one shared buffer, so reading allocates nothing. The public option `onread` does
 * that only for sockets that one creates oneself. So our `onconnection` replaces that of the listening handle: it
 * creates the socket, and does the server's bookkeeping as the original does. Ends and errors are left to the socket.
 * Each connection has a view of the start of that buffer, and the length of the view limits its reads.
 *
 * Writing: a stream queues a callback for each write, which costs as much as executing a request. The handle tells at
 * once whether libuv still holds the bytes. The stream is still used to end and destroy the socket; libuv keeps the
 * order.
 *
 * Source: Node.js 20.20, 22.23 and 24.21, lib/net.js (`onconnection`, `Socket`), lib/internal/stream_base_commons.js
 * (`onStreamRead`, `writeGeneric`), src/stream_base.cc (`StreamBase::Write`, `CustomBufferJSListener`).
 */
import { channel } from 'node:diagnostics_channel';
import { type Server, Socket } from 'node:net';
import { Block } from '../../base/index.js';
import { MAX_READ_BYTES, READ_BYTES } from './read-size.js';
import { StreamWire, type Wire } from './wire.js';

/**
 * `block` is reused after this function returns. It may return a new size for the following reads, up to
 * `MAX_READ_BYTES`. Streams ignore that size.
 */
export type Receive = (block: Block, end: number) => number | undefined;

/** Returns the function that receives the bytes of the connection. */
export type Accept = (socket: Socket, wire: Wire) => Receive;

interface ServerHandle {
  onconnection?: (error: number, clientHandle: ClientHandle | undefined) => void;
}

interface ClientHandle {
  /** The length of the read or its error is in `streamBaseState`. A returned buffer is used for the following reads. */
  onread: (this: ClientHandle, data: unknown) => Uint8Array | undefined;
  writeBuffer(request: WriteRequest, bytes: Uint8Array): number;
}

interface ServerInternals {
  _handle?: ServerHandle | null;
  _connections?: number;
}

interface SocketInternals {
  server: Server | null;
  _server: Server | null;
}

/** Held by libuv while it writes. */
interface WriteRequest {
  /** Protects the bytes from garbage collection. */
  bytes?: Uint8Array;
  oncomplete?: (status: number) => void;
}

interface StreamBinding {
  readonly WriteWrap: new () => WriteRequest;
  /** Results of the last call into a handle. */
  readonly streamBaseState: Int32Array;
  readonly kReadBytesOrError: number;
  readonly kLastWriteWasAsync: number;
}

const acceptedSockets = channel('net.server.socket');

/** Calls `accept` for each connection of a listening server. Returns whether private interfaces are used. */
export function serveConnections(server: Server, publicOnly: boolean, accept: Accept): boolean {
  const internals = server as unknown as ServerInternals;
  const handle = internals._handle;
  const binding = publicOnly ? undefined : streamBinding();
  const isFast =
    binding !== undefined &&
    typeof handle?.onconnection === 'function' &&
    typeof internals._connections === 'number';
  if (isFast) replaceOnConnection(server, handle, binding, accept);
  // `accept` was called already.
  server.on('connection', (socket) => {
    if (ownSockets.has(socket)) return;
    const receive = accept(socket, new StreamWire(socket));
    socket.on('data', (chunk: Buffer) => receive(new Block(chunk), chunk.length));
  });
  return isFast;
}

/** Sockets created here, until their 'connection' event is over. */
const ownSockets = new WeakSet<Socket>();

/** Undefined if Node.js has no such binding, or a different one. */
function streamBinding(): StreamBinding | undefined {
  try {
    const { binding } = process as unknown as { binding(name: string): Partial<StreamBinding> };
    const found = binding.call(process, 'stream_wrap');
    const isComplete =
      typeof found.WriteWrap === 'function' &&
      found.streamBaseState instanceof Int32Array &&
      Number.isInteger(found.kReadBytesOrError) &&
      Number.isInteger(found.kLastWriteWasAsync);
    return isComplete ? (found as StreamBinding) : undefined;
  } catch {
    return undefined;
  }
}

function replaceOnConnection(
  server: Server,
  handle: ServerHandle,
  binding: StreamBinding,
  accept: Accept,
): void {
  const original = handle.onconnection;
  if (original === undefined) return;
  // The buffer is not initialized, so only the part that reads have reached takes memory.
  const shared = new Block(Buffer.allocUnsafeSlow(MAX_READ_BYTES));
  const internals = server as unknown as { _connections: number; readonly allowHalfOpen: boolean };
  const writes = new HandleWrites(binding);
  handle.onconnection = function onconnection(
    this: ServerHandle,
    error: number,
    clientHandle: ClientHandle | undefined,
  ): void {
    const full =
      server.maxConnections !== undefined &&
      server.maxConnections > 0 &&
      internals._connections >= server.maxConnections;
    if (error !== 0 || full || typeof clientHandle?.writeBuffer !== 'function') {
      original.call(this, error, clientHandle);
      return;
    }
    let receive: Receive = ignore;
    const options = {
      handle: clientHandle,
      allowHalfOpen: internals.allowHalfOpen,
      readable: true,
      writable: true,
      onread: { buffer: shared.bytes.subarray(0, READ_BYTES), callback: ignore },
    };
    const socket = new Socket(options as unknown as ConstructorParameters<typeof Socket>[0]);
    const { onread } = clientHandle;
    const { streamBaseState, kReadBytesOrError } = binding;
    clientHandle.onread = function readInto(data: unknown): Uint8Array | undefined {
      const length = streamBaseState[kReadBytesOrError];
      if (length <= 0) return onread.call(this, data);
      const nextBytes = receive(shared, length);
      return nextBytes === undefined ? undefined : shared.bytes.subarray(0, nextBytes);
    };
    internals._connections++;
    const owned = socket as unknown as SocketInternals;
    owned.server = server;
    owned._server = server;
    ownSockets.add(socket);
    receive = accept(socket, new HandleWire(socket, clientHandle, writes));
    server.emit('connection', socket);
    if (acceptedSockets.hasSubscribers) acceptedSockets.publish({ socket });
  };
}

/** Shared by all wires of a server. */
class HandleWrites {
  readonly #binding: StreamBinding;
  #spare: WriteRequest;

  constructor(binding: StreamBinding) {
    this.#binding = binding;
    this.#spare = new binding.WriteWrap();
  }

  /** If the bytes are held, `done` is called later, with 0 or an error number. */
  write(
    handle: ClientHandle,
    bytes: Uint8Array,
    done: (status: number) => void,
  ): 'taken' | 'held' | 'failed' {
    const { streamBaseState, kLastWriteWasAsync, WriteWrap } = this.#binding;
    const request = this.#spare;
    const error = handle.writeBuffer(request, bytes);
    if (error === 0 && streamBaseState[kLastWriteWasAsync] === 0) return 'taken';
    this.#spare = new WriteWrap();
    if (error !== 0) return 'failed';
    request.bytes = bytes;
    request.oncomplete = done;
    return 'held';
  }
}

class HandleWire implements Wire {
  onSent: (error?: Error | null) => void = ignore;
  readonly #socket: Socket;
  readonly #handle: ClientHandle;
  readonly #writes: HandleWrites;
  readonly #done = (status: number): void => {
    this.onSent(status < 0 ? new Error(`A socket write failed with status ${status}.`) : null);
  };

  constructor(socket: Socket, handle: ClientHandle, writes: HandleWrites) {
    this.#socket = socket;
    this.#handle = handle;
    this.#writes = writes;
  }

  write(bytes: Uint8Array): boolean {
    // The handle is closed.
    if (this.#socket.destroyed) return true;
    const fate = this.#writes.write(this.#handle, bytes, this.#done);
    // Streams do the same.
    if (fate === 'failed') this.#socket.destroy();
    return fate !== 'held';
  }
}

function ignore(): undefined {}
