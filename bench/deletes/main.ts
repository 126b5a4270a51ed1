/**
 * `npm run bench -- deletes`: how long a delete takes while other processes read the key, and one of them is in trouble.
 *
 *   for each scenario: a new server and new readers start -> warm-up -> timed deletes -> the readers report
 *
 * No process is pinned to a core: a delete waits for all of them, so they need all cores.
 */
import { parseArgs } from 'node:util';
import { list, type OptionChecks, type Parsed, resolved } from '../options.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { aligned, whole } from '../web/tables.js';
import { KEYS, measure, READS_PER_DELETE, type Result } from './measure.js';
import { type ScenarioName, scenarioNames, scenarios } from './scenarios.js';

export interface DeletesBenchOptions {
  readonly scenarios: readonly ScenarioName[];
  readonly deletes: number;
  /** The name of the results file, if any. */
  readonly save: string | undefined;
}

export const help = `npm run bench -- deletes: measures how long a delete takes while other processes read the key

The readers have default options, and each reads ${whole(KEYS)} keys with a Zipf distribution until its near cache has them.
They keep reading, while another process changes and deletes a key of the same distribution for every ${READS_PER_DELETE} reads of a
reader, without waiting for earlier deletes. The benchmark takes about 9 minutes.

Scenarios
${scenarioNames.map((name) => `  ${name.padEnd(17)} ${scenarios[name].label}`).join('\n')}

Options
  --scenarios A,B   The scenarios to measure (default: all).
  --deletes N       The number of deletes in each scenario (default: 1000).
  --quick           Measure 200 deletes.
  --save NAME       Save the results in bench/results, and update the table in docs/benchmarks/client.md.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<DeletesBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  return parseArgs({
    args: given,
    options: {
      help: { type: 'boolean', short: 'h' },
      quick: { type: 'boolean' },
      scenarios: text,
      deletes: text,
      save: text,
    },
  }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): DeletesBenchOptions {
  return {
    scenarios: checks.some('scenarios', list(values.scenarios ?? scenarioNames.join(',')), scenarioNames),
    deletes: checks.integer('deletes', values.deletes ?? (values.quick ? '200' : '1000'), 1),
    save: values.save,
  };
}

const columns: Record<string, (result: Result) => string> = {
  'median delete, ms': ({ medianMs }) => msText(medianMs),
  '99th percentile': ({ p99Ms }) => msText(p99Ms),
  longest: ({ longestMs }) => msText(longestMs),
  'total waiting': ({ totalMs }) => msText(totalMs),
  'failed deletes': ({ failedDeletes }) => whole(failedDeletes),
  reads: ({ reads }) => whole(reads),
  'near hits': ({ nearHits, reads }) => `${whole((100 * nearHits) / reads)} %`,
  stale: ({ staleReads }) => whole(staleReads),
  failed: ({ failedReads }) => whole(failedReads),
  bypassed: ({ bypasses }) => whole(bypasses),
};

export async function run(options: DeletesBenchOptions): Promise<number> {
  const machine = describeMachine();
  const results: Result[] = [];
  for (const name of options.scenarios) {
    console.log(`Measuring ${scenarios[name].label}.`);
    results.push(await measure(scenarios[name], options.deletes));
  }
  const table = markdownTable(
    ['', ...Object.keys(columns)],
    results.map((result) => [result.label, ...Object.values(columns).map((cell) => cell(result))]),
  );
  console.log(`\n${aligned(table)}`);
  if (options.save === undefined) return 0;
  writeResults(options.save, { machine, options, results });
  writeTable('deletes', table);
  return 0;
}

function msText(ms: number): string {
  return ms < 10 ? ms.toFixed(2) : whole(ms);
}
