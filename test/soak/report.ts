/** Prints the progress and the final tables of the soak test. */
import { loadavg } from 'node:os';
import type { ClusterEngine } from '../postgres/torture/engines.js';
import type { Application } from './application.js';
import { infoOf } from './faults.js';
import type { Journal } from './journal.js';
import { CAUSES, nowMs } from './judge.js';

/** The early measurement of memory is the one after this share of the run, when the processes have warmed up. */
const EARLY_SHARE = 1 / 6;

/** A fault, and the calm period after it. */
interface Phase {
  readonly name: string;
  readonly extraLoadsBefore: number;
  recoveryMs: number;
}

export class Report {
  readonly #journal: Journal;
  readonly #application: Application;
  readonly #engine: ClusterEngine;
  readonly #phases: Phase[] = [];
  readonly #memory: { readonly time: string; readonly bytes: Record<string, number> }[] = [];

  constructor(journal: Journal, application: Application, engine: ClusterEngine) {
    this.#journal = journal;
    this.#application = application;
    this.#engine = engine;
  }

  beginPhase(name: string): void {
    this.#phases.push({ name, extraLoadsBefore: this.#extraLoads, recoveryMs: 0 });
  }

  /** Call this while the nodes answer, because it also measures their memory. */
  addRecovery(ms: number): void {
    this.#phases[this.#phases.length - 1].recoveryMs = ms;
    void this.#measureMemory();
  }

  printProgress(): void {
    const total = (prefix: string): string => format(this.#journal.total(prefix));
    const heaps = this.#application.workers
      .filter(({ isLongLived }) => isLongLived)
      .map(({ status }) => megabytes(status?.memory.heapUsed));
    this.#journal.print(
      `${this.#time}: ${total('Reads')} reads (${total('Reads, near')} near), ${total('Loads')} loads (${total('Loads, extra')} extra), ` +
        `${total('Faults')} faults, ${total('Failures')} failures, heaps of ${heaps.join(' and ')} MB, load average ${loadavg()[0].toFixed(1)}`,
    );
  }

  async printTables(): Promise<void> {
    await this.#measureMemory();
    for (const rows of [this.#countRows(), this.#phaseRows(), this.#memoryRows()]) {
      const lines = rows.map(
        ([name, ...cells]) => name.padEnd(54) + cells.map((cell) => cell.padStart(18)).join(''),
      );
      this.#journal.print(`\n${lines.join('\n')}`);
    }
    this.#journal.print('');
  }

  get #time(): string {
    return `${((nowMs() - this.#journal.zeroMs) / 60_000).toFixed(1)} min`;
  }

  get #extraLoads(): number {
    return this.#journal.total('Loads, extra');
  }

  #countRows(): string[][] {
    const causes = Object.values(CAUSES).map((cause) => `Loads, ${cause}`);
    const names = new Set([
      'Failures',
      'Loads',
      'Reads',
      'Writes',
      ...causes,
      ...this.#journal.counts.keys(),
    ]);
    const countOf = (name: string): number => this.#journal.counts.get(name) ?? this.#journal.total(name);
    return [
      [`After ${this.#time}`, 'Count'],
      ...[...names].sort().map((name) => [name, format(countOf(name))]),
    ];
  }

  #phaseRows(): string[][] {
    const phases = this.#phases.map((phase, at, all) => ({
      ...phase,
      extraLoads: (all[at + 1]?.extraLoadsBefore ?? this.#extraLoads) - phase.extraLoadsBefore,
    }));
    const rows = [...new Set(phases.map(({ name }) => name))].sort().map((name) => {
      const own = phases.filter((phase) => phase.name === name);
      const loads = own.reduce((sum, { extraLoads }) => sum + extraLoads, 0);
      const slowestMs = Math.max(...own.map(({ recoveryMs }) => recoveryMs));
      return [name, format(own.length), format(loads), `${(slowestMs / 1_000).toFixed(1)} s`];
    });
    return [['Phase', 'Times', 'Extra loads', 'Slowest recovery'], ...rows];
  }

  #memoryRows(): string[][] {
    const last = this.#memory.length - 1;
    const samples = [EARLY_SHARE, 0.5, 1].map((share) => this.#memory[Math.ceil(share * last)]);
    const rows = Object.keys(samples[0].bytes).map((name) => [
      name,
      ...samples.map(({ bytes }) => megabytes(bytes[name])),
    ]);
    return [['Memory in MB', ...samples.map(({ time }) => time)], ...rows];
  }

  async #measureMemory(): Promise<void> {
    const bytes: Record<string, number> = {};
    for (const { name, isLongLived, status } of this.#application.workers) {
      if (!isLongLived || status === undefined) continue;
      bytes[`${name}, heap after a garbage collection`] = status.memory.heapUsed;
      bytes[`${name}, resident`] = status.memory.rss;
    }
    const [node] = this.#engine.cluster.nodes.all;
    bytes['first node, heap'] = await infoOf(this.#engine, node, 'used_memory_heap');
    bytes['first node, resident'] = await infoOf(this.#engine, node, 'used_memory_rss');
    bytes['the test itself, resident'] = process.memoryUsage.rss();
    this.#memory.push({ time: this.#time, bytes });
  }
}

function format(count: number): string {
  return count.toLocaleString('en-US');
}

function megabytes(bytes: number | undefined): string {
  return bytes ? (bytes / 1e6).toFixed(1) : 'unknown';
}
