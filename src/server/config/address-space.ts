/**
 * Keeps a node within the limit on the address space of its process (ulimit -v, or LimitAS in systemd). Node.js aborts
 * if it cannot grow its heap or start a thread, so the node cannot wait for an allocation to fail. Instead, it refuses
 * settings under which it could reach the limit.
 *
 * Only Linux is checked.
 */
import { readFileSync } from 'node:fs';
import { readableBytes } from '../../base/index.js';
import { defaultClientsBytes } from './config.js';
import { optionRanges } from './options.js';

const MIB = 2 ** 20;
const GIB = 2 ** 30;
/** For the JavaScript heap, and for buffers that have not been garbage collected yet. */
const HEAP_BYTES = 128 * MIB;
/** The worker thread of a cluster node has its own heap, and reserves a range for its code. */
const WORKER_BYTES = 832 * MIB;
/** The store allocates chunks of up to an eighth of its size. The 32 MB of a small store's chunk fit into `HEAP_BYTES`. */
const STORE_FACTOR = 1.125;
/** These are the highest limits for the input of a client and for a value. */
const LARGEST_BUFFER_BYTES = GIB;
const LARGEST_VALUE_BYTES = 512 * MIB;
/** The memory allocator reserves less under a tight limit, so the process will be larger once the limit is raised. */
const ADVISED_MARGIN_BYTES = 512 * MIB;
/**
 * When a thread first allocates memory, glibc reserves a block of address space for it, which is called an arena. By
 * default, a Node.js process has five arenas once its background threads have run.
 */
const ARENAS = 5;
const ARENA_BYTES = 64 * MIB;

const LIMIT_NAMES = 'ulimit -v, or LimitAS in systemd';

/** The settings that decide how much a node may allocate. */
export interface MemorySettings {
  readonly maxMemoryBytes: number;
  /** -1 selects the default. For 0, which means no limit, the default is assumed as well. */
  readonly maxClientsBytes: number;
}

export class AddressSpace {
  readonly #isInCluster: boolean;
  readonly #limitBytes: number;
  readonly #usedBytes: () => number;
  readonly #expectedBytes: () => number;
  /** What the process needs whatever its settings are. */
  #fixedBytes: number;
  /** What a Lua engine reserves. It is 0 until one has been created. */
  #engineBytes = 0;
  #hasEngine = false;

  /** Create this before the node allocates its store or starts its worker thread. */
  constructor(
    isInCluster: boolean,
    limitBytes = processLimit(),
    usedBytes = processSize,
    expectedBytes = expectedProcessSize,
  ) {
    this.#isInCluster = isInCluster;
    this.#limitBytes = limitBytes;
    this.#usedBytes = usedBytes;
    this.#expectedBytes = expectedBytes;
    this.#fixedBytes = usedBytes() + HEAP_BYTES + (isInCluster ? WORKER_BYTES : 0);
  }

