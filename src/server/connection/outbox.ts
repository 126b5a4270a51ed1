/**
 * Output: from the handlers' writers to the sockets.
 *
 *   pool --push--> session.out --flush--> wire.write(view) --the kernel took all--> pool
 *                       ^                       |
 *                  gathers later output         +--it did not--> the wire holds the bytes until it calls `sent`
 *
 * - Replies and pushes go the same way. node-runtime.ts says when they are flushed.
 * - At most one write is in flight per session. So a client's unsent bytes are exactly `inFlightBytes + out.length`,
 *   and many small pushes to a slow client do not pin many large buffers.
 * - After a flush no session is dirty, and a session without unsent output owns no buffer.
 * - One command can write to thousands of clients. Writers therefore start small, and once such output reaches
 *   FAN_OUT_BYTES, it is sent without waiting for the flush. Whatever the kernel does not take counts for its client.
 *
 * In a cluster, replies to writes may be held back with all that follows them: server/acknowledgements/held-replies.ts.
 */
import { Block } from '../../base/index.js';
import {
  type BlockPool,
  type BlockSource,
  freshBlocks,
  LARGEST_POOLED_BYTES,
  ReplyWriter,
} from '../../resp/index.js';
import { NO_BLOCK, type Session } from './session.js';

/** This is enough for a short message. A writer that has grown keeps its size while it is reused. */
const INITIAL_BYTES = 256;
/** The objects of a writer take about this much of the JavaScript heap. */
const WRITER_HEAP_BYTES = 512;
/** The writer for discarded replies is shared, so it can start large. */
const DISCARDED_BYTES = 16 * 1024;
/** One large reply must not pin memory. */
const LARGEST_KEPT_BYTES = 512 * 1024;
/** The limit for all free writers together. It has room for a short message to each of 10,000 clients. */
const KEPT_BYTES = 8 * 1024 * 1024;
/** The most output that is gathered for clients other than the senders of the commands. Their buffers may be twice as large. */
const FAN_OUT_BYTES = KEPT_BYTES / 2;
/**
 * How many clients, and how much of their output, may wait for the end of a turn. More would not fit into the CPU's cache.
 * Clients that only receive pushes do not count: a write to each of them costs far more than a cache miss.
 */
const MOST_GATHERED = 64;
const MOST_GATHERED_BYTES = 256 * 1024;
/** Output is sent when it reaches this size. The margin lets the last reply fit into a writer that is reused. */
export const FLUSH_BYTES = LARGEST_KEPT_BYTES - 32 * 1024;
const LARGEST_DOUBLED_BYTES = 4 * 1024 * 1024;
/** For the largest transaction and one more value of maximum size. */
const MAX_WRITER_BYTES = 1536 * 1024 * 1024;

/** The replies are too large, so the client is closed, or its script is stopped. */
export class OutputOverflow extends Error {
  constructor(bytes: number, maxBytes = MAX_WRITER_BYTES) {
    super(`replies of ${bytes} bytes are more than ${maxBytes}`);
    this.name = 'OutputOverflow';
  }
}

export interface OutputOwner {
  /** 0 means no limit. */
  readonly maxClientsBytes: number;
  outputGrew(session: Session): void;
  outputDrained(session: Session): void;
  /** All output is sent, and the session is to be closed. */
  outputFinished(session: Session): void;
  /** Returns false after closing a client that would exceed its limit. */
  admitsPush(session: Session, bytes: number): boolean;
}

export class Outbox {
  /** `session.out` of idle sessions. */
  readonly idle: ReplyWriter = new ReplyWriter(freshBlocks, 0);
  /** Takes the replies to muted and closed sessions. */
  readonly discarded: ReplyWriter;
  bytesOut = 0;
  readonly #owner: OutputOwner;
  readonly #blocks: BlockSource;
  readonly #free: ReplyWriter[] = [];
  #freeBytes = 0;
  /** From `#flushed` to `#dirtyCount`. The array keeps its length, or V8 would allocate it anew for each turn. */
  readonly #dirty: (Session | undefined)[] = [];
  #flushed = 0;
  #dirtyCount = 0;
  /** Output since the last flush, also what was written meanwhile. */
  #gatheredBytes = 0;
  /** The output that was added to sessions with `isOutputComplete` since they were last sent to. */
  #fanOutBytes = 0;
  #flushes = 0;
  #lastServed = 0;
  /** The clients that were served since the last flush. */
  #servedCount = 0;

