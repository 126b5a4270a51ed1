// @runs in the background
/** An operator recovers a cluster that has lost a majority of its voters, and the lost nodes come back afterwards. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { isAfterRecovery, type NodeId, type Topology } from '#layers/topology';
import { sized } from '../harness/test-size.js';
import { type Checker, type Moment, Violation } from './checker.js';
import { clusterExperiment, clusterTrial, drawClients } from './cluster/cluster-experiment.js';
import type { ClusterFact } from './cluster/facts.js';
import type { Fault } from './faults.js';
import { stream } from './random-streams.js';
import { runScript } from './run.js';
import { drawSettings } from './settings.js';

/** With seeds 29 and 38, a survivor still believes some lost nodes to be alive when it is recovered. */
const SEEDS = sized({ usual: [1, 2, 29, 38], full: Array.from({ length: 100 }, (_, i) => i + 1) });
const LOST_AT_MS = 6_000;
const BACK_AT_MS = 36_000;
const HEAL_AT_MS = 46_000;
const LENGTH_MS = 66_000;

const RETURN_TO_SERVICE = ['one-chain', 'all-writable', 'all-in-sync'];
const SAFETY = ['single-writer', 'own-slots', 'nothing-returns', 'no-stale-fill', ...RETURN_TO_SERVICE];

/** Hosts are numbered from 0, and the clients follow the nodes. */
interface Hosts {
  readonly count: number;
  readonly survivors: readonly number[];
  readonly lost: readonly number[];
}

interface Request {
  /** The survivors. The first one receives the request. */
  readonly hosts: readonly number[];
  readonly fromMs: number;
  readonly untilMs: number;
}

interface Story {
  readonly faults: readonly Fault[];
  readonly requests: readonly Request[];
  readonly checkers: readonly string[];
}

/** Sends the requests, and checks that all nodes end up with a topology of the last recovery. */
class Operator implements Checker<ClusterFact> {
  readonly name = 'all-recovered';
  readonly #requests: readonly Request[];
  readonly #known = new Map<NodeId, Topology>();
  readonly #recoveries = new Set<number>();
  #nowMs = 0;

  constructor(requests: readonly Request[]) {
    this.#requests = requests;
  }

  readonly asks = (node: NodeId): NodeId[] | undefined =>
    this.#requests
      .find(
        ({ hosts, fromMs, untilMs }) =>
          node === nameOf(hosts[0]) && fromMs <= this.#nowMs && this.#nowMs < untilMs,
      )
      ?.hosts.map(nameOf);

  onFact(fact: ClusterFact, { node, nowMs }: Moment): void {
    this.#nowMs = nowMs;
    if (fact.kind !== 'committed') return;
    const { topology } = fact;
    this.#known.set(node, topology);
    // Only the first topology of a recovery has the same number for both.
    if (isAfterRecovery(topology.version, 0) && topology.version === topology.voterVersion)
      this.#recoveries.add(topology.version);
  }

