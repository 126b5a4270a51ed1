/** `npm run bench -- move`: how long it takes to move slots to a new shard, beside Redis and Valkey. */
import { KEY_BYTES } from '../load/requests.js';
import { type Contender, findRivals, titleOf } from '../node/servers.js';
import { preferChildren } from '../processes.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';
import { type GrowingCluster, startNuthatch, startRival } from './clusters.js';
import type { MoveBenchOptions } from './options.js';
import { type Data, type TimedMove, timeMove } from './time-move.js';

export { help, parseOptions } from './options.js';

const MIB = 2 ** 20;
/** The memory limit allows this much for each key besides its bytes, plus half of the total, so nothing is evicted. */
const ENTRY_BYTES = 64;
const SPARE_BYTES = 512 * MIB;

export async function run(options: MoveBenchOptions): Promise<number> {
  const rivals = findRivals(options);
  const machine = describeMachine();
  preferChildren(true);
  const { mib, valueBytes, replicas } = options;
  const keys = Math.ceil((2 * mib * MIB) / (KEY_BYTES + valueBytes));
  const data = { keys, valueBytes, replicas };
  const maxMemoryBytes = Math.ceil(1.5 * keys * (KEY_BYTES + valueBytes + ENTRY_BYTES)) + SPARE_BYTES;
  const shape = { replicas, maxMemoryBytes };
  const ours: TimedMove[] = [];
  const theirs = new Map(rivals.map((rival) => [rival, [] as TimedMove[]]));
  for (let round = 0; round < options.rounds; round++) {
    const ourMove = await measure('nuthatch', await startNuthatch(shape), data);
    ours.push(ourMove);
    for (const [rival, moves] of theirs) {
      const move = await measure(rival.name, await startRival(rival, shape, ourMove.ranges), data);
      if (move.movedKeys !== ourMove.movedKeys)
        throw new Error(
          `Nuthatch moved ${ourMove.movedKeys} keys, but ${rival.name} moved ${move.movedKeys}.`,
        );
      moves.push(move);
    }
  }
  const table = tableOf(ours, theirs, data);
  console.log(`\n${table}`);
  if (options.save === undefined) return 0;
  const measurement = (contender: string, moves: readonly TimedMove[]) => ({
    contender,
    rounds: moves.map(({ ranges: _, ...numbers }) => numbers),
  });
  const moves = [
    measurement('nuthatch', ours),
    ...[...theirs].map(([{ name }, its]) => measurement(name, its)),
  ];
  writeResults(options.save, { machine, options, moves });
  writeTable('move', table);
  return 0;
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
  theirs: ReadonlyMap<Contender, readonly TimedMove[]>,
  data: Data,
): string {
  const row = (label: string, field: 'seconds' | 'cpuSeconds' | 'longestPingMs', unit: string): string[] => {
    const [one, ...others] = [ours, ...theirs.values()].map((moves) => moves.map((move) => move[field]));
    const text = (values: readonly number[]): string => `${median(values).toFixed(1)} ${unit}`;
    return [
      label,
      text(one),
      ...others.flatMap((other) => [text(other), ratioSpread(one, other).median.toFixed(2)]),
    ];
  };
  const movedMib = Math.round((ours[0].movedKeys * (KEY_BYTES + data.valueBytes)) / MIB);
  const replicas = `${data.replicas} ${data.replicas === 1 ? 'replica' : 'replicas'} per shard`;
  return markdownTable(
    [
      `${movedMib} MiB, values of ${data.valueBytes} bytes, ${replicas}`,
      'Nuthatch',
      ...[...theirs.keys()].flatMap((rival) => [titleOf(rival), 'Ratio']),
    ],
    [
      row('Duration of the move', 'seconds', 's'),
      row('CPU time of all nodes', 'cpuSeconds', 's'),
      row('Slowest `PING` to the source', 'longestPingMs', 'ms'),
    ],
  );
}
