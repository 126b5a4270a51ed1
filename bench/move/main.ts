/** `npm run bench -- move`: how long it takes to move slots to a new shard, compared with Valkey's slot migration. */
import { KEY_BYTES } from '../load/requests.js';
import { type Contender, findContender, findProgram } from '../node/servers.js';
import { preferChildren } from '../processes.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';
import { type GrowingCluster, startNuthatch, startValkey } from './clusters.js';
import type { MoveBenchOptions } from './options.js';
import { type Data, type TimedMove, timeMove } from './time-move.js';

export { help, parseOptions } from './options.js';

const MIB = 2 ** 20;
/** The first version of Valkey that has CLUSTER MIGRATESLOTS. */
const FIRST_VALKEY = 9;
/** The memory limit allows this much for each key besides its bytes, plus half of the total, so nothing is evicted. */
const ENTRY_BYTES = 64;
const SPARE_BYTES = 512 * MIB;

export async function run(options: MoveBenchOptions): Promise<number> {
  const valkey = findValkey(options.valkey);
  if (typeof valkey === 'string') {
    console.error(valkey);
    return 2;
  }
  const machine = describeMachine();
  preferChildren(true);
  const { mib, valueBytes, replicas } = options;
  const keys = Math.ceil((2 * mib * MIB) / (KEY_BYTES + valueBytes));
  const data = { keys, valueBytes, replicas };
  const maxMemoryBytes = Math.ceil(1.5 * keys * (KEY_BYTES + valueBytes + ENTRY_BYTES)) + SPARE_BYTES;
  const shape = { replicas, maxMemoryBytes };
  const ours: TimedMove[] = [];
  const theirs: TimedMove[] = [];
  for (let round = 0; round < options.rounds; round++) {
    ours.push(await measure('nuthatch', await startNuthatch(shape), data));
    theirs.push(await measure(valkey.name, await startValkey(valkey, shape, ours[round].ranges), data));
    if (ours[round].movedKeys !== theirs[round].movedKeys)
      throw new Error(
        `Nuthatch moved ${ours[round].movedKeys} keys, but Valkey moved ${theirs[round].movedKeys}.`,
      );
  }
  const table = tableOf(ours, theirs, valkey.version, data);
  console.log(`\n${table}`);
  if (options.save === undefined) return 0;
  const measurement = (contender: string, moves: readonly TimedMove[]) => ({
    contender,
    rounds: moves.map(({ ranges: _, ...numbers }) => numbers),
  });
  const moves = [measurement('nuthatch', ours), measurement(valkey.name, theirs)];
  writeResults(options.save, { machine, options, moves });
  writeTable('move', table);
  return 0;
}

/** Returns what to do if there is no suitable server. */
function findValkey(path: string | undefined): Contender | string {
  const found = path === undefined ? findContender('newest-valkey') : findProgram(path, path, []);
  const remedy = `This benchmark needs Valkey ${FIRST_VALKEY} or newer. Pass its valkey-server with --valkey.`;
  if (typeof found === 'string') return `Valkey was not found. ${remedy}`;
  const isSuitable = found.name.startsWith('valkey') && Number.parseInt(found.version, 10) >= FIRST_VALKEY;
  return isSuitable ? found : `${found.command} is ${found.name}. ${remedy}`;
}

async function measure(name: string, cluster: GrowingCluster, data: Data): Promise<TimedMove> {
  try {
    const move = await timeMove(cluster, data);
    const { movedKeys, seconds, cpuSeconds } = move;
    console.log(
      `${name} moved ${movedKeys} keys in ${seconds.toFixed(2)} s, with ${cpuSeconds.toFixed(2)} s of CPU time.`,
    );
    return move;
  } finally {
    await cluster.stop();
  }
}

/** The values are medians, and each ratio is the median of the ratios within the rounds. */
function tableOf(
  ours: readonly TimedMove[],
  theirs: readonly TimedMove[],
  version: string,
  data: Data,
): string {
  const row = (label: string, field: 'seconds' | 'cpuSeconds' | 'longestPingMs', unit: string): string[] => {
    const [one, other] = [ours, theirs].map((moves) => moves.map((move) => move[field]));
    const medians = [one, other].map((values) => `${median(values).toFixed(1)} ${unit}`);
    return [label, ...medians, ratioSpread(one, other).median.toFixed(2)];
  };
  const movedMib = Math.round((ours[0].movedKeys * (KEY_BYTES + data.valueBytes)) / MIB);
  const replicas = `${data.replicas} ${data.replicas === 1 ? 'replica' : 'replicas'} per shard`;
  return markdownTable(
    [
      `${movedMib} MiB, values of ${data.valueBytes} bytes, ${replicas}`,
      'Nuthatch',
      `Valkey ${version}`,
      'Ratio',
    ],
    [
      row('Duration of the move', 'seconds', 's'),
      row('CPU time of all nodes', 'cpuSeconds', 's'),
      row('Slowest `PING` to the source', 'longestPingMs', 'ms'),
    ],
  );
}
