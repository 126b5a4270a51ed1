/**
 * The alternating load generator: a child process that is connected to several servers and keeps one after the other
 * busy, for 20 ms each. So noise of the machine hits all alike, and ratios hold on a busy machine, too.
 *
 *   round 1:  | A ... idle | B ... idle | C ... idle |     round 2, in random order:  | C ... idle | A ... idle | ...
 *
 * A window ends after its last reply, when the server waits again: only then does the kernel know its exact CPU time.
 * The first rounds are not measured. All servers get requests of the same tape.
 */

import { cpuMs } from '../proc.js';
import { answerAsChild, askChild, sleep } from '../processes.js';
import { SeededRandom } from '../random.js';
import { type CollectionTraffic, collectionTape } from './collection-requests.js';
import { LoadConnections } from './connections.js';
import { LatencyHistogram } from './latency-histogram.js';
import type { Dialect } from './reply-scanner.js';
import { type RequestSource, Tape, type Traffic } from './requests.js';

export interface AlternatingJob {
  readonly servers: readonly { readonly dialect: Dialect; readonly port: number; readonly pid: number }[];
  readonly connections: number;
  readonly traffic: Traffic | CollectionTraffic;
  readonly pipeline: number;
  readonly valueBytes: number;
  readonly keys: number;
  /** SETs of the keys below this one give them a lifetime. */
  readonly mortalKeys: number;
  /** Default: SHORT_WINDOW. */
  readonly window?: LoadWindow;
  readonly warmUpRounds: number;
  readonly rounds: number;
}

/** Figures of one server. The lists have an item for each round. */
export interface AlternatingResult {
  readonly cpuUsPerOperation: readonly number[];
  readonly perSecond: readonly number[];
  /** CPU time as a share of the window. */
  readonly busy: readonly number[];
  readonly p50Us: number;
  readonly p99Us: number;
  readonly misses: number;
  readonly errors: number;
  readonly firstError: string;
}

export interface LoadWindow {
  readonly loadMs: number;
  /** A server finishes the work for the last requests in this time. */
  readonly idleMs: number;
}

export const SHORT_WINDOW: LoadWindow = { loadMs: 20, idleMs: 1 };

/** Runs the job in a child process on `core`. */
export function runAlternatingLoad(core: number, job: AlternatingJob): Promise<AlternatingResult[]> {
  return askChild(core, new URL(import.meta.url), job, ['--max-semi-space-size=64']);
}

class LoadedServer {
  readonly #pid: number;
  readonly #connections: LoadConnections;
  readonly #tape: RequestSource;
  readonly #latencies = new LatencyHistogram();
  readonly #cpuUsPerOperation: number[] = [];
  readonly #perSecond: number[] = [];
  readonly #busy: number[] = [];

  constructor(pid: number, connections: LoadConnections, tape: RequestSource) {
    this.#pid = pid;
    this.#connections = connections;
    this.#tape = tape;
  }

  async runWindow({ loadMs, idleMs }: LoadWindow, isMeasured: boolean): Promise<void> {
    const connections = this.#connections;
    connections.latencies = isMeasured ? this.#latencies : undefined;
    const before = connections.operations;
    const cpuBeforeMs = cpuMs(this.#pid);
    const beginMs = performance.now();
    await connections.run(() => (performance.now() - beginMs < loadMs ? this.#tape.next() : undefined));
    const wallMs = performance.now() - beginMs;
    await sleep(idleMs);
    if (!isMeasured) return;
    const serverMs = cpuMs(this.#pid) - cpuBeforeMs;
    const operations = connections.operations - before;
    this.#cpuUsPerOperation.push((serverMs * 1000) / operations);
    this.#perSecond.push((operations * 1000) / wallMs);
    this.#busy.push(serverMs / wallMs);
  }

  result(): AlternatingResult {
    return {
      cpuUsPerOperation: this.#cpuUsPerOperation,
      perSecond: this.#perSecond,
      busy: this.#busy,
      p50Us: this.#latencies.percentile(0.5),
      p99Us: this.#latencies.percentile(0.99),
      ...this.#connections.faults,
    };
  }

  close(): void {
    this.#connections.close();
  }
}

async function run(job: AlternatingJob): Promise<AlternatingResult[]> {
  const { traffic, keys, valueBytes, pipeline, mortalKeys, window = SHORT_WINDOW } = job;
  const random = new SeededRandom(1);
  const tapes = new Map<Dialect, RequestSource>();
  const servers: LoadedServer[] = [];
  for (const { dialect, port, pid } of job.servers) {
    const tape =
      tapes.get(dialect) ??
      (typeof traffic === 'string'
        ? new Tape(dialect, traffic, keys, valueBytes, pipeline, random, mortalKeys)
        : collectionTape(traffic, keys, pipeline, random));
    tapes.set(dialect, tape);
    servers.push(new LoadedServer(pid, await LoadConnections.open(dialect, port, job.connections), tape));
  }
  for (let round = -job.warmUpRounds; round < job.rounds; round++) {
    for (const index of random.permutation(servers.length))
      await servers[index]?.runWindow(window, round >= 0);
  }
  for (const server of servers) server.close();
  return servers.map((server) => server.result());
}

answerAsChild(import.meta.url, run);
