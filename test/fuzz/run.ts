/**
 * A fuzz run: a node, bad clients, and one good client whose latency is measured.
 *
 *   warm-up | quiet | bad ............ | quiet | bad ............ | ... | bad clients disconnect
 *           '--------- one cycle ------'
 *
 * The p99 latency of the good client under attack is compared with two others: its p99 in the quiet parts, in which the
 * bad clients are connected and silent, and its p99 to a second node without bad clients at the same time. So other
 * load of the machine affects both sides. The rate of the bad clients is limited (`actsPerSecond`), as in a network.
 *
 * A run passes if the node keeps running, all replies to the good client are correct, its p99 under attack is less than
 * twice the larger one of the other two in the median of the cycles (or below `noiseMs`), memory does not grow after
 * the first third, and the node keeps nothing for the bad clients after they have disconnected.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { commandEntries } from '../differential/arity.js';
import { RawConnection } from '../harness/connection.js';
import { type Plain, show } from '../harness/frames.js';
import { Seeded } from '../harness/seeded.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';
import { BadClient, type BadCounts } from './bad-client.js';
import type { GoodReports } from './good-client.js';
import { Mutator } from './mutator.js';

export interface FuzzOptions {
  readonly minutes: number;
  readonly badClients: number;
  readonly seed: number;
  /** Actions of all bad clients together. */
  readonly actsPerSecond: number;
  /** By what factor the good client's p99 may grow. Default: 2. A run of few cycles has no stable figure. */
  readonly mostSlower?: number;
  readonly print: (line: string) => void;
}

export interface FuzzVerdict {
  /** Why the run failed. Empty if it passed. */
  readonly problems: readonly string[];
  readonly lines: readonly string[];
}

const mib = 1024 * 1024;
/** All code runs once during the warm-up, so that it is compiled. */
const warmUpMs = 5_000;
const cycleMs = 20_000;
/** The quiet part of a cycle. */
const quietMs = 5_000;
const tickMs = 10;
/** Below this, a p99 is noise of the scheduler on a machine with two shared cores. */
const noiseMs = 1;
/** Limit for unanswered requests of the good client at the end of a part: those of two seconds. */
const mostWaiting = 1_000;
/** By how much resident memory may grow between the second third of a run and its end. */
const mostGrowthBytes = 48 * mib;
/** Limit for the buffers of all clients, small so that it is reached. */
const maxClientsBytes = 64 * mib;
const maxMemoryBytes = 64 * mib;

export async function runFuzz(options: FuzzOptions): Promise<FuzzVerdict> {
  const flags = [
    ['--max-memory', String(maxMemoryBytes)],
    ['--max-clients-memory', String(maxClientsBytes)],
    ['--log-level', 'error'],
  ].flat();
  const node = await startNuthatch(flags, ['--max-old-space-size=256']);
  const control = await startNuthatch(flags);
  const ports = [node, control].map((server) => String(server.port));
  const good = fork(fileURLToPath(new URL('./good-client.js', import.meta.url)), ports);
  const report = async () => {
    good.send('report');
    const [reports] = await once(good, 'message');
    return reports as GoodReports;
  };
  try {
    return await new FuzzRun(options, node, report).run();
  } finally {
    good.disconnect();
    await node.stop();
    await control.stop();
  }
}

class FuzzRun {
  readonly #options: FuzzOptions;
  readonly #node: TestServer;
  readonly #report: () => Promise<GoodReports>;
  readonly #counts: BadCounts = { acts: 0, bytes: 0, connects: 0, closedByNode: 0 };
  readonly #clients: BadClient[] = [];
  /** Latencies of the good client: in quiet parts, under attack, and to the other node during the attack. */
  readonly #quiet = new Delays();
  readonly #attacked = new Delays();
  readonly #elsewhere = new Delays();
  readonly #memory: { readonly residentBytes: number; readonly heapBytes: number }[] = [];
  readonly #problems: string[] = [];
  #slowest = '';

  constructor(options: FuzzOptions, node: TestServer, report: () => Promise<GoodReports>) {
    this.#options = options;
    this.#node = node;
    this.#report = report;
  }

