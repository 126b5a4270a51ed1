// @runs in the background
/** A node restarts with a release that is too old. The others carry on without it, and take it back once it is upgraded. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { isTooOld, lifeNumber, type NodeId, type Topology } from '#layers/topology';
import { sized } from '../harness/test-size.js';
import { type Checker, Violation } from './checker.js';
import { clusterExperiment, clusterTrial, drawClients } from './cluster/cluster-experiment.js';
import type { ClusterFact } from './cluster/facts.js';
import type { Fault } from './faults.js';
import { without } from './mutants/mutants.js';
import { stream } from './random-streams.js';
import { runScript } from './run.js';
import { drawSettings } from './settings.js';

const SEEDS = Array.from({ length: sized({ usual: 2, full: 50 }) }, (_, i) => i + 1);
const RESTARTS_AT_MS = [6_000, 20_000];
const DOWN_MS = 500;
const HEAL_AT_MS = 21_000;
const LENGTH_MS = 46_000;

class TooOldNodeStaysOut implements Checker<ClusterFact> {
  readonly name = 'too-old-node-stays-out';
  readonly #node: NodeId;
  #newest: Topology | undefined;

  constructor(node: NodeId) {
    this.#node = node;
  }

  onFact(fact: ClusterFact): void {
    if (fact.kind !== 'committed' || fact.topology.version <= (this.#newest?.version ?? 0)) return;
    this.#newest = fact.topology;
    if (fact.topology.nodes.some(isTooOld)) throw new Violation('a node that is too old is a member');
  }

  onEnd(): void {
    const member = this.#newest?.nodes.find(({ node }) => node === this.#node);
    if (member === undefined || lifeNumber(member.incarnation) <= RESTARTS_AT_MS.length)
      throw new Violation(`${this.#node} has not rejoined after its upgrade`);
  }
}

/** Runs with all checkers of the cluster, and returns the violation as JSON if there is one. */
function violationOf(seed: number): string | undefined {
  const settings = { ...drawSettings(seed, clusterExperiment, {}), machines: 0, latePermille: 0 };
  const random = stream(seed, 'too old');
  const host = random.below(settings.nodes);
  const downgraded = `n${host + 1}`;
  const faults = RESTARTS_AT_MS.map(
    (atMs): Fault => ({ id: `${atMs}`, kind: 'crash', hosts: [host], byMs: 0, atMs, durationMs: DOWN_MS }),
  );
  const begin: typeof clusterExperiment.begin = (setup) => {
    const shape = {
      shards: 1 + random.below(Math.floor(settings.nodes / 2)),
      replicasPerShard: 1,
      forgets: random.below(2) === 0,
      keepsAddress: true,
      hasHotKeys: random.below(2) === 0,
      downgraded,
    };
    const trial = clusterTrial(setup, shape, { ...drawClients(random), votersPermille: 0 });
    return { ...trial, checkers: [...trial.checkers, new TooOldNodeStaysOut(downgraded)] };
  };
  const { violation } = runScript(
    { ...clusterExperiment, begin },
    { seed, settings, faults, faultsAtMarks: [], healAtMs: HEAL_AT_MS, lengthMs: LENGTH_MS },
  );
  return JSON.stringify(violation);
}

test('a node that is too old stays out of the cluster until it is upgraded', () => {
  for (const seed of SEEDS) assert.equal(violationOf(seed), undefined, `seed ${seed}`);
});

test('without the rule, it becomes a member', () => {
  assert.match(without('too-old-node-counts', () => violationOf(SEEDS[0])) ?? '', /too old is a member/);
});
