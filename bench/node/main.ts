/**
 * `npm run bench -- node`: a node beside redis-server, valkey-server and memcached.
 *
 *   options -> installed servers -> scenario by scenario: figures printed -> results (JSON) and tables (docs)
 *
 * A run with default options saves its results and tables. Other runs only print them, unless --save names a file.
 */

import { pinning, preferChildren } from '../processes.js';
import { describeMachine, watchSteal, writeResults, writeTable } from '../results.js';
import { collectionsTable, runCollections } from './collection-costs.js';
import { runCpu } from './cpu.js';
import { evictionTable, runEviction } from './eviction.js';
import { runExpiry } from './expiry.js';
import { runLimit } from './limit.js';
import { runMemory } from './memory.js';
import { type NodeBenchOptions, type ScenarioName, scenarioNames } from './options.js';
import { overheadTable, runOverhead } from './overhead.js';
import { runPauses } from './pauses.js';
import { Progress } from './progress.js';
import { type Contender, findContender, findProgram } from './servers.js';
import { cpuTable, expiryTable, limitTable, memoryTable, pausesTable } from './tables.js';

export { help, parseOptions } from './options.js';

export async function run(options: NodeBenchOptions): Promise<number> {
  const contenders = chooseContenders(options);
  if (contenders.length === 0) {
    console.error('No server to measure.');
    return 1;
  }
  if (!pinning)
    console.log('taskset is not installed, so processes are not pinned to cores. Expect noisier results.');
  const machine = describeMachine();
  const stolenShare = watchSteal();
  const scenarios: Partial<Record<ScenarioName, unknown>> = {};
  const tables: { name: ScenarioName; text: string }[] = [];
  for (const name of scenarioNames.filter((one) => options.only.includes(one))) {
    const { results, table } = await runScenario(name, contenders, options);
    scenarios[name] = results;
    tables.push({ name, text: table });
  }
  const stolen = stolenShare();
  console.log(`Other virtual machines took ${(stolen * 100).toFixed(1)} % of the CPU time during the run.`);
  if (options.save !== undefined) {
    const servers = contenders.map(({ name, version }) => ({ name, version }));
    writeResults(options.save, { machine: { ...machine, stolen }, servers, options, scenarios });
    for (const { name, text } of tables) writeTable(`node:${name}`, text);
  }
  return 0;
}

/**
 * Scenarios that measure times and need priority over other processes. The others would block these for many minutes.
 */
const preferred: readonly ScenarioName[] = ['cpu', 'overhead', 'eviction', 'pauses', 'collections'];

async function runScenario(
  name: ScenarioName,
  contenders: readonly Contender[],
  options: NodeBenchOptions,
): Promise<{ results: unknown; table: string }> {
  const progress = new Progress();
  preferChildren(preferred.includes(name));
  switch (name) {
    case 'cpu': {
      const results = await runCpu(contenders, options, progress);
      return { results, table: cpuTable(results) };
    }
    case 'overhead': {
      const results = await runOverhead(options, progress);
      return { results, table: overheadTable(results) };
    }
    case 'eviction': {
      const results = await runEviction(options, progress);
      return { results, table: evictionTable(results) };
    }
    case 'memory': {
      const results = await runMemory(contenders, options, progress);
      return { results, table: memoryTable(results) };
    }
    case 'pauses': {
      const results = await runPauses(contenders, options, progress);
      return { results, table: pausesTable(results) };
    }
    case 'limit': {
      const results = await runLimit(contenders, options, progress);
      return { results, table: limitTable(results) };
    }
    case 'collections': {
      const results = await runCollections(contenders, options, progress);
      return { results, table: collectionsTable(results) };
    }
    case 'expiry': {
      const results = await runExpiry(contenders, options, progress);
      return { results, table: expiryTable(results) };
    }
  }
}

function chooseContenders(options: NodeBenchOptions): Contender[] {
  const chosen = new Map<string, Contender>();
  for (const found of [
    ...options.servers.map((name) => findContender(name, options.nodeArguments)),
    ...options.also.map((path, index) => findProgram(path, `also-${index + 1}`, options.nodeArguments)),
  ]) {
    console.log(typeof found === 'string' ? found : found.name);
    if (typeof found !== 'string') chosen.set(found.name, found);
  }
  return [...chosen.values()];
}
