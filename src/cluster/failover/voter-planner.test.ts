import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { clusterOf } from '../topology.testkit.js';
import {
  agreed,
  type Case,
  testPlans,
  withSpares,
  withVoters,
  withZones,
} from './failover-planner.testkit.js';
import { MachineCluster } from './machines.testkit.js';
import { planDefaults } from './planner-inputs.js';

/** n01, n02 and n03 vote. In `spare` n03 and n04 have no copy. */
const two = clusterOf(2, 1, 4);
const spare = clusterOf(1, 1, 4);

const cases: readonly Case[] = [
  {
    what: 'a change of voters is committed',
    topology: agreed(two, [{ kind: 'set-voters', voterVersion: 1, voters: ['n01'], reason: '' }]),
    plan: ['settle-voters'],
  },
  {
    what: 'no other change of voters is made before that is settled',
    topology: agreed(two, [{ kind: 'set-voters', voterVersion: 1, voters: ['n01'], reason: '' }]),
    states: { n02: 'dead' },
    goneForMs: { n02: 300_000 },
    votersForMs: 300_000,
    plan: ['settle-voters'],
  },
  {
    what: 'a voter that is away for some minutes keeps its vote',
    topology: two,
    states: { n02: 'dead' },
    goneForMs: { n02: 299_999 },
    plan: [],
  },
  {
    what: 'one that is away for longer is replaced',
    rule: 'gone-voter-stays',
    topology: two,
    states: { n02: 'dead' },
    goneForMs: { n02: 300_000 },
    plan: ['set-voters n01 n03 n04'],
  },
  {
    what: 'one whose address another node has is replaced at once',
    topology: two,
    states: { n02: 'dead' },
    replaced: ['n02'],
    plan: ['set-voters n01 n03 n04'],
  },
  {
    what: 'by a node in another zone, if there is one',
    topology: withZones(withSpares(spare, 2), { n03: 'a', n04: 'a', n05: 'a', n06: 'b' }),
    states: { n02: 'dead' },
    goneForMs: { n02: 300_000 },
    plan: ['set-voters n01 n03 n06'],
  },
  {
    what: 'not by a node that is away itself',
    topology: two,
    states: { n02: 'dead', n04: 'suspect' },
    goneForMs: { n02: 300_000 },
    plan: [],
  },
  {
    what: 'one of two lost voters is replaced if there is one node for them',
    topology: withVoters(withSpares(two, 2), ['n01', 'n02', 'n03', 'n04', 'n05']),
    states: { n02: 'dead', n03: 'dead' },
    goneForMs: { n02: 300_000, n03: 300_000 },
    plan: ['set-voters n01 n02 n04 n05 n06'],
  },
  {
    what: 'one lost voter of five stays if no node can replace it',
    topology: withVoters(withSpares(two, 1), ['n01', 'n02', 'n03', 'n04', 'n05']),
    states: { n02: 'dead' },
    goneForMs: { n02: 300_000 },
    plan: [],
  },
  {
    what: 'three remain if two of five are lost and no node can replace them',
    topology: withVoters(withSpares(two, 1), ['n01', 'n02', 'n03', 'n04', 'n05']),
    states: { n02: 'dead', n05: 'dead' },
    goneForMs: { n02: 300_000, n05: 300_000 },
    plan: ['set-voters n01 n03 n04'],
  },
  {
    what: 'but never one of three',
    topology: withVoters(clusterOf(1, 1, 3), ['n01', 'n02', 'n03']),
    states: { n02: 'dead' },
    goneForMs: { n02: 300_000 },
    plan: [],
  },
  {
    what: 'a failover comes first, since a change of voters would delay it',
    topology: two,
    lapsed: [1],
    lostForMs: 29_999,
    states: { n01: 'dead', n02: 'dead', n03: 'dead' },
    goneForMs: { n02: 300_000 },
    votersForMs: 300_000,
    plan: [],
  },
  {
    what: 'but not for ever',
    topology: two,
    lapsed: [1],
    lostForMs: 30_000,
    states: { n02: 'dead', n03: 'dead' },
    goneForMs: { n02: 300_000 },
    silent: [2],
    plan: ['set-voters n01 n03 n04'],
  },
  {
    what: 'a majority of the new voters must be there',
    topology: withVoters(two, ['n01', 'n02', 'n03']),
    states: { n01: 'dead', n02: 'dead', n03: 'dead' },
    goneForMs: { n02: 300_000 },
    plan: [],
  },
  {
    what: 'one of two voters in a zone is replaced by a node of a zone without one, some minutes after the last change',
    rule: 'voters-stay-together',
    topology: withZones(two, { n01: 'a', n02: 'a', n03: 'b', n04: 'c' }),
    votersForMs: 300_000,
    plan: ['set-voters n02 n03 n04'],
  },
  {
    what: 'not sooner',
    topology: withZones(two, { n01: 'a', n02: 'a', n03: 'b', n04: 'c' }),
    votersForMs: 299_999,
    plan: [],
  },
  {
    what: 'nor while a voter is away, or if no zone has two fewer',
    topology: withZones(two, { n01: 'a', n02: 'a', n03: 'b', n04: 'b' }),
    votersForMs: 300_000,
    plan: [],
  },
  {
    what: 'three of three nodes vote',
    rule: 'few-voters-stay',
    topology: withVoters(two, ['n01']),
    votersForMs: 300_000,
    plan: ['set-voters n01 n02 n03'],
  },
  {
    what: 'an operator who set a single voter has some minutes to remove the other nodes',
    topology: withVoters(two, ['n01']),
    votersForMs: 299_999,
    plan: [],
  },
  {
    what: 'five of five nodes vote; nodes that are away do not count',
    topology: withSpares(two, 1),
    votersForMs: 300_000,
    plan: ['set-voters n01 n02 n03 n04 n05'],
  },
  {
    what: 'three of four nodes vote',
    topology: withSpares(two, 1),
    states: { n05: 'dead' },
    votersForMs: 300_000,
    plan: [],
  },
  {
    what: 'a voter that has left is replaced sooner',
    topology: withSpares(two, 1),
    states: { n01: 'left' },
    goneForMs: { n01: 30_000 },
    plan: ['set-voters n02 n03 n04'],
  },
  {
    what: 'but not before a restart would be over',
    topology: withSpares(two, 1),
    states: { n01: 'left', n05: 'left' },
    goneForMs: { n01: 29_999, n05: 29_999 },
    plan: [],
  },
  {
    what: 'then it is removed, if it neither votes nor has a copy',
    topology: withSpares(two, 1),
    states: { n05: 'left' },
    goneForMs: { n05: 30_000 },
    plan: ['node-left n05'],
  },
  {
    what: 'a node that is gone for a day is removed',
    rule: 'gone-node-stays',
    topology: withSpares(two, 1),
    states: { n05: 'dead' },
    goneForMs: { n05: 86_400_000 },
    plan: ['node-left n05'],
  },
  {
    what: 'one whose address another node has is removed at once',
    topology: withSpares(two, 1),
    states: { n05: 'dead' },
    replaced: ['n05'],
    plan: ['node-left n05'],
  },
  {
    what: 'not if it votes or has a copy, nor earlier',
    topology: withSpares(two, 1),
    states: { n01: 'dead', n04: 'dead', n05: 'dead' },
    goneForMs: { n01: 299_999, n04: 86_400_000, n05: 86_399_999 },
    plan: [],
  },
];

testPlans(cases);

testRule('voter-majority-waits', 'a machine that was away gets its votes back at once', () => {
  const cluster = new MachineCluster('AB BC CA AB', 'C');
  cluster.kill(cluster.nodesOn('C'), planDefaults.replaceVoterAfterMs);
  assert.equal(cluster.settle().voterHosts, 'AAABB');
  assert.equal(cluster.restart('c1').settle().voterHosts, 'AABBC');
});

test('voters spread to new machines until none of them has a majority, and later until they are even', () => {
  const cluster = new MachineCluster('AA AA AA');
  assert.equal(cluster.join('BBCC').settle().voterHosts, 'AABBC');
  assert.equal(cluster.join('DE').settle().voterHosts, 'AABBC');
  cluster.calmMs = planDefaults.replaceVoterAfterMs;
  assert.equal(cluster.settle().voterHosts, 'ABCDE');
});

test('three nodes vote if five would give one of three machines a majority', () => {
  assert.equal(new MachineCluster('AB', 'AAAW').voterHosts, 'ABW');
  const cluster = new MachineCluster('AB', 'AAA').join('W');
  cluster.calmMs = planDefaults.replaceVoterAfterMs;
  assert.equal(cluster.settle().voterHosts, 'ABW');
});