  constructor(owner: OutputOwner, pool: BlockPool) {
    this.#owner = owner;
    this.#blocks = new ReplyBlocks(pool, owner);
    this.discarded = new ReplyWriter(this.#blocks, DISCARDED_BYTES);
  }

  /** The memory of the writers that are kept for reuse. */
  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** The writer for a reply or push to any session. The session is dirty until the next `flush`. */
  push(session: Session): ReplyWriter {
    if (session.out === this.idle) session.out = this.#take(session);
    if (!session.dirty) {
      session.dirty = true;
      this.#dirty[this.#dirtyCount++] = session;
    }
    session.isOutputComplete = false;
    return session.deferred ?? session.unmuted ?? session.out;
  }

  /**
   * Returns the writer for one message of about `bytes`, which the caller must write before it uses the outbox again. If the
   * message would exceed the client's limit, the client is closed, and the result is undefined.
   */
  tryPush(session: Session, bytes: number): ReplyWriter | undefined {
    this.#limitFanOut();
    if (!this.#owner.admitsPush(session, bytes)) return undefined;
    const wasWriting = isWriting(session);
    const writer = this.push(session);
    if (!wasWriting) this.#complete(session, bytes);
    return writer;
  }

  /** Called when the reply to a blocked command has been written. One change can answer thousands of such commands. */
  answered(session: Session): void {
    if (isWriting(session)) this.#complete(session, session.out.length);
    this.#limitFanOut();
  }

  flushLarge(session: Session): void {
    if (
      session.out.length >= MOST_GATHERED_BYTES &&
      session.deferred === undefined &&
      session.unmuted === undefined
    ) {
      this.write(session);
    }
  }

  /** During EXEC pushes to its session must wait, as they cannot be within its reply. */
  defer(session: Session): void {
    session.deferred = this.#take(session);
  }

  undefer(session: Session): void {
    const writer = session.deferred;
    if (writer === undefined) return;
    session.deferred = undefined;
    (session.unmuted ?? session.out).raw(writer.block, 0, writer.length);
    this.#giveBack(writer);
  }

  /** Drops replies, but not pushes. */
  mute(session: Session): void {
    session.unmuted = session.out;
    this.discarded.protocol = session.protocol;
    session.out = this.discarded;
  }

  /** Also called by requests whose reply is then sent. */
  unmute(session: Session): void {
    if (session.unmuted === undefined) return;
    session.out = session.unmuted;
    session.unmuted = undefined;
    this.discarded.reset();
  }

  /** Sends the output, unless a write is in flight. The session keeps its writer. */
  write(session: Session): void {
    const writer = session.out;
    const { marks } = session;
    if (writer.length === 0 || session.closed) return;
    if (session.inFlightBytes === 0) {
      // Writes to a broken socket seem to succeed, so all waiting requests would be executed before its 'close' event.
      if (!session.socket.writable) {
        this.#owner.outputFinished(session);
        return;
      }
      const length = marks === undefined ? writer.length : marks.sendable(writer);
      if (length > 0) this.#hand(session, length);
      if (writer.length === 0 && session.inFlightBytes === 0) return;
    }
    marks?.lingers();
    this.#owner.outputGrew(session);
  }

  /** Sends the output as far as it may be sent. If that is all, the session gives its writer back, and goes on. */
  release(session: Session): void {
    this.write(session);
    if (this.#settle(session) && !session.closeAfterReply) this.#owner.outputDrained(session);
  }

  /** Sends the output of all dirty sessions. */
  flush(): void {
    const dirty = this.#dirty;
    this.#flushes++;
    // A session that goes on flushes, too, so the position is not a local variable.
    while (this.#flushed < this.#dirtyCount) {
      const session = dirty[this.#flushed] as Session;
      dirty[this.#flushed++] = undefined;
      session.dirty = false;
      this.release(session);
    }
    this.#flushed = 0;
    this.#dirtyCount = 0;
    this.#servedCount = 0;
    this.#gatheredBytes = 0;
    this.#fanOutBytes = 0;
  }

  /** The number of the flush that is under way. */
  get currentFlush(): number | undefined {
    return this.#flushed === 0 ? undefined : this.#flushes;
  }

  get dirtySessions(): Session[] {
    return this.#dirty.filter((session) => session !== undefined);
  }

  /** Counts the output of a session that was served. Returns whether more may gather before the next `flush`. */
  gathers(session: Session): boolean {
    this.#gatheredBytes += session.out.length;
    // A client that is served twice in a row is probably the only one. Waiting would cost it 4 us of CPU.
    if (session.id === this.#lastServed && this.#dirtyCount < MOST_GATHERED) return false;
    this.#lastServed = session.id;
    return ++this.#servedCount < MOST_GATHERED && this.#gatheredBytes < MOST_GATHERED_BYTES;
  }

  sent(session: Session): void {
    if (session.inFlightBytes === 0 || session.closed) return;
    session.inFlightBytes = 0;
    this.#blocks.give(session.inFlight);
    session.inFlight = NO_BLOCK;
    this.release(session);
  }

  drop(session: Session): void {
    session.inFlightBytes = 0;
    session.inFlight = NO_BLOCK;
    this.unmute(session);
    // If a command is still writing, its writer must not be reused for another client until it has finished.
    if (!isWriting(session)) this.#release(session);
    else if (session.out.length > LARGEST_DOUBLED_BYTES)
      queueMicrotask(this.#giveBack.bind(this, session.out));
    session.out = this.discarded;
  }

  #complete(session: Session, bytes: number): void {
    session.isOutputComplete = true;
    this.#fanOutBytes += bytes;
  }

  /** The sessions stay dirty, because only a flush may resume their requests. */
  #limitFanOut(): void {
    if (this.#fanOutBytes < FAN_OUT_BYTES) return;
    this.#fanOutBytes = 0;
    for (let i = this.#flushed; i < this.#dirtyCount; i++) {
      const session = this.#dirty[i] as Session;
      if (!session.isOutputComplete) continue;
      this.write(session);
      if (!session.closed && unsentBytes(session) === 0) this.#release(session);
    }
  }

  #hand(session: Session, length: number): void {
    const writer = session.out;
    this.bytesOut += length;
    this.#gatheredBytes += length;
    if (session.wire.write(writer.written(length))) {
      writer.drop(length);
    } else {
      session.inFlightBytes = length;
      session.inFlight = writer.renew(length);
    }
    session.marks?.moved(length);
  }

  /** Returns whether everything is sent. */
  #settle(session: Session): boolean {
    if (session.closed) {
      this.discarded.reset();
      return false;
    }
    if (session.inFlightBytes > 0 || session.out.length > 0) return false;
    this.#release(session);
    if (session.closeAfterReply) this.#owner.outputFinished(session);
    return true;
  }

  #release(session: Session): void {
    const writer = session.out;
    if (writer === this.idle) return;
    session.out = this.idle;
    this.#giveBack(writer);
  }

  #take({ protocol }: Session): ReplyWriter {
    let writer = this.#free.pop();
    if (writer === undefined) writer = new ReplyWriter(this.#blocks, INITIAL_BYTES);
    else this.#freeBytes -= writer.block.bytes.length + WRITER_HEAP_BYTES;
    writer.protocol = protocol;
    return writer;
  }

  #giveBack(writer: ReplyWriter): void {
    writer.truncate(0);
    const bytes = writer.block.bytes.length;
    if (bytes > LARGEST_KEPT_BYTES) {
      this.#blocks.give(writer.block);
      return;
    }
    this.#freeBytes += bytes + WRITER_HEAP_BYTES;
    this.#free.push(writer);
    if (this.#freeBytes > KEPT_BYTES) this.#dropOldest();
  }

  /** The newest writers are kept, because they have the size that the current traffic needs. */
  #dropOldest(): void {
    while (this.#freeBytes > KEPT_BYTES) {
      const { block } = this.#free.shift() as ReplyWriter;
      this.#freeBytes -= block.bytes.length + WRITER_HEAP_BYTES;
      this.#blocks.give(block);
    }
  }
}

/** Whether a command may still be writing to the session's writer. */
function isWriting(session: Session): boolean {
  return session.dirty && !session.isOutputComplete;
}

/** What the client has not taken yet, and the marks in it. */
export function unsentBytes(session: Session): number {
  return session.inFlightBytes + session.out.length + (session.marks?.bytes ?? 0);
}

/** The memory of the client's output. A slow client holds whole buffers, however little they contain. */
export function outputBytes({ inFlightBytes, inFlight, out }: Session): number {
  if (inFlightBytes === 0) return out.length;
  return heldBytes(inFlight, inFlightBytes) + heldBytes(out.block, out.length) + 2 * WRITER_HEAP_BYTES;
}

/** A reused buffer takes all of its memory. Of a larger one, only the part that was written does. */
function heldBytes({ bytes }: Block, written: number): number {
  return Math.max(written, Math.min(bytes.length, LARGEST_KEPT_BYTES));
}

/**
 * Beyond the sizes of the pool, new blocks are not filled with zeros.
 *
 * A writer that kept doubling would leave as much garbage as its reply has bytes, which no limit counts. A large one therefore
 * grows once, to the most that a client may use. Only the pages that are written take memory.
 */
class ReplyBlocks implements BlockSource {
  readonly #pool: BlockPool;
  readonly #owner: OutputOwner;
  /** The last such block. The next large reply uses it, unless the garbage collector has freed it by then. */
  #spare: WeakRef<Block> | undefined;

  constructor(pool: BlockPool, owner: OutputOwner) {
    this.#pool = pool;
    this.#owner = owner;
  }

  take(bytes: number, least = bytes): Block {
    if (bytes <= LARGEST_POOLED_BYTES) return this.#pool.take(bytes);
    if (least > MAX_WRITER_BYTES) throw new OutputOverflow(least);
    const isGrowing = bytes > least && bytes > LARGEST_DOUBLED_BYTES;
    const size = Math.min(isGrowing ? Math.max(bytes, this.#largestBytes) : bytes, MAX_WRITER_BYTES);
    const spare = isGrowing ? this.#spare?.deref() : undefined;
    if (spare?.bytes.length !== size) return new Block(Buffer.allocUnsafeSlow(size));
    this.#spare = undefined;
    return spare;
  }

  /** The margin is for what is written between two checks of the limit. */
  get #largestBytes(): number {
    return Math.min(this.#owner.maxClientsBytes + LARGEST_DOUBLED_BYTES, MAX_WRITER_BYTES);
  }

  give(block: Block): void {
    if (block.bytes.length === this.#largestBytes) this.#spare = new WeakRef(block);
    else this.#pool.give(block);
  }
}