  async run(): Promise<FuzzVerdict> {
    const { badClients, minutes, seed, print } = this.#options;
    const random = new Seeded(seed);
    const commands = [...(await commandEntries(this.#node)).keys()];
    for (let i = 0; i < badClients; i++) {
      const own = new Seeded(random.below(2 ** 31));
      this.#clients.push(new BadClient(this.#node.port, own, new Mutator(own, commands), this.#counts));
    }
    await this.#attack(random, warmUpMs);
    await this.#take(new Delays(), new Delays());
    const cycles = Math.max(2, Math.round((minutes * 60_000) / cycleMs));
    for (let cycle = 1; cycle <= cycles && this.#alive(); cycle++) {
      await pause(quietMs);
      await this.#take(this.#quiet, new Delays());
      await this.#attack(random, cycleMs - quietMs);
      await this.#take(this.#attacked, this.#elsewhere);
      await this.#sample();
      if (cycle % 3 === 0 || cycle === cycles) print(this.#progress(cycle, cycles));
    }
    await this.#findSlowest();
    await this.#leave();
    return this.#verdict();
  }

  /** Lets the bad clients act at their rate for this time. */
  async #attack(random: Seeded, durationMs: number): Promise<void> {
    const start = performance.now();
    let acts = 0;
    for (;;) {
      const elapsedMs = performance.now() - start;
      if (elapsedMs >= durationMs || !this.#alive()) return;
      const due = Math.floor((elapsedMs / 1000) * this.#options.actsPerSecond);
      // Actions that were missed on a busy machine are dropped, to avoid a burst.
      acts = Math.max(acts, due - this.#clients.length);
      for (; acts < due; acts++) random.pick(this.#clients).act();
      await pause(tickMs);
    }
  }

  #alive(): boolean {
    return this.#node.ended === undefined;
  }

  async #take(delays: Delays, elsewhere: Delays): Promise<void> {
    const [report, control] = await this.#report();
    delays.add(report.delaysMs);
    elsewhere.add(control.delaysMs);
    this.#problems.push(
      ...report.wrong.slice(0, 3).map((wrong) => `wrong reply to the good client: ${wrong}`),
    );
    if (report.waiting > mostWaiting)
      this.#problems.push(`${report.waiting} requests of the good client have no reply`);
  }

  async #sample(): Promise<void> {
    if (!this.#alive()) return;
    const connection = await RawConnection.open(this.#node.port);
    const info = String(await connection.call('INFO', 'memory'));
    connection.close();
    const heapBytes = Number(/used_memory_heap:(\d+)/.exec(info)?.[1] ?? 0);
    this.#memory.push({ residentBytes: this.#node.residentBytes(), heapBytes });
  }

  #progress(cycle: number, cycles: number): string {
    const { acts, bytes, connects, closedByNode } = this.#counts;
    const { residentBytes, heapBytes } = this.#memory.at(-1) ?? { residentBytes: 0, heapBytes: 0 };
    return [
      `${cycle}/${cycles}`,
      `bad clients: ${acts} actions, ${Math.round(bytes / mib)} MB, ${connects} connections, ${closedByNode} closed by the node`,
      `p99 of the good client: ${this.#quiet.p99} ms quiet, ${this.#attacked.p99} ms attacked, ${this.#elsewhere.p99} ms on the other node`,
      `memory ${Math.round(residentBytes / mib)} MB, of it heap ${Math.round(heapBytes / mib)} MB`,
      `CPU time ${Math.round(this.#node.cpuMs() / 1000)} s`,
    ].join(' | ');
  }

  /** Disconnects the bad clients, and checks that the node keeps nothing for them. */
  async #leave(): Promise<void> {
    for (const client of this.#clients) client.close();
    if (!this.#alive()) return;
    const control = await RawConnection.open(this.#node.port);
    const others = async () =>
      Number(/connected_clients:(\d+)/.exec(String(await control.call('INFO', 'clients')))?.[1]);
    // This connection and that of the good client remain.
    for (let asked = 0; asked < 500 && (await others()) > 2; asked++) await pause(tickMs);
    const left = (await others()) - 2;
    if (left > 0)
      this.#problems.push(`the node still has ${left} sessions of clients that have disconnected`);
    for (const kind of ['CHANNELS', 'SHARDCHANNELS']) {
      const channels = await control.call('PUBSUB', kind);
      if (Array.isArray(channels) && channels.length > 0)
        this.#problems.push(`PUBSUB ${kind} still lists ${channels.length} channels`);
    }
    if ((await control.call('PUBSUB', 'NUMPAT')) !== '0')
      this.#problems.push('pattern subscriptions are left');
    if (!/tracking_clients:0/.test(String(await control.call('INFO', 'clients'))))
      this.#problems.push('tracking clients are left');
    control.close();
  }

  /** The slowest commands in the slow log of the node, which may explain a pause. */
  async #findSlowest(): Promise<void> {
    if (!this.#alive()) return;
    const connection = await RawConnection.open(this.#node.port);
    const entries = (await connection.call('SLOWLOG', 'GET', '-1')) as readonly Plain[][];
    connection.close();
    const worstMs = new Map<string, number>();
    for (const [, , elapsedUs, args] of entries) {
      const name = show((args as readonly string[]).slice(0, 2).join(' '), 40);
      worstMs.set(name, Math.max(worstMs.get(name) ?? 0, Number(elapsedUs) / 1000));
    }
    const worst = [...worstMs].sort(([, a], [, b]) => b - a).slice(0, 5);
    this.#slowest = worst.map(([name, ms]) => `${name} ${ms} ms`).join(', ') || 'none took more than 10 ms';
  }

  #verdict(): FuzzVerdict {
    const problems = this.#problems;
    if (!this.#alive())
      problems.push(`the node ended (${this.#node.ended}): ${this.#node.output.slice(-2_000)}`);
    else if (this.#node.output.includes('"error"'))
      problems.push(`the node logged an error: ${this.#node.output.slice(-2_000)}`);
    const [quiet, attacked, elsewhere] = [this.#quiet, this.#attacked, this.#elsewhere];
    const slower = rounded(attacked.p99 / Math.max(quiet.p99, elsewhere.p99));
    if (slower >= (this.#options.mostSlower ?? 2) && attacked.p99 > noiseMs) {
      problems.push(`the good client's p99 latency under attack is ${slower} times that without`);
    }
    const growth = this.#growth();
    if (growth > mostGrowthBytes)
      problems.push(`memory grew by ${Math.round(growth / mib)} MB after the first third of the run`);
    const peak = Math.max(0, ...this.#memory.map((sample) => sample.residentBytes));
    const lines = [
      `seed ${this.#options.seed}, ${this.#options.badClients} bad clients, ${this.#counts.acts} actions`,
      `good client: ${quiet.count + attacked.count} replies; median latency ${quiet.p50} ms quiet, ${attacked.p50} ms attacked, ${elsewhere.p50} ms on the other node`,
      `p99 latency ${quiet.p99} ms quiet, ${attacked.p99} ms attacked, ${elsewhere.p99} ms on the other node: ${slower} times as long under attack`,
      `slowest commands: ${this.#slowest}`,
      `memory: at most ${Math.round(peak / mib)} MB; growth after the first third of the run: ${Math.round(growth / mib)} MB`,
    ];
    return { problems, lines };
  }

  /** Growth of the smallest resident memory from the second third to the last one. Garbage adds to it for a while. */
  #growth(): number {
    const resident = this.#memory.map((sample) => sample.residentBytes);
    const third = Math.ceil(resident.length / 3);
    if (third * 2 >= resident.length) return 0;
    return Math.min(...resident.slice(third * 2)) - Math.min(...resident.slice(third, third * 2));
  }
}

/** Latencies by cycle. Results are medians over the cycles, so that one pause of the whole machine does not count. */
class Delays {
  count = 0;
  readonly #p50: number[] = [];
  readonly #p99: number[] = [];

  /** Adds the latencies of a part of a cycle. */
  add(delaysMs: readonly number[]): void {
    if (delaysMs.length === 0) return;
    this.count += delaysMs.length;
    this.#p50.push(quantile(delaysMs, 0.5));
    this.#p99.push(quantile(delaysMs, 0.99));
  }

  get p50(): number {
    return rounded(quantile(this.#p50, 0.5));
  }

  get p99(): number {
    return rounded(quantile(this.#p99, 0.5));
  }
}

function quantile(values: readonly number[], part: number): number {
  if (values.length === 0) return 0;
  return Float64Array.from(values).sort()[Math.floor((values.length - 1) * part)];
}

function rounded(value: number): number {
  return Math.round(value * 1000) / 1000;
}

function pause(durationMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, durationMs));
}
