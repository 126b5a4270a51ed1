/** `npm run bench -- failover`: how long a shard cannot be written after its primary has failed, beside Redis and Valkey. */
import { networkProblem } from '../../test/chaos/network.js';
import type { Product } from '../../test/chaos/products.js';
import { type Contender, findRivals, titleOf } from '../node/servers.js';
import { describeMachine, markdownTable, type TableName, writeResults, writeTable } from '../results.js';
import { spread } from '../statistics.js';
import { rivalProduct, supervisedNuthatch, withCluster } from './clusters.js';
import { type FailoverBenchOptions, type Fault, SHORTEST_LEASE_MS } from './options.js';
import { soak } from './soak.js';
import { type FailoverCase, type FailoverTimes, timeFailover } from './time-failover.js';

export { help, parseOptions } from './options.js';

interface Setup {
  readonly name: string;
  readonly product: Product;
  /** `share` is the part of `--rounds` that a case gets. */
  readonly cases: readonly (FailoverCase & { readonly share: number })[];
}

interface Measurement extends FailoverCase {
  readonly contender: string;
  readonly rounds: readonly FailoverTimes[];
}

export async function run(options: FailoverBenchOptions): Promise<number> {
  if (options.soakMinutes !== undefined) return runSoak(options, options.soakMinutes);
  const machine = describeMachine();
  const faults = possibleFaults(options.faults);
  const failovers: Measurement[] = [];
  for (const setup of [...nuthatchSetups(), ...findRivals(options).flatMap(rivalSetups)]) {
    const cases = setup.cases.filter(({ fault }) => faults.includes(fault));
    if (cases.length > 0) failovers.push(...(await measure({ ...setup, cases }, options.rounds)));
  }
  report(options, 'failover', tableOf(failovers), { machine, options, failovers });
  return 0;
}

async function runSoak(options: FailoverBenchOptions, minutes: number): Promise<number> {
  const machine = describeMachine();
  const product = supervisedNuthatch(SHORTEST_LEASE_MS);
  const soaked = await withCluster(product, (cluster) => soak(cluster, minutes, options.rate));
  const counts = [soaked.calls, soaked.failedCalls, soaked.failovers, soaked.elections];
  const table = markdownTable(
    ['write lease', 'minutes', 'calls', 'failed calls', 'failovers', 'elections'],
    [[`${SHORTEST_LEASE_MS} ms`, String(minutes), ...counts.map((count) => count.toLocaleString('en'))]],
  );
  report(options, 'failover:soak', table, { machine, options, soaked });
  return soaked.failovers === 0 ? 0 : 1;
}

function possibleFaults(faults: readonly Fault[]): readonly Fault[] {
  const problem = faults.includes('cut') ? networkProblem() : undefined;
  if (problem === undefined) return faults;
  console.log(`Cuts are skipped, because ${problem}.`);
  return faults.filter((fault) => fault !== 'cut');
}

function nuthatchSetups(): Setup[] {
  const withAndWithoutLeader = (fault: Fault) => [
    { fault, isLeader: false, share: 1 },
    { fault, isLeader: true, share: 0.6 },
  ];
  return [
    {
      name: 'Nuthatch, default write lease',
      product: supervisedNuthatch(),
      cases: [...withAndWithoutLeader('kill'), { fault: 'cut', isLeader: false, share: 0.2 }],
    },
    {
      name: `Nuthatch, write lease of ${SHORTEST_LEASE_MS} ms`,
      product: supervisedNuthatch(SHORTEST_LEASE_MS),
      cases: withAndWithoutLeader('cut'),
    },
  ];
}

function rivalSetups(rival: Contender): Setup[] {
  const setup = (timeout: string, timeoutMs: number, share: number): Setup => ({
    name: `${titleOf(rival)}, ${timeout}`,
    product: rivalProduct(rival.command, timeoutMs),
    cases: [
      { fault: 'kill', isLeader: undefined, share },
      { fault: 'cut', isLeader: undefined, share },
    ],
  });
  return [setup('default timeout of 15 s', 15_000, 0.2), setup('timeout of 500 ms', 500, 1)];
}

function measure({ name, product, cases }: Setup, mostRounds: number): Promise<Measurement[]> {
  return withCluster(product, async (cluster) => {
    const measurements: Measurement[] = [];
    let done = 0;
    for (const { share, ...one } of cases) {
      const rounds: FailoverTimes[] = [];
      while (rounds.length < Math.max(1, Math.round(share * mostRounds))) {
        const times = await timeFailover(cluster, one, done++);
        console.log(`${name}, ${faultText(one)}: SET works after ${Math.round(times.setMs)} ms`);
        rounds.push(times);
      }
      measurements.push({ contender: name, ...one, rounds });
    }
    return measurements;
  });
}

function faultText({ fault, isLeader }: FailoverCase): string {
  return `${fault === 'kill' ? 'killed' : 'cut off'}${isLeader === true ? ', as leader' : ''}`;
}

function tableOf(failovers: readonly Measurement[]): string {
  const msText = (ms: number): string => Math.round(ms).toLocaleString('en');
  const rows = failovers
    .toSorted((a, b) => b.fault.localeCompare(a.fault))
    .map((one) => {
      const sets = spread(one.rounds.map(({ setMs }) => setMs));
      const deletes = spread(one.rounds.map(({ deleteMs }) => deleteMs));
      const times = [sets.median, sets.max, deletes.median].map(msText);
      return [faultText(one), one.contender, ...times, String(one.rounds.length)];
    });
  return markdownTable(
    ['the primary is', 'cluster', 'first SET, median ms', 'longest', 'first DEL, median ms', 'runs'],
    rows,
  );
}

function report({ save }: FailoverBenchOptions, name: TableName, table: string, results: object): void {
  console.log(`\n${table}`);
  if (save === undefined) return;
  writeResults(save, results);
  writeTable(name, table);
}
