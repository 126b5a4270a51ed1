/**
 * Saves results: JSON in bench/results/, tables in docs/ between their markers:
 *
 *   <!-- bench:NAME -->  ... replaced ...  <!-- /bench:NAME -->
 *
 * The JSON includes the machine and its load, so that results of different days can be compared.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, loadavg, release, totalmem } from 'node:os';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { pinning } from './processes.js';

const repository = new URL('../../', import.meta.url);
/** The page of each bench whose tables are not in performance.md. */
const otherPages: Readonly<Record<string, string>> = {
  lru: 'lru.md',
  client: 'client-performance.md',
  hotkey: 'client-performance.md',
  deletes: 'client-performance.md',
};
const resultsDirectory = fileURLToPath(new URL('bench/results/', repository));

/** Above this load, other processes disturb the measurement. */
const BUSY_LOAD = 0.3;

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGb: number;
  readonly kernel: string;
  readonly node: string;
  readonly pinned: boolean;
  /** Load average of the minute before the run. */
  readonly loadBefore: number;
}

/** Also warns if the machine is busy. */
export function describeMachine(): Machine {
  const loadBefore = loadavg()[0] as number;
  if (loadBefore > BUSY_LOAD)
    console.log(
      `The machine is not idle (load ${loadBefore.toFixed(2)}): expect noise, compare ratios only.`,
    );
  return {
    cpu: cpus()[0]?.model.trim() ?? 'unknown',
    cores: cpus().length,
    memoryGb: Math.round(totalmem() / 1024 ** 3),
    kernel: release(),
    node: process.versions.node,
    pinned: pinning,
    loadBefore,
  };
}

/** The line above a table: when and how it was measured, and where the rounds and the noise of the machine are. */
export function origin(howOften: string, file: string): string {
  return `_${today()}, ${howOften}: bench/results/${basename(file)}_`;
}

/**
 * Starts to measure the CPU time that the hypervisor gives to other guests. The returned function returns its share.
 */
export function watchSteal(): () => number {
  const before = readSteal();
  return () => {
    const now = readSteal();
    return (now.steal - before.steal) / Math.max(1, now.total - before.total);
  };
}

function readSteal(): { steal: number; total: number } {
  const fields =
    readFileSync('/proc/stat', 'latin1').split('\n')[0]?.split(/\s+/).slice(1, 9).map(Number) ?? [];
  return { steal: fields[7] ?? 0, total: fields.reduce((sum, field) => sum + field, 0) };
}

/** Writes bench/results/<date>-<name>.json and returns its path. */
export function writeResults(name: string, results: object): string {
  mkdirSync(resultsDirectory, { recursive: true });
  const file = `${resultsDirectory}${today()}-${name}.json`;
  writeFileSync(file, `${JSON.stringify(results, roundNumbers, 1)}\n`);
  return file;
}

/** Replaces a table in its page, or adds a section for it. `from` is its `origin`. */
export function writeTable(name: string, title: string, from: string, table: string): void {
  const [bench = name] = name.split(':');
  const page = new URL(`docs/${otherPages[bench] ?? 'performance.md'}`, repository);
  writeFileSync(page, replaceTable(readFileSync(page, 'utf8'), name, title, `${from}\n\n${table}`));
}

/** Replaces the text between the markers of `name`, or adds a section at the end. */
export function replaceTable(text: string, name: string, title: string, table: string): string {
  const begin = `<!-- bench:${name} -->`;
  const end = `<!-- /bench:${name} -->`;
  const block = `${begin}\n\n${table.trim()}\n\n${end}`;
  const from = text.indexOf(begin);
  const to = text.indexOf(end);
  if (from < 0 || to < from) return `${text.trimEnd()}\n\n## ${title}\n\n${block}\n`;
  return text.slice(0, from) + block + text.slice(to + end.length);
}

export function markdownTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  return [line(head), line(head.map((_, index) => (index === 0 ? '---' : '---:'))), ...rows.map(line)].join(
    '\n',
  );
}

export function today(): string {
  return new Date().toISOString().slice(0, 10);
}

/** Six significant digits are enough for all figures. */
function roundNumbers(_key: string, value: unknown): unknown {
  return typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(6)) : value;
}