  /** Returns half of the default limit for client buffers if the node fits only with that, and undefined otherwise. */
  reducedClientsBytes(settings: MemorySettings): number | undefined {
    if (settings.maxClientsBytes !== -1 || this.#fits(settings)) return undefined;
    const maxClientsBytes = Math.floor(defaultClientsBytes(settings.maxMemoryBytes) / 2);
    return this.#fits({ ...settings, maxClientsBytes }) ? maxClientsBytes : undefined;
  }

  /** Returns why a node with these settings must not start, if it must not. */
  startProblem(settings: MemorySettings): string | undefined {
    if (this.#mayStart(settings)) return undefined;
    const advisedGib = Math.ceil((this.#neededBytes(settings) + ADVISED_MARGIN_BYTES) / GIB);
    // The advice leaves some room, because the size of the process differs from one start to the next.
    const next = new AddressSpace(this.#isInCluster, this.#limitBytes, this.#expectedBytes);
    const { min } = optionRanges.maxMemoryBytes;
    let most = Math.min(settings.maxMemoryBytes, this.#limitBytes);
    while (most >= min && !next.#mayStart({ ...settings, maxMemoryBytes: most + 8 * MIB })) most *= 0.95;
    const lower = most < min ? '' : `, or lower max-memory to ${Math.floor(most / MIB)}mb`;
    return (
      `With a max-memory of ${readableBytes(settings.maxMemoryBytes)}, the node may need ${readableBytes(this.#neededBytes(settings))} ` +
      `of address space, but this process is limited to ${readableBytes(this.#limitBytes)} (${LIMIT_NAMES}). ` +
      `Raise that limit to ${advisedGib} GB${lower}.`
    );
  }

  /** Returns why CONFIG SET must not apply these settings, if it must not. */
  changeProblem(settings: MemorySettings): string | undefined {
    if (this.#fits(settings)) return undefined;
    return `the node would need ${readableBytes(this.#neededBytes(settings))} of address space, but is limited to ${readableBytes(this.#limitBytes)}; restart it with a higher limit (${LIMIT_NAMES})`;
  }

  /**
   * Creates a Lua engine, unless it would take the room that keys and clients may still need. Its size depends on the
   * version and the flags of Node.js, so the first one is measured. Each later engine replaces the one before.
   *
   * @throws {RangeError} If there is not enough address space.
   */
  createEngine<Engine>(settings: MemorySettings, create: () => Engine): Engine {
    if (this.#hasEngine || this.#limitBytes === Number.POSITIVE_INFINITY) return create();
    const check = (): void => {
      if (this.#neededBytes(settings) + this.#engineBytes > this.#limitBytes)
        throw new RangeError('The Lua engine does not fit into the address space.');
    };
    check();
    const before = this.#usedBytes();
    const engine = create();
    this.#engineBytes = Math.max(this.#engineBytes, this.#usedBytes() - before);
    check();
    this.#hasEngine = true;
    this.#fixedBytes += this.#engineBytes;
    return engine;
  }

  #mayStart(settings: MemorySettings): boolean {
    return this.#fits(settings) || this.reducedClientsBytes(settings) !== undefined;
  }

  #fits(settings: MemorySettings): boolean {
    return this.#neededBytes(settings) <= this.#limitBytes;
  }

  #neededBytes({ maxMemoryBytes, maxClientsBytes }: MemorySettings): number {
    const clientsBytes = maxClientsBytes > 0 ? maxClientsBytes : defaultClientsBytes(maxMemoryBytes);
    // A buffer doubles before it is compared with its limit, and commands copy values. So does replication.
    const largestBytes = Math.min(
      LARGEST_BUFFER_BYTES,
      Math.max(clientsBytes, Math.min(maxMemoryBytes, LARGEST_VALUE_BYTES)),
    );
    const copiesBytes = (this.#isInCluster ? 4 : 2) * largestBytes;
    return this.#fixedBytes + maxMemoryBytes * STORE_FACTOR + clientsBytes + copiesBytes;
  }
}

function processLimit(): number {
  return procNumber('limits', /^Max address space +(\d+)/m) ?? Number.POSITIVE_INFINITY;
}

function processSize(): number {
  return 1024 * (procNumber('status', /^VmSize:\s+(\d+) kB/m) ?? 0);
}

/** Returns the size that the process will have once it has all its arenas. On a busy machine, some are created late. */
function expectedProcessSize(): number {
  // The unused part of an arena is a large inaccessible region that ends at a multiple of 64 MB. A thread's guard page
  // can end at such an address too, but it is small.
  const arenas = [...procText('maps').matchAll(/^(\w+)-(\w+) ---p /gm)].filter(([, from, to]) => {
    const [start, end] = [Number(`0x${from}`), Number(`0x${to}`)];
    return end % ARENA_BYTES === 0 && end - start > ARENA_BYTES / 2;
  });
  return processSize() + Math.max(0, ARENAS - arenas.length) * ARENA_BYTES;
}

function procNumber(file: string, pattern: RegExp): number | undefined {
  const digits = pattern.exec(procText(file))?.[1];
  return digits === undefined ? undefined : Number(digits);
}

function procText(file: string): string {
  try {
    return readFileSync(`/proc/self/${file}`, 'latin1');
  } catch {
    return '';
  }
}
