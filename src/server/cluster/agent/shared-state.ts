/**
 * The state that the main thread and the agent's worker keep in shared memory, so that neither waits for a message.
 *
 *   worker writes   the write lease: number | slot 0: shard, epoch, deadline, jumps known | slot 1: the same
 *                   its ticks
 *   main writes     clock jumps, heartbeats, events
 *
 * The lowest bit of the number selects the current slot. The worker fills the other slot, and then increments the
 * number. A reader retries if the number has changed while it was reading, so it never mixes two leases.
 */

/** The 32-bit words that the threads share. Tests replace them to interleave the threads. */
export interface SharedWords {
  load(word: number): number;
  store(word: number, value: number): void;
}

export interface SharedLease {
  readonly shard: number;
  readonly epoch: number;
  /** When the write lease ends, on the monotonic clock. */
  readonly deadlineMs: number;
}

const NUMBER = 0;
const SLOTS = 1;
const SLOT_WORDS = 6;
const JUMPS = SLOTS + 2 * SLOT_WORDS;
const HEARTBEATS = JUMPS + 1;
const EVENTS = HEARTBEATS + 1;
const WORKER_TICKS = EVENTS + 1;
const WORDS = WORKER_TICKS + 1;

/** A reader gives up if the lease changes during this many attempts. The worker writes only a few leases per second. */
const MAX_READS = 8;

const NEVER = Number.NEGATIVE_INFINITY;

function atomicWords(memory: SharedArrayBuffer): SharedWords {
  const words = new Int32Array(memory);
  return {
    load: (word) => Atomics.load(words, word),
    store: (word, value) => void Atomics.store(words, word, value),
  };
}

export function newSharedMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(WORDS * Int32Array.BYTES_PER_ELEMENT);
}

/** One thread's view of the memory. The fields show the lease that was read or written last. */
export class SharedState {
  readonly #words: SharedWords;
  readonly #double = new Float64Array(1);
  readonly #halves = new Int32Array(this.#double.buffer);
  #events = 0;
  number = 0;
  shard = 0;
  epoch = 0;
  /** It is -Infinity if there is no write lease. */
  deadlineMs = NEVER;
  /** How many of the main thread's clock jumps the worker had seen when it wrote the lease. */
  jumpsKnown = 0;

  constructor(memory: SharedArrayBuffer | SharedWords) {
    this.#words = memory instanceof SharedArrayBuffer ? atomicWords(memory) : memory;
  }

  /** Called by the worker only. Pass undefined if there is no write lease. */
  writeLease(lease: SharedLease | undefined, jumpsKnown: number): void {
    this.shard = lease?.shard ?? 0;
    this.epoch = lease?.epoch ?? 0;
    this.deadlineMs = lease?.deadlineMs ?? NEVER;
    this.jumpsKnown = jumpsKnown;
    this.number = (this.number + 1) | 0;
    const slot = slotOf(this.number);
    this.#words.store(slot, this.shard);
    this.#storeDouble(slot + 1, this.epoch);
    this.#storeDouble(slot + 3, this.deadlineMs);
    this.#words.store(slot + 5, this.jumpsKnown);
    this.#words.store(NUMBER, this.number);
  }

  /** Updates the fields. Returns false if the lease changed too often to be read. */
  readLease(): boolean {
    for (let reads = 0; reads < MAX_READS; reads++) {
      const number = this.#words.load(NUMBER);
      if (number === this.number) return true;
      const slot = slotOf(number);
      const shard = this.#words.load(slot);
      const epoch = this.#loadDouble(slot + 1);
      const deadlineMs = this.#loadDouble(slot + 3);
      const jumpsKnown = this.#words.load(slot + 5);
      if (this.#words.load(NUMBER) !== number) continue;
      this.number = number;
      this.shard = shard;
      this.epoch = epoch;
      this.deadlineMs = deadlineMs;
      this.jumpsKnown = jumpsKnown;
      return true;
    }
    return false;
  }

  /** This counter may wrap around, so compare it only for equality. */
  get jumps(): number {
    return this.#words.load(JUMPS);
  }

  set jumps(count: number) {
    this.#words.store(JUMPS, count);
  }

  get heartbeats(): number {
    return this.#words.load(HEARTBEATS);
  }

  /** Called by the main thread only. */
  heartbeat(): void {
    this.#words.store(HEARTBEATS, (this.heartbeats + 1) | 0);
  }

  /** Changes whenever the main thread begins or ends an event, and is odd during one. May wrap around. */
  get events(): number {
    return this.#words.load(EVENTS);
  }

  /** Called by the main thread only. */
  setInEvent(isInEvent: boolean): void {
    this.#events = ((this.#events + 2) & ~1) | (isInEvent ? 1 : 0);
    this.#words.store(EVENTS, this.#events);
  }

  /** This counter may wrap around, so compare it only for equality. */
  get workerTicks(): number {
    return this.#words.load(WORKER_TICKS);
  }

  /** Called by the worker only. */
  countWorkerTick(): void {
    this.#words.store(WORKER_TICKS, (this.workerTicks + 1) | 0);
  }

  #storeDouble(word: number, value: number): void {
    this.#double[0] = value;
    this.#words.store(word, this.#halves[0] as number);
    this.#words.store(word + 1, this.#halves[1] as number);
  }

  #loadDouble(word: number): number {
    this.#halves[0] = this.#words.load(word);
    this.#halves[1] = this.#words.load(word + 1);
    return this.#double[0] as number;
  }
}

function slotOf(number: number): number {
  return SLOTS + (number & 1) * SLOT_WORDS;
}
