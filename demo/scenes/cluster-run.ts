/**
 * Runs the chaos test with one fault against one product, and reports what the clients of the affected shard see.
 *
 * Each run needs its own process, because the chaos test names its networks and nodes by process id. It ends with its
 * parent.
 */
import { pathToFileURL } from 'node:url';
import { DONE, type Operation, READ, REFUSED, UNSURE } from '../../test/chaos/operations.js';
import type { RedisOptions } from '../../test/chaos/products.js';
import { type ChaosWitness, runChaos } from '../../test/chaos/run.js';
import type { ChaosFigures } from '../../test/chaos/verdict.js';
import { type Facts, seconds } from './scene.js';

export interface ClusterRun {
  /** The Redis or Valkey server to run. Without it, the cluster consists of Nuthatch nodes. */
  readonly redis?: RedisOptions;
  readonly fault: 'kill' | 'cut';
}

export type ClusterTold = { readonly note: string } | { readonly facts: Facts };

/** Redis Cluster needs 15 s to declare a node failed, and some more to elect a new primary. */
export const CUT_MS = 22_000;
/** Writes count as stopped after this time without a successful one. */
const STOPPED_MS = 300;
const SEED = 7;

/** What one client sees of the shard after the fault. */
class Side {
  /** From the fault to the last successful write before the fault was repaired, in ms. */
  wroteForMs = 0;
  /** Longest time without an answered read, before the fault was repaired. */
  noReadsForMs = 0;
  readonly #note: (text: string) => void;
  /** When the last write succeeded. */
  #lastMs = 0;
  #lastReadMs = 0;
  #isStopped = false;

  constructor(note: (text: string) => void) {
    this.#note = note;
  }

  /** `startMs` and `endMs` count from the fault. */
  take({ kind, outcome }: Operation, startMs: number, endMs: number, isUndone: boolean): void {
    if (kind === READ) {
      if (!isUndone && (outcome === DONE || outcome === UNSURE)) this.#read(endMs);
    } else if (outcome === DONE) {
      if (this.#isStopped) this.#note(`writes succeed again ${seconds(endMs)} after the fault`);
      this.#isStopped = false;
      this.#lastMs = Math.max(this.#lastMs, endMs);
      if (!isUndone) this.wroteForMs = Math.max(this.wroteForMs, endMs);
    } else if (!this.#isStopped && startMs - this.#lastMs > STOPPED_MS) {
      this.#isStopped = true;
      const last =
        this.#lastMs > 0 ? `; the last one succeeded ${seconds(this.#lastMs)} after the fault` : '';
      this.#note(`writes ${outcome === REFUSED ? 'are refused' : 'get no reply'}${last}`);
    }
  }

  /** Is called when the fault has been repaired. */
  undone(atMs: number): void {
    this.#read(atMs);
  }

  #read(atMs: number): void {
    this.noReadsForMs = Math.max(this.noReadsForMs, atMs - this.#lastReadMs);
    this.#lastReadMs = Math.max(this.#lastReadMs, atMs);
  }
}

class Watch implements ChaosWitness {
  readonly sides: readonly Side[];
  readonly #tell: (told: ClusterTold) => void;
  readonly #isCut: boolean;
  #shard = -1;
  #struckNs = 0;
  #undoneNs = Number.POSITIVE_INFINITY;

  constructor(fault: ClusterRun['fault'], tell: (told: ClusterTold) => void) {
    this.#tell = tell;
    this.#isCut = fault === 'cut';
    // Without a cut, both clients see the same.
    const names = this.#isCut ? ['majority side: ', 'cut-off side: '] : [''];
    this.sides = names.map((name) => new Side((text) => this.#note(`${name}${text}`)));
  }

  began(): void {
    this.#note('the cluster is ready, and the clients are running');
  }

  struck(shard: number, place: string, atNs: number): void {
    this.#shard = shard;
    this.#struckNs = atNs;
    this.#note(`the primary ${place} is ${this.#isCut ? 'cut off' : 'killed'}`);
  }

  healed(atNs: number): void {
    this.#undoneNs = atNs;
    for (const side of this.sides) side.undone((atNs - this.#struckNs) / 1e6);
    this.#note(this.#isCut ? 'the network is repaired' : 'the killed node is restarted');
  }

  well(): void {
    this.#note('all replicas are in sync again');
  }

  operation(client: number, shard: number, one: Operation): void {
    if (shard !== this.#shard || one.startNs < this.#struckNs) return;
    const [startMs, endMs] = [one.startNs, one.endNs].map((ns) => (ns - this.#struckNs) / 1e6) as [
      number,
      number,
    ];
    this.sides[client]?.take(one, startMs, endMs, one.endNs > this.#undoneNs);
  }

  #note(note: string): void {
    this.#tell({ note });
  }
}

function factsOf(fault: ClusterRun['fault'], figures: ChaosFigures, sides: readonly Side[]): Facts {
  const { gapMs, lostWrites, undoneDeletes, bothSidesMs } = figures;
  const [first, cutOff] = sides;
  return {
    'no writes for, ms': gapMs,
    ...(cutOff !== undefined && {
      'cut-off side took writes for, ms': cutOff.wroteForMs,
      'both sides took writes for, ms': bothSidesMs,
      'cut-off side had no reads for, ms': cutOff.noReadsForMs,
    }),
    ...(fault === 'kill' && { 'no reads for, ms': first.noReadsForMs }),
    // Found by reads that returned an older value. A lost write that was overwritten later is not found.
    'acknowledged writes found lost': lostWrites,
    'acknowledged deletes undone': undoneDeletes,
  };
}

async function run({ redis, fault }: ClusterRun, tell: (told: ClusterTold) => void): Promise<void> {
  const watch = new Watch(fault, tell);
  tell({ note: 'starting six nodes' });
  const { figures, problems } = await runChaos({
    ...(redis === undefined ? { against: 'nuthatch' } : { against: 'redis', redis }),
    faults: [fault],
    rounds: 1,
    seed: SEED,
    ackWrites: 'primary',
    checksLease: true,
    cutMs: CUT_MS,
    keepsLogs: false,
    endsWithViolation: false,
    print: () => {},
    witness: watch,
    ...(fault === 'kill' && { network: 'loopback' }),
  });
  // Redis violates these guarantees, which is a result of the scene. Nuthatch must not.
  if (redis === undefined && problems.length > 0) throw new Error(problems.join('\n'));
  tell({ note: `${figures.acknowledged.toLocaleString('en')} acknowledged writes and deletes were checked` });
  tell({ facts: factsOf(fault, figures, watch.sides) });
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => process.exit(130));
  process.once('disconnect', () => process.exit());
  process.once('message', (what: ClusterRun) => {
    run(what, (told) => process.send?.(told)).then(
      () => process.disconnect(),
      (error: Error) => {
        process.stderr.write(`${error.stack}\n`);
        process.exit(1);
      },
    );
  });
}
