import assert from 'node:assert/strict';
import { test } from 'vitest';
import { without } from '#test/sim/mutants/mutants.js';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { Random } from '../base/index.js';
import { type NodeId, type NodeLife, newIncarnation, type Topology } from '../topology/index.js';
import type { AgentMessage, AgentOutbox, AgentState } from './agent-options.js';
import { ClusterAgent } from './cluster-agent.js';
import { DuplicateNodeDetector } from './duplicate-nodes.js';
import { clusterOf, nodeOf } from './topology.testkit.js';

const FIRST = newIncarnation(1, 0xa);
const DUPLICATES = [newIncarnation(2, 0xa), newIncarnation(2, 0xb)];

const TICK_MS = 50;

class Process {
  readonly life: NodeLife;
  readonly busPort: number;
  readonly agent: ClusterAgent;
  readonly notes: string[] = [];
  disk: AgentState | undefined;
  readonly outbox: AgentOutbox;

  constructor(life: NodeLife, saved: AgentState | undefined, world: World) {
    this.life = life;
    const { node, incarnation } = life;
    // Each duplicate has its own address.
    this.busPort = incarnation === DUPLICATES[1] ? 3 : 2;
    const self = { ...nodeOf(node, incarnation), busPort: this.busPort };
    const random = new Random(world.random.uint32());
    const seeds = world.ids.map((id) => `${id}:2`);
    this.outbox = {
      send: (to, message) => world.letters.push({ from: this, to, message }),
      persist: (state, number) => {
        this.disk = state;
        world.persists.push({ by: this, number });
      },
      sendAfterPersist: (number, to, message) =>
        world.persists.push({ by: this, number, after: { from: this, to, message } }),
      note: (what) => void this.notes.push(what),
    };
    this.disk = saved;
    this.agent = new ClusterAgent({ self, saved, random, seeds }, world.reading);
  }
}

interface Letter {
  readonly from: Process;
  readonly to: NodeId;
  readonly message: AgentMessage;
}

/** Agents on virtual time. A message to a node reaches all its processes, if `mayHear` allows it. */
class World {
  nowMs = 0;
  readonly random = new Random(1);
  readonly ids = ['n01', 'n02', 'n03'];
  letters: Letter[] = [];
  persists: { by: Process; number: number; after?: Letter }[] = [];
  processes: Process[] = [];
  mayHear: (from: Process, to: Process) => boolean = () => true;
  /** Whether messages to a node by name reach this process. */
  isMeant: (process: Process) => boolean = () => true;

  get reading() {
    return { monotonicMs: this.nowMs, wallMs: this.nowMs };
  }

  start(life: NodeLife, saved?: AgentState): Process {
    const process = new Process(life, saved, this);
    this.processes.push(process);
    return process;
  }

  run(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += TICK_MS) {
      for (const process of this.processes) process.agent.tick(this.reading, process.outbox);
      // Answers are delivered at the next tick.
      const [letters, persists] = [this.letters.splice(0), this.persists.splice(0)];
      for (const { by, number, after } of persists) {
        if (!this.processes.includes(by)) continue;
        if (after === undefined) by.agent.persisted(number, this.reading, by.outbox);
        else this.#deliver(after);
      }
      for (const letter of letters) this.#deliver(letter);
    }
  }

  #deliver({ from, to, message }: Letter): void {
    const [id, port] = to.startsWith('@') ? to.slice(1).split(':') : [to];
    for (const process of this.processes) {
      if (process.life.node !== id || process === from || !this.mayHear(from, process)) continue;
      if (port === undefined ? !this.isMeant(process) : Number(port) !== process.busPort) continue;
      process.agent.receive(from.life, from.agent.clusterId, message, this.reading, process.outbox);
    }
  }
}

/** After three voters have agreed, n01 is stopped and started twice from its disk. */
function withDuplicates(): { world: World; others: Process[]; duplicates: Process[] } {
  const world = new World();
  for (const id of world.ids) world.start({ node: id, incarnation: FIRST });
  const [first, ...others] = world.processes;
  world.run(3_000);
  const topology: Topology = JSON.parse(JSON.stringify(clusterOf(1, 1, 3)).replaceAll('1-a', FIRST));
  assert.ok(first?.agent.begin(topology, world.reading, first.outbox));
  world.run(5_000);
  assert.ok(world.processes.every(({ agent }) => agent.committed !== undefined));
  const saved = first.disk;
  world.processes = others;
  const duplicates = DUPLICATES.map((incarnation) => world.start({ node: 'n01', incarnation }, saved));
  return { world, others, duplicates };
}

