import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { HolderClock } from '../../../../cluster/index.js';
import { newSharedMemory, SharedState } from '../shared-state.js';
import { LeaseReader } from './lease-reader.js';

const L = 1500;
const [SHARD, EPOCH] = [1, 7];
/** What the holder's clock may miss each time the wall clock is set back, in ms. */
const TREMBLE_MS = 2;

/** A machine with true time and two clocks, a worker that gets leases, and the main thread's reader. */
class Machine {
  nowMs = 1_000_000;
  #suspendedMs = 0;
  #wallMs = 5_000_000;
  readonly #memory = newSharedMemory();
  readonly #shared = new SharedState(this.#memory);
  readonly #clock = new HolderClock();
  #jumpsKnown = 0;
  /** When the request for the current lease was sent, in true time. */
  sentMs = Number.NEGATIVE_INFINITY;
  readonly view = new LeaseReader(new SharedState(this.#memory), () => this.#read());

  constructor() {
    const { monotonicMs, wallMs } = this.#read();
    this.#clock.read(monotonicMs, wallMs);
  }

  pass(ms: number): void {
    this.nowMs += ms;
  }

  suspend(ms: number): void {
    this.nowMs += ms;
    this.#suspendedMs += ms;
  }

  setWall(byMs: number): void {
    this.#wallMs += byMs;
  }

  /** A step of the worker, like that of AgentLoop. */
  work(isGranted: boolean): void {
    const { monotonicMs, wallMs } = this.#read();
    const { skippedMs, jumped, holderMs } = this.#clock.read(monotonicMs, wallMs);
    const { jumps } = this.#shared;
    if (jumped || jumps !== this.#jumpsKnown) {
      this.#jumpsKnown = jumps;
      this.#shared.writeLease(undefined, jumps);
      this.sentMs = Number.NEGATIVE_INFINITY;
    }
    if (!isGranted) return;
    this.sentMs = this.nowMs;
    const lease = { shard: SHARD, epoch: EPOCH, deadlineMs: holderMs + L - skippedMs };
    this.#shared.writeLease(lease, this.#jumpsKnown);
  }

  get mayWrite(): boolean {
    return this.view.mayWrite(SHARD, EPOCH);
  }

  #read() {
    return {
      monotonicMs: this.nowMs - this.#suspendedMs,
      wallMs: this.nowMs + this.#wallMs,
    };
  }
}

type Kind = 'pass' | 'to the end' | 'suspend' | 'set' | 'work' | 'ask';

/** An action of this kind, with this weight and a duration in ms. */
function step(weight: number, kind: Kind, ...ranges: readonly (readonly [min: number, max: number])[]) {
  const ms = fc.oneof(...ranges.map(([min, max]) => fc.integer({ min, max })));
  return { weight, arbitrary: fc.record({ kind: fc.constant(kind), ms }) };
}

const anyStep = fc.oneof(
  step(3, 'pass', [0, 700]),
  step(2, 'to the end', [-5, 60]),
  step(3, 'suspend', [0, 50], [0, 60], [0, 4000]),
  step(1, 'set', [-4000, 4000]),
  step(4, 'work', [0, 1]),
  step(4, 'ask', [0, 0]),
);

test('after any suspension or clock change the main thread writes only under a valid lease', () => {
  let writes = 0;
  fc.assert(
    fc.property(fc.array(anyStep, { minLength: 20, maxLength: 60 }), (steps) => {
      const machine = new Machine();
      let missedMs = 0;
      const ask = (): void => {
        if (!machine.mayWrite) return;
        writes++;
        const ageMs = machine.nowMs - machine.sentMs;
        assert.ok(ageMs < L + missedMs, `the lease is ${ageMs} ms old`);
      };
      for (const { kind, ms } of steps) {
        if (kind === 'pass') machine.pass(ms);
        else if (kind === 'to the end') machine.pass(Math.max(0, machine.sentMs + L + ms - machine.nowMs));
        else if (kind === 'suspend') machine.suspend(ms);
        else if (kind === 'work') machine.work(ms > 0);
        else if (kind === 'ask') ask();
        else {
          // A clock that is set back during a suspension hides it, so both are read before and after.
          for (const byMs of [0, ms]) {
            machine.setWall(byMs);
            machine.work(false);
            ask();
          }
          missedMs += 2 * TREMBLE_MS;
        }
      }
    }),
    { numRuns: 1_000 },
  );
  assert.ok(writes > 1_000, `only ${writes} writes were possible`);
});

test('a lease is valid for its shard and epoch, and until its deadline', () => {
  const machine = new Machine();
  assert.equal(machine.mayWrite, false);
  machine.work(true);
  assert.ok(machine.mayWrite);
  assert.equal(machine.view.mayWrite(SHARD, EPOCH + 1), false);
  assert.equal(machine.view.mayWrite(SHARD + 1, EPOCH), false);
  machine.pass(L - 1);
  assert.equal(machine.mayWrite, true);
  machine.pass(1);
  assert.equal(machine.mayWrite, false);
});

test('a clock jump seen only by the main thread ends the lease until the worker has a new one', () => {
  const machine = new Machine();
  machine.work(true);
  assert.ok(machine.mayWrite);
  machine.setWall(-100);
  assert.equal(machine.mayWrite, false);
  // The worker sees it too, but gets a new lease without dropping the old one: its clocks agree.
  assert.equal(machine.mayWrite, false, 'the lease in shared memory is as old as before');
  machine.work(true);
  assert.ok(machine.mayWrite);
});

test('a lease written before a clock jump and read after it does not count', () => {
  const machine = new Machine();
  assert.equal(machine.mayWrite, false);
  machine.work(true);
  machine.setWall(60);
  assert.equal(machine.mayWrite, false);
  machine.pass(100);
  assert.equal(machine.mayWrite, false);
  machine.work(true);
  assert.ok(machine.mayWrite);
});

test('a suspended reader allows no writes, and continues with the same lease', () => {
  const machine = new Machine();
  machine.work(true);
  machine.view.suspend();
  assert.equal(machine.mayWrite, false);
  machine.view.resume();
  assert.ok(machine.mayWrite);
});
