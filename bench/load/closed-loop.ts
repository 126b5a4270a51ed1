/**
 * The closed-loop load generator: a child process that keeps one server busy.
 *
 *   job (message in) -> connect all -> warm up -> [window: operations, latencies, the server's CPU] -> result (message out)
 *
 * Requests are prepared before the window. A job with `fill` writes each key once and measures all of it.
 */
import { cpuMs } from '../proc.js';
import { answerAsChild, askChild } from '../processes.js';
import { SeededRandom } from '../random.js';
import { waitForInfo } from './admin-client.js';
import { LoadConnections } from './connections.js';
import { LatencyHistogram } from './latency-histogram.js';
import type { Dialect } from './reply-scanner.js';
import { Fill, KEY_BYTES, type RequestSource, Tape, type Traffic } from './requests.js';

const ANSWER_MS = 30_000;
const FILL_CONNECTIONS = 8;
const FILL_PIPELINE_BYTES = 32 * 1024;

export interface ClosedLoopJob {
  readonly dialect: Dialect;
  readonly port: number;
  readonly serverPid: number;
  readonly connections: number;
  readonly pipeline: number;
  readonly valueBytes: number;
  readonly keys: number;
  readonly seed: number;
  readonly work:
    | { readonly kind: Traffic; readonly warmUpMs: number; readonly measureMs: number }
    | { readonly kind: 'fill'; readonly firstKey: number; readonly lifetimeS: number };
}

export interface ClosedLoopResult {
  readonly operations: number;
  readonly seconds: number;
  readonly perSecond: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly maxUs: number;
  readonly serverCpuUsPerOperation: number;
  /** Share of a core in the window. */
  readonly serverBusy: number;
  readonly generatorBusy: number;
  /** Since the start of the run, with the warm-up. */
  readonly misses: number;
  readonly errors: number;
  readonly firstError: string;
}

/** Runs the job in a child process on `core`. */
export function runClosedLoop(core: number, job: ClosedLoopJob): Promise<ClosedLoopResult> {
  return askChild(core, new URL(import.meta.url), job, ['--max-semi-space-size=64']);
}

/** Writes the first `keys` keys to a RESP server, as fast as it takes them. Rejects if a write fails. */
export async function fillKeys(port: number, keys: number, valueBytes: number): Promise<void> {
  const info = await waitForInfo(port, () => true, ANSWER_MS);
  const pipeline = Math.ceil(FILL_PIPELINE_BYTES / (KEY_BYTES + valueBytes));
  const { errors, firstError } = await runClosedLoop(1, {
    ...{ dialect: 'resp', port, serverPid: Number(info.get('process_id')), connections: FILL_CONNECTIONS },
    ...{ pipeline, valueBytes, keys, seed: 1, work: { kind: 'fill', firstKey: 0, lifetimeS: 0 } },
  });
  if (errors > 0) throw new Error(`${errors} writes have failed, the first with: ${firstError}`);
}

interface Window {
  atMs: number;
  operations: number;
  serverMs: number;
  generatorMs: number;
}

class ClosedLoop {
  readonly #job: ClosedLoopJob;
  readonly #source: RequestSource;
  readonly #connections: LoadConnections;
  readonly #latencies = new LatencyHistogram();
  readonly #begin: Window = { atMs: 0, operations: 0, serverMs: 0, generatorMs: 0 };
  readonly #end: Window = { atMs: 0, operations: 0, serverMs: 0, generatorMs: 0 };

  constructor(job: ClosedLoopJob, connections: LoadConnections) {
    this.#job = job;
    this.#connections = connections;
    const { dialect, keys, valueBytes, pipeline, work } = job;
    this.#source =
      work.kind === 'fill'
        ? new Fill(dialect, work.firstKey, keys, valueBytes, pipeline, work.lifetimeS)
        : new Tape(dialect, work.kind, keys, valueBytes, pipeline, new SeededRandom(job.seed));
  }

  async run(): Promise<ClosedLoopResult> {
    const { work } = this.#job;
    let stopping = false;
    if (work.kind === 'fill') {
      this.#beginWindow();
    } else {
      setTimeout(() => {
        this.#beginWindow();
        setTimeout(() => {
          this.#endWindow();
          stopping = true;
        }, work.measureMs);
      }, work.warmUpMs);
    }
    await this.#connections.run(() => (stopping ? undefined : this.#source.next()));
    if (work.kind === 'fill') this.#endWindow();
    this.#connections.close();
    return this.#result();
  }

  #beginWindow(): void {
    this.#mark(this.#begin);
    this.#connections.latencies = this.#latencies;
  }

  #endWindow(): void {
    this.#mark(this.#end);
    this.#connections.latencies = undefined;
  }

  #mark(window: Window): void {
    window.serverMs = cpuMs(this.#job.serverPid);
    window.generatorMs = cpuMs(process.pid);
    window.operations = this.#connections.operations;
    window.atMs = performance.now();
  }

  #result(): ClosedLoopResult {
    const wallMs = this.#end.atMs - this.#begin.atMs;
    const operations = this.#end.operations - this.#begin.operations;
    const serverMs = this.#end.serverMs - this.#begin.serverMs;
    return {
      operations,
      seconds: wallMs / 1000,
      perSecond: operations / (wallMs / 1000),
      p50Us: this.#latencies.percentile(0.5),
      p99Us: this.#latencies.percentile(0.99),
      maxUs: this.#latencies.maxUs,
      serverCpuUsPerOperation: (serverMs * 1000) / operations,
      serverBusy: serverMs / wallMs,
      generatorBusy: (this.#end.generatorMs - this.#begin.generatorMs) / wallMs,
      ...this.#connections.faults,
    };
  }
}

answerAsChild(import.meta.url, async (job: ClosedLoopJob) => {
  const connections = await LoadConnections.open(job.dialect, job.port, job.connections);
  return new ClosedLoop(job, connections).run();
});
