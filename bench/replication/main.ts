/** `npm run bench -- replication`: what a replica costs, beside the newest Redis and the newest Valkey. */
import { findRivals, thisBuild } from '../node/servers.js';
import { describeMachine, type TableName, writeResults, writeTable } from '../results.js';
import { deletesTable, runDeletes } from './deletes.js';
import { lagTable, runFirstReads } from './first-reads.js';
import { runFullSyncs, syncTable } from './full-sync.js';
import type { PartName, ReplicationBenchOptions } from './options.js';
import { type Servers, startServers } from './servers.js';
import { runWrites, writesTable } from './writes.js';

export { help, parseOptions } from './options.js';

export async function run(options: ReplicationBenchOptions): Promise<number> {
  const contenders = [thisBuild(), ...findRivals()];
  const machine = describeMachine();
  const parts: Partial<Record<PartName, unknown>> = {};
  const tables = new Map<TableName, string>();
  const runPart = async <T>(
    name: PartName,
    measure: () => Promise<T>,
    tableOf: (figures: T) => string,
  ): Promise<void> => {
    if (!options.only.includes(name)) return;
    const figures = await measure();
    const table = tableOf(figures);
    parts[name] = figures;
    tables.set(`replication:${name}`, table);
    console.log(`\n${table}\n`);
  };
  const servers: Servers[] = [];
  try {
    if (options.only.some((name) => name !== 'sync'))
      for (const contender of contenders) servers.push(await startServers(contender));
    await runPart('lag', () => runFirstReads(servers), lagTable);
    await runPart('writes', () => runWrites(servers, options), writesTable);
    await runPart('deletes', () => runDeletes(servers, options.rounds), deletesTable);
  } finally {
    for (const one of servers) await one.stop();
  }
  await runPart('sync', () => runFullSyncs(contenders, options), syncTable);
  if (options.save === undefined) return 0;
  writeResults(options.save, { machine, options, parts });
  for (const [name, table] of tables) writeTable(name, table);
  return 0;
}
