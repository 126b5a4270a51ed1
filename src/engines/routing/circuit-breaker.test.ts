import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { CircuitBreaker, circuitDefaults } from './circuit-breaker.pure.js';

const { maxFailuresInRow, minCalls, windowMs, firstPauseMs, mostPauseMs, probeMs } = circuitDefaults;

function newCircuit(seed = 1): CircuitBreaker {
  return new CircuitBreaker(0, new Random(seed));
}

/** Reports `count` consecutive failures. By default, these are just enough to open the circuit. */
function failAt(circuit: CircuitBreaker, nowMs: number, count = maxFailuresInRow): void {
  for (let i = 0; i < count; i++) circuit.failed(circuit.admits(nowMs), nowMs);
}

/** Advances time until an open circuit admits a probe. Returns the probe's generation and the time. */
function probeTime(circuit: CircuitBreaker, fromMs: number): [generation: number, atMs: number] {
  for (let nowMs = fromMs; nowMs <= fromMs + mostPauseMs; nowMs++) {
    const generation = circuit.admits(nowMs);
    if (generation !== 0) return [generation, nowMs];
  }
  throw new Error('No probe was admitted within the longest pause.');
}

test('consecutive failures open the circuit, and a success resets their count', () => {
  const circuit = newCircuit();
  for (let i = 0; i < 5; i++) {
    // These successes keep the failure rate low.
    for (let j = 0; j < 2 * maxFailuresInRow; j++) circuit.succeeded(circuit.admits(i), i);
    failAt(circuit, i, maxFailuresInRow - 1);
  }
  assert.equal(circuit.state, 'closed');
  failAt(circuit, 5, 1);
  assert.equal(circuit.state, 'open');
  assert.equal(circuit.admits(5), 0, 'calls are rejected immediately');
  assert.equal(circuit['opensInRow'], 1);
});

test('a high failure rate opens the circuit, even without consecutive failures', () => {
  const circuit = newCircuit();
  let nowMs = 0;
  for (let calls = 2; calls <= minCalls; calls += 2, nowMs += 100) {
    assert.equal(circuit.state, 'closed', `${calls - 2} calls`);
    circuit.succeeded(circuit.admits(nowMs), nowMs);
    circuit.failed(circuit.admits(nowMs), nowMs);
  }
  assert.equal(circuit.state, 'open');
});

test('failures that left the window no longer count', () => {
  const circuit = newCircuit();
  for (let i = 0; i < 10 * minCalls; i++) {
    // Half of the calls fail, but they come so slowly that the window never holds `minCalls` of them.
    const nowMs = (i * 1.2 * windowMs) / minCalls;
    if (i % 2 === 0) circuit.succeeded(circuit.admits(nowMs), nowMs);
    else circuit.failed(circuit.admits(nowMs), nowMs);
  }
  assert.equal(circuit.state, 'closed');
});

test('after the pause there is one probe at a time, and its success closes the circuit', () => {
  const circuit = newCircuit();
  failAt(circuit, 0);
  const [generation, atMs] = probeTime(circuit, 0);
  assert.ok(atMs >= firstPauseMs / 2 && atMs <= firstPauseMs, `${atMs}`);
  assert.equal(circuit.state, 'half-open');
  assert.equal(circuit.admits(atMs + 1), 0, 'the probe is in flight');
  circuit.succeeded(generation, atMs + 2);
  assert.equal(circuit.state, 'closed');
  failAt(circuit, atMs + 3, maxFailuresInRow - 1);
  assert.equal(circuit.state, 'closed', 'failures from before are forgotten');
});

test('the pause doubles with each failed probe up to a limit, and is reset after the circuit has stayed closed', () => {
  const circuit = newCircuit();
  failAt(circuit, 0);
  let openedMs = 0;
  let wholeMs = firstPauseMs;
  for (let probe = 0; probe < 8; probe++) {
    const [generation, atMs] = probeTime(circuit, openedMs);
    const pauseMs = atMs - openedMs;
    assert.ok(pauseMs >= wholeMs / 2 && pauseMs <= wholeMs, `pause ${probe}: ${pauseMs}`);
    circuit.failed(generation, atMs);
    assert.equal(circuit.state, 'open');
    openedMs = atMs;
    wholeMs = Math.min(mostPauseMs, wholeMs * 2);
  }
  const [generation, atMs] = probeTime(circuit, openedMs);
  circuit.succeeded(generation, atMs);
  failAt(circuit, atMs + 1);
  const [again, againMs] = probeTime(circuit, atMs + 1);
  assert.ok(
    againMs - atMs > mostPauseMs / 2,
    'the pause is still long, because the circuit was only closed briefly',
  );
  circuit.succeeded(again, againMs);
  failAt(circuit, againMs + windowMs);
  const [, lastMs] = probeTime(circuit, againMs + windowMs);
  assert.ok(lastMs - againMs - windowMs <= firstPauseMs);
});

test('jitter makes different processes probe at different times', () => {
  const times = [1, 2, 3, 4, 5].map((seed) => {
    const circuit = newCircuit(seed);
    failAt(circuit, 0);
    return probeTime(circuit, 0)[1];
  });
  assert.ok(new Set(times).size > 3, `${times}`);
});

test('ignores the results of calls that were admitted in an earlier state', () => {
  const circuit = newCircuit();
  const old = circuit.admits(0);
  failAt(circuit, 0);
  for (let i = 0; i < 100; i++) circuit.failed(old, 1);
  circuit.succeeded(old, 1);
  assert.equal(circuit.state, 'open');
  assert.equal(circuit['opensInRow'], 1);
  const [probe, atMs] = probeTime(circuit, 1);
  circuit.failed(old, atMs);
  circuit.succeeded(old, atMs);
  assert.equal(circuit.state, 'half-open');
  circuit.succeeded(probe, atMs);
  for (let i = 0; i < 100; i++) circuit.failed(probe, atMs);
  assert.equal(circuit.state, 'closed');
});

test('a probe that never reports is replaced, and its late report is ignored', () => {
  const circuit = newCircuit();
  failAt(circuit, 0);
  const [lost, atMs] = probeTime(circuit, 0);
  assert.equal(circuit.admits(atMs + probeMs - 1), 0);
  const next = circuit.admits(atMs + probeMs);
  assert.notEqual(next, 0);
  circuit.failed(lost, atMs + probeMs);
  assert.equal(circuit.state, 'half-open');
  circuit.succeeded(next, atMs + probeMs);
  assert.equal(circuit.state, 'closed');
});

test('a sign of life ends the pause, but a probe is still needed', () => {
  const circuit = newCircuit();
  circuit.recordSignOfLife(0);
  failAt(circuit, 0);
  circuit.recordSignOfLife(10);
  assert.equal(circuit.state, 'open');
  const probe = circuit.admits(10);
  assert.notEqual(probe, 0);
  circuit.recordSignOfLife(10);
  assert.equal(circuit.admits(10), 0, 'there is still only one probe at a time');
  circuit.failed(probe, 11);
  assert.equal(circuit.admits(11), 0);
});

test('throws an InvariantError for a generation that it did not issue', () => {
  assert.throws(() => newCircuit().succeeded(0, 0), /not issued by this circuit breaker/);
  assert.throws(() => newCircuit().failed(99, 0), /not issued by this circuit breaker/);
});
