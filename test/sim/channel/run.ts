/** One run of the channel's simulation: four processes start, suffer faults for 15 s, and then calm down. A violation is thrown. */
import { pick, some, spread, stream } from '../random-streams.js';
import { FAULTS, type Fault } from './faults.js';
import { checkLiveness } from './liveness.js';
import { Process } from './process.js';
import { World } from './world.js';

export const ALL_FAULTS = Object.keys(FAULTS) as Fault[];
const PROCESSES = 4;
const FAULTS_END_MS = 18_000;

/** Each seed has a few kinds of faults, so that those meet each other often. */
export function faultsOf(seed: number): Fault[] {
  const random = stream(seed, 'kinds');
  return [pick(random, ALL_FAULTS), ...some(random, ALL_FAULTS, 0.2)];
}

export function runChannel(seed: number, faults: readonly Fault[]): World['counts'] {
  const world = new World(seed);
  const random = stream(seed, 'faults');
  const upTo = (mostMs: number): number => spread(random, mostMs / 100, mostMs);
  world.isFaultFree = faults.every((fault) => fault === 'slowStatement');
  for (let count = 0; count < PROCESSES; count++) new Process(world, 'new');
  world.runFor(3_000);
  while (world.nowMs < FAULTS_END_MS) {
    const all = [...world.processes];
    const peers = all.filter((process) => process.kind === 'new' && process.reader === undefined);
    const [one] = peers.splice(random.below(peers.length), 1);
    if (peers.length > 0)
      FAULTS[pick(random, faults)]({ world, any: pick(random, all), one, other: pick(random, peers), upTo });
    world.runFor(upTo(5_000));
  }
  checkLiveness(world);
  return world.counts;
}
