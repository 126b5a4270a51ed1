/** The clusters that the benchmark measures: shards with one replica each, on machines with up to 8 nodes. */
import {
  firstTopology,
  isRefusal,
  newIncarnation,
  type Refusal,
  type Topology,
  type TopologyNode,
  topologyDefaults,
} from '#layers/topology';

const NODES_PER_MACHINE = 8;
const FEWEST_MACHINES = 3;
const ID_DIGITS = 12;

export function clusterOf(size: number): Topology {
  const machines = Math.max(FEWEST_MACHINES, Math.ceil(size / NODES_PER_MACHINE));
  const nodes = Array.from({ length: size }, (_, i) => nodeOf(i, i % machines, Math.floor(i / machines)));
  const clusterId = '00000000-0000-4000-8000-000000000000';
  return accepted(
    firstTopology({
      clusterId,
      nodes,
      shards: Math.floor(size / 2),
      replicasPerShard: 1,
      ...topologyDefaults,
    }),
  );
}

/** Ids and addresses are as long as those of real nodes, since they make up much of each message. */
export function nodeOf(number: number, machine: number, process: number): TopologyNode {
  return {
    node: `n-${number.toString(16).padStart(ID_DIGITS, '0')}`,
    incarnation: newIncarnation(1, number),
    host: `10.0.${machine >> 8}.${machine & 255}`,
    port: 6379 + process,
    busPort: 16379 + process,
    zone: '',
    holdsData: true,
  };
}

export function accepted<T extends object>(result: T | Refusal): T {
  if (isRefusal(result)) throw new Error(`The benchmark's cluster is invalid: ${result.refused}.`);
  return result;
}
