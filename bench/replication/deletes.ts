/**
 * The rate of DEL on a primary with one replica, compared with the newest Valkey, which does not wait for its replica.
 * The primaries run on one core. The replicas and redis-benchmark share the other.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { waitForInfo } from '../load/admin-client.js';
import { findContender, startServer } from '../node/servers.js';
import { spawnPinned } from '../processes.js';
import { median, ratioSpread } from '../statistics.js';

const CONNECTIONS = 50;
const MAX_MEMORY_BYTES = 2 ** 30;
/** Each round writes most of these keys, and then deletes a quarter as many, so that most deletes find their key. */
const KEYS = 400_000;
const DELETES = KEYS / 4;

/** Returns the result as a sentence. */
export async function runDeletes(
  port: number,
  rounds: number,
  serverCore: number,
  loadCore: number,
): Promise<string> {
  if (spawnSync('redis-benchmark', ['--version']).status !== 0)
    return 'The rate of DEL is not measured, because redis-benchmark is not installed.';
  const valkey = findContender('newest-valkey');
  if (typeof valkey === 'string') return valkey;
  const primary = await startServer(valkey, {
    core: serverCore,
    maxMemoryBytes: MAX_MEMORY_BYTES,
    serverArguments: ['--repl-diskless-sync-delay', '0'],
  });
  const serverArguments = ['--replicaof', '127.0.0.1', String(primary.port)];
  const replica = await startServer(valkey, {
    core: loadCore,
    maxMemoryBytes: MAX_MEMORY_BYTES,
    serverArguments,
  });
  await waitForInfo(replica.port, (info) => info.get('master_link_status') === 'up', 30_000);
  const rates: [number[], number[]] = [[], []];
  // The first round is a warm-up.
  for (let round = 0; round <= rounds; round++)
    for (const [i, target] of [port, primary.port].entries()) {
      await rateOf(target, loadCore, KEYS, ['-P', '64', '-d', '64', '-t', 'set']);
      const rate = await rateOf(target, loadCore, DELETES, ['DEL', 'key:__rand_int__']);
      if (round > 0) rates[i].push(rate);
    }
  for (const server of [replica, primary]) await server.stop();
  const [ours, theirs] = rates.map((ofOne) => Math.round(median(ofOne) / 1000));
  const { min, median: ratio, max } = ratioSpread(...rates);
  return `DEL: ${ours} thousand per second, and ${theirs} thousand in ${valkey.name}, ratio ${ratio.toFixed(2)} (${min.toFixed(2)}-${max.toFixed(2)})`;
}

async function rateOf(
  port: number,
  core: number,
  requests: number,
  words: readonly string[],
): Promise<number> {
  const flags = `-p ${port} -c ${CONNECTIONS} -r ${KEYS} -n ${requests}`.split(' ');
  const startMs = performance.now();
  const [code] = await once(
    spawnPinned(core, 'redis-benchmark', [...flags, ...words], { stdio: 'ignore' }),
    'exit',
  );
  if (code !== 0) throw new Error(`redis-benchmark ${words.join(' ')} exited with code ${code}.`);
  return (1000 * requests) / (performance.now() - startMs);
}