const isNode = ({ life }: Process, node: NodeId): boolean => life.node === node;

/** n02 hears only one of them, and n03 only the other. */
function apart(world: World): void {
  world.mayHear = (a, b) => {
    const side = (one: Process) =>
      isNode(one, 'n02') || one.life.incarnation === DUPLICATES[0] ? 'left' : 'right';
    return side(a) === side(b);
  };
}

test('without the duplicate check, two processes with one identity lead to two different topologies', () => {
  const others = without('duplicates-count', () => {
    const duplicates = withDuplicates();
    apart(duplicates.world);
    duplicates.world.run(20_000);
    return duplicates.others;
  });
  const [left, right] = others.map(({ agent }) => agent.committed as Topology);
  assert.ok((left?.version ?? 0) > 1 && (right?.version ?? 0) > 1);
  assert.notDeepEqual(left, right);
});

testRule(
  'duplicates-count',
  'two processes with one identity stop with an explanation, and the other nodes continue',
  () => {
    const { world, others, duplicates } = withDuplicates();
    world.run(20_000);
    for (const { agent, notes } of duplicates) {
      assert.ok(agent.hasEnded);
      assert.equal(agent.writableUntilMs, Number.NEGATIVE_INFINITY);
      assert.ok(
        notes.some((note) =>
          /Another process is running as n01 .* Give one of the two an empty data directory/.test(note),
        ),
      );
    }
    const [one, other] = others;
    assert.equal(others.filter(({ agent }) => agent.role === 'leader').length, 1);
    assert.ok((one?.agent.committed?.version ?? 0) > 1, 'the shard of n01 has another primary');
    assert.deepEqual(one?.agent.committed, other?.agent.committed);
  },
);

test('both processes with one identity stop, even if messages to the node reach only one of them', () => {
  for (const incarnation of DUPLICATES) {
    const { world, duplicates } = withDuplicates();
    world.isMeant = ({ life }) => life.node !== 'n01' || life.incarnation === incarnation;
    world.run(20_000);
    assert.ok(duplicates.every(({ agent }) => agent.hasEnded));
  }
});

test('without the duplicate check, both processes with one identity continue and vote', () => {
  const duplicates = without('duplicates-count', () => {
    const { world, duplicates } = withDuplicates();
    world.run(20_000);
    return duplicates;
  });
  assert.ok(duplicates.every(({ agent }) => !agent.hasEnded));
});

test('two processes with the same incarnation number are both ignored, a later incarnation is not', () => {
  const duplicates = new DuplicateNodeDetector({ node: 'n02', incarnation: '5-c' });
  const notes: string[] = [];
  const life = (incarnation: string): NodeLife => ({ node: 'n01', incarnation });
  const hear = (incarnation: string) =>
    duplicates.observe([life(incarnation)], { note: (what) => void notes.push(what) });
  // The second one is an earlier incarnation.
  for (const incarnation of ['3-a', '2-b']) hear(incarnation);
  assert.ok(duplicates.isTrusted(life('3-a')) && notes.length === 0);
  for (const incarnation of ['3-b', '3-b', '3-a']) hear(incarnation);
  assert.equal(notes.length, 1, 'the duplicate is logged once');
  assert.ok(!duplicates.isTrusted(life('3-a')) && !duplicates.isTrusted(life('3-b')));
  hear('4-b');
  assert.ok(duplicates.isTrusted(life('4-b')));
  assert.equal(duplicates.other, undefined);
});

test('a process stops when it hears of an incarnation of its node that cannot be an earlier one', () => {
  for (const [heard, ends] of [
    ['5-c', false],
    ['4-a', false],
    ['5-d', true],
    ['6-a', true],
  ] as const) {
    const duplicates = new DuplicateNodeDetector({ node: 'n02', incarnation: '5-c' });
    duplicates.observe([{ node: 'n02', incarnation: heard }], { note: () => {} });
    assert.equal(duplicates.other, ends ? heard : undefined);
  }
});
