import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '#layers/base';
import { AimedFaults } from './aimed-faults.js';
import { describeFault, drawPlan, FAULT_KINDS, type HostList, linkFault } from './faults.js';
import { between, chance, keyedFraction, spread, stream } from './random-streams.js';
import { drawSettings, type Settings } from './settings.js';

const HOSTS: HostList = { nodes: 3, hosts: 4, nameOf: (host) => (host < 3 ? `n${host + 1}` : 'c1') };
const SHAPE = { kinds: FAULT_KINDS, everyMs: 500, leastDurationMs: 100, mostDurationMs: 5000 };
const TIME = { id: '1', atMs: 0, durationMs: 100 };
const RANGES = { nodes: { least: 3, most: 7 }, clients: { least: 0, most: 2 }, driftPermille: 50 };

test('planned faults are ordered and within their limits, and a longer plan begins with the same faults', () => {
  const plan = drawPlan(new Random(3), SHAPE, HOSTS, 60_000);
  const longer = drawPlan(new Random(3), SHAPE, HOSTS, 120_000);
  assert.ok(plan.length > 60 && plan.length < 240);
  assert.deepEqual(longer.slice(0, plan.length), plan);
  for (const [index, { id, atMs, durationMs }] of plan.entries()) {
    assert.equal(id, String(index + 1));
    assert.ok(atMs < 60_000 && (index === 0 || atMs > plan[index - 1].atMs));
    assert.ok(durationMs >= 100 && durationMs <= 5000);
  }
  assert.deepEqual(new Set(longer.map(({ kind }) => kind)), new Set(FAULT_KINDS));
  assert.deepEqual(drawPlan(new Random(3), { ...SHAPE, kinds: [] }, HOSTS, 60_000), []);
});

test('a link fault affects the hosts and directions in its description', () => {
  const random = new Random(1);
  const of = (shape: 'isolate' | 'inbound' | 'outbound' | 'pair'): readonly [string, string] => {
    const fault = linkFault(random, 'cut', shape, 1, 2, HOSTS, TIME);
    const links = fault.links.map(
      (link) => `${HOSTS.nameOf(Math.floor(link / 4))}>${HOSTS.nameOf(link % 4)}`,
    );
    return [fault.words, links.toSorted().join(' ')];
  };
  assert.deepEqual(of('isolate'), ['n2 | n1 n3 c1', 'c1>n2 n1>n2 n2>c1 n2>n1 n2>n3 n3>n2']);
  assert.deepEqual(of('inbound'), ['n2 <- n1 n3 c1', 'c1>n2 n1>n2 n3>n2']);
  assert.deepEqual(of('outbound'), ['n2 -> n1 n3 c1', 'n2>c1 n2>n1 n2>n3']);
  assert.deepEqual(of('pair'), ['n2 | n3', 'n2>n3 n3>n2']);
});

test('faults have descriptions', () => {
  const cut = linkFault(new Random(1), 'cut', 'pair', 0, 1, HOSTS, TIME);
  assert.equal(describeFault(cut, HOSTS), 'cut n1 | n2 for 100 ms');
  const jump = { ...TIME, kind: 'jump', hosts: [2], byMs: -60_000 } as const;
  assert.equal(describeFault(jump, HOSTS), 'jump n3 by -60000 ms for 100 ms');
});

test('a fault at a mark depends only on the seed, the name of the mark and its count', () => {
  const settings: Settings = { ...drawSettings(1, RANGES), aimKinds: FAULT_KINDS, aimPermille: 1000 };
  const all = (aim: AimedFaults, name: string): string[] =>
    Array.from({ length: 300 }, (_, count) => {
      const faults = aim.at(name, count + 1, 0, 1, 5000, HOSTS);
      return faults.map((fault) => `${fault.id} ${describeFault(fault, HOSTS)}`).join(' and ');
    });
  const mixed = new AimedFaults(1, settings);
  all(mixed, 'another');
  const commits = all(mixed, 'commit');
  assert.deepEqual(commits, all(new AimedFaults(1, settings), 'commit'));
  const hits = commits.filter((one) => one !== '').length;
  assert.ok(hits > 0 && hits < 300);
  assert.ok(commits.some((one) => one.includes(' and ')));
  assert.deepEqual(
    new Set(all(new AimedFaults(1, { ...settings, aimPermille: 0 }), 'commit')),
    new Set(['']),
  );
  assert.deepEqual(new Set(all(new AimedFaults(1, { ...settings, aimKinds: [] }), 'commit')), new Set(['']));
});

test('each seed has another environment, within the ranges of the experiment', () => {
  const settings = Array.from({ length: 300 }, (_, seed) => drawSettings(seed, RANGES));
  assert.deepEqual(new Set(settings.map(({ nodes }) => nodes)), new Set([3, 4, 5, 6, 7]));
  assert.deepEqual(new Set(settings.map(({ clients }) => clients)), new Set([0, 1, 2]));
  assert.ok(settings.every(({ driftPermille }) => driftPermille <= 50));
  assert.ok(settings.some(({ kinds }) => kinds.length === 0));
  assert.ok(settings.some(({ kinds }) => kinds.length > 10));
  assert.deepEqual(drawSettings(7, RANGES), drawSettings(7, RANGES));
  assert.equal(drawSettings(7, RANGES, { nodes: 5 }).nodes, 5);
});

test('random values are within their ranges, and random streams are independent', () => {
  const random = new Random(1);
  const numbers = Array.from({ length: 1000 }, () => between(random, 3, 5));
  assert.deepEqual(new Set(numbers), new Set([3, 4, 5]));
  const spreads = Array.from({ length: 1000 }, () => spread(random, 1, 100));
  assert.ok(spreads.every((value) => value >= 1 && value <= 100));
  const small = spreads.filter((value) => value < 10).length;
  assert.ok(small > 400 && small < 600);
  assert.equal(chance(random, 0), false);
  assert.equal(chance(random, 1), true);
  assert.notEqual(stream(1, 'a').uint32(), stream(1, 'b').uint32());
  assert.equal(stream(1, 'a').uint32(), stream(1, 'a').uint32());
  const fractions = Array.from({ length: 1000 }, (_, number) => keyedFraction(1, 2, number));
  assert.ok(fractions.every((value) => value >= 0 && value < 1));
  const mean = fractions.reduce((sum, value) => sum + value) / 1000;
  assert.ok(mean > 0.45 && mean < 0.55);
});