  onEnd(): void {
    const newest = Math.max(...[...this.#known.values()].map(({ version }) => version));
    if (this.#recoveries.size !== this.#requests.length)
      throw new Violation(`there were ${this.#recoveries.size} recoveries`);
    for (const [node, { version, nodes }] of this.#known)
      if (isAfterRecovery(newest, version) || !nodes.some((member) => member.node === node))
        throw new Violation(`${node} has not joined the recovered cluster`);
  }
}

function nameOf(host: number): NodeId {
  return `n${host + 1}`;
}

function crash(hosts: readonly number[], atMs: number, untilMs: number): Fault[] {
  const durationMs = untilMs - atMs;
  return hosts.map((host) => ({
    id: `${host}@${atMs}`,
    kind: 'crash',
    hosts: [host],
    byMs: 0,
    atMs,
    durationMs,
  }));
}

function between(
  kind: 'cut' | 'lossy',
  { count }: Hosts,
  [left, right]: readonly (readonly number[])[],
  atMs: number,
  untilMs: number,
): Fault {
  const links = left.flatMap((a) => right.flatMap((b) => (a === b ? [] : [a * count + b, b * count + a])));
  return {
    id: `${kind} ${left}@${atMs}`,
    kind,
    links,
    words: `${left} | ${right}`,
    atMs,
    durationMs: untilMs - atMs,
  };
}

const onSurvivor = ({ survivors }: Hosts): Request[] => [
  { hosts: survivors, fromMs: LOST_AT_MS, untilMs: BACK_AT_MS - 6_000 },
];

const stories = {
  'the lost nodes restart together': (hosts) => ({
    faults: crash(hosts.lost, LOST_AT_MS, BACK_AT_MS),
    requests: onSurvivor(hosts),
    checkers: SAFETY,
  }),
  'the lost nodes have acknowledged deletes without the survivors': (hosts) => ({
    faults: [
      between('cut', hosts, [hosts.survivors, hosts.lost], LOST_AT_MS, 16_000),
      ...crash(hosts.lost, 16_000, BACK_AT_MS),
    ],
    requests: [{ ...onSurvivor(hosts)[0], fromMs: 22_000 }],
    checkers: SAFETY,
  }),
  'the survivors have restarted as well': (hosts) => ({
    faults: [...crash(hosts.lost, LOST_AT_MS, BACK_AT_MS), ...crash(hosts.survivors, LOST_AT_MS, 8_000)],
    requests: onSurvivor(hosts),
    checkers: SAFETY,
  }),
  // If they reached each other first, they would be a working cluster for a moment, as in the next story.
  'the lost nodes were only cut off, and reach the survivors before they reach each other': (hosts) => ({
    faults: [
      between('cut', hosts, [hosts.survivors, hosts.lost], LOST_AT_MS, BACK_AT_MS),
      between('cut', hosts, [hosts.lost, hosts.lost], LOST_AT_MS, HEAL_AT_MS),
    ],
    requests: onSurvivor(hosts),
    checkers: SAFETY,
  }),
  // Until the network is repaired, each side is a working cluster. No protocol can prevent that.
  'the lost nodes kept working behind a partition, which heals slowly': (hosts) => ({
    faults: [
      between('cut', hosts, [hosts.survivors, hosts.lost], LOST_AT_MS, BACK_AT_MS),
      between('lossy', hosts, [hosts.survivors, hosts.lost], BACK_AT_MS, HEAL_AT_MS),
    ],
    requests: onSurvivor(hosts),
    checkers: RETURN_TO_SERVICE,
  }),
  'a lost node is recovered too, while the first survivors are down': (hosts) => ({
    faults: [
      ...crash(hosts.lost.slice(1), LOST_AT_MS, HEAL_AT_MS),
      ...crash(hosts.lost.slice(0, 1), LOST_AT_MS, 30_000),
      ...crash(hosts.survivors, 29_000, HEAL_AT_MS),
    ],
    requests: [
      ...onSurvivor(hosts),
      { hosts: hosts.lost.slice(0, 1), fromMs: 30_000, untilMs: HEAL_AT_MS - 4_000 },
    ],
    checkers: SAFETY,
  }),
} satisfies Record<string, (hosts: Hosts) => Story>;

function runStory(tell: (hosts: Hosts) => Story): void {
  for (const seed of SEEDS) {
    const settings = { ...drawSettings(seed, clusterExperiment, {}), machines: 0, latePermille: 0 };
    const random = stream(seed, 'recovery');
    const all = Array.from({ length: settings.nodes + settings.clients }, (_, host) => host);
    const lost = all.slice(0, settings.nodes);
    const survivors = lost.splice(random.below(lost.length), lost.length < 5 ? 1 : 2);
    const { faults, requests, checkers } = tell({
      count: all.length,
      survivors,
      lost,
    });
    const operator = new Operator(requests);
    const begin: typeof clusterExperiment.begin = (setup) => {
      const shape = {
        shards: 1 + random.below(Math.floor(settings.nodes / 2)),
        replicasPerShard: 1,
        forgets: random.below(2) === 0,
        keepsAddress: true,
        hasHotKeys: random.below(2) === 0,
        recovery: operator.asks,
      };
      const trial = clusterTrial(setup, shape, { ...drawClients(random), votersPermille: 0 });
      return {
        ...trial,
        checkers: [...trial.checkers.filter(({ name }) => checkers.includes(name)), operator],
      };
    };
    const { violation } = runScript(
      { ...clusterExperiment, begin },
      { seed, settings, faults, faultsAtMarks: [], healAtMs: HEAL_AT_MS, lengthMs: LENGTH_MS },
    );
    assert.equal(violation, undefined, `seed ${seed}: ${JSON.stringify(violation)}`);
  }
}

for (const [name, tell] of Object.entries(stories)) test(`a recovery holds if ${name}`, () => runStory(tell));
