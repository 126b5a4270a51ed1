import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Load, type LoadCaller, type LoadEnding, SingleFlight } from './single-flight.pure.js';

class Caller implements LoadCaller<Caller> {
  load: Load<Caller> | undefined = undefined;
  isFirst = false;
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }
}

const names = (callers: Iterable<Caller>) => [...callers].map(({ name }) => name).join('');

/** A load of 'k' that the node was asked for: a and b came before, c and d after. */
function loadWithCallers() {
  const table = new SingleFlight<Caller>();
  const [a, b, c, d] = ['a', 'b', 'c', 'd'].map((name) => new Caller(name));
  assert.equal(table.join('k', a), false);
  const load = table.begin('k', a);
  assert.ok(table.join('k', b));
  table.asked(load);
  assert.ok(table.join('k', c) && table.join('k', d));
  return { table, load, a, b, c, d };
}

test('each ending gives the value only to callers for whom it is valid', () => {
  for (const [ending, have, readAgain] of [
    ['hit', 'ab', 'cd'],
    ['accepted', 'abcd', ''],
    ['refused', 'ab', 'cd'],
    ['unfilled', 'ab', 'cd'],
    ['unfenced', 'ab', 'cd'],
    ['failed', 'abcd', ''],
  ] as [LoadEnding, string, string][]) {
    const { table, load, c } = loadWithCallers();
    if (ending === 'accepted' || ending === 'refused') table.filling(load);
    const { callers, next } = table.settle(load, ending);
    assert.equal(names(callers), have, ending);
    assert.equal(names(next?.callers ?? []), readAgain, ending);
    assert.equal(c.load, next);
    assert.equal(table.size, next === undefined ? 0 : 1);
  }
});

test('first callers get the loaded value before the fill is answered', () => {
  const { table, load } = loadWithCallers();
  assert.equal(names(table.takeFirst(load)), 'ab');
  table.filling(load);
  assert.equal(names(table.settle(load, 'accepted').callers), 'cd');
});

test('callers that read again are first callers, and others can join them', () => {
  const { table, load } = loadWithCallers();
  const { next } = table.settle(load, 'hit');
  assert.ok(next !== undefined);
  assert.ok(table.join('k', new Caller('e')));
  table.asked(next);
  assert.ok(table.join('k', new Caller('f')));
  const settled = table.settle(next, 'hit');
  assert.equal(names(settled.callers), 'cde');
  assert.equal(names(settled.next?.callers ?? []), 'f');
});

test('no caller joins during a fill, and after a refused fill callers move to the newer load', () => {
  const { table, load } = loadWithCallers();
  table.filling(load);
  const late = new Caller('l');
  assert.equal(table.join('k', late), false);
  const newer = table.begin('k', late);
  assert.equal(table.settle(load, 'refused').next, undefined);
  table.asked(newer);
  assert.equal(names(table.settle(newer, 'hit').callers), 'lcd');
});

test('if the newer load has already asked its node, callers that read again get a load that others cannot join', () => {
  const { table, load } = loadWithCallers();
  table.filling(load);
  const newer = table.begin('k', new Caller('l'));
  table.asked(newer);
  const { next } = table.settle(load, 'refused');
  assert.ok(next !== undefined);
  const other = new Caller('m');
  assert.ok(table.join('k', other));
  assert.equal(other.load, newer);
  table.asked(next);
  const settled = table.settle(next, 'hit');
  assert.equal(names(settled.callers), 'cd');
  assert.equal(settled.next, undefined);
});

test('after an invalidation no caller joins the running load', () => {
  for (const invalidate of [
    (table: SingleFlight<Caller>) => table.invalidate('k'),
    (table: SingleFlight<Caller>) => table.invalidateWhere((key) => key === 'k'),
  ]) {
    const { table, load } = loadWithCallers();
    const other = table.begin('other', new Caller('o'));
    invalidate(table);
    assert.equal(table.join('k', new Caller('e')), false);
    assert.ok(table.join('other', new Caller('p')));
    const newer = table.begin('k', new Caller('e'));
    assert.equal(table.settle(load, 'failed').callers.length, 4);
    assert.ok(table.join('k', new Caller('f')), 'the end of the old one does not end the newer');
    assert.equal(newer.size, 2);
    assert.equal(other.size, 2);
  }
});

test('while no node answers, a key has one loader at a time, and callers that come while it runs share the next', () => {
  const table = new SingleFlight<Caller>();
  const ask = (name: string) => {
    const load = table.begin('k', new Caller(name));
    table.asked(load);
    return load;
  };
  const running = ask('a');
  assert.ok(table.unanswered(running));
  assert.equal(table.unanswered(ask('b')), false, 'its loader waits for its turn');
  table.loading(running);
  assert.equal(table.unanswered(ask('c')), false);
  table.invalidate('k');
  assert.equal(table.unanswered(ask('d')), false, 'also after a delete there is one loader');
  const { callers, next } = table.settle(running, 'unfenced');
  assert.equal(names(callers), 'ab');
  assert.ok(next?.isUnanswered);
  assert.equal(table.unanswered(ask('e')), false);
  table.loading(next);
  const last = table.settle(next, 'unfenced');
  assert.equal(names(last.callers), 'cde');
  assert.equal(last.next, undefined);
  assert.equal(table.size, 0);
});

test('a refresh is a load without callers, which others can join', () => {
  const table = new SingleFlight<Caller>();
  const load = table.refresh('k');
  assert.ok(load !== undefined && load.size === 0);
  assert.equal(table.refresh('k'), undefined);
  table.asked(load);
  table.filling(load);
  assert.deepEqual(table.settle(load, 'refused'), { callers: [], next: undefined });
  assert.equal(table.size, 0);
});

test('a caller that left is not settled, and leaves nothing in the table', () => {
  const { table, load, a, b, c, d } = loadWithCallers();
  for (const caller of [a, c, c]) table.leave(caller);
  assert.equal(load.size, 2);
  assert.deepEqual(table.settle(load, 'failed').callers, [b, d]);
  assert.ok(table.join('k', a) === false && a.load === undefined);
});

test('calls in the wrong order throw an InvariantError', () => {
  const { table, load, a } = loadWithCallers();
  assert.throws(() => table.asked(load), /asked twice/);
  assert.throws(() => table.settle(load, 'accepted'), /after it was sent/);
  assert.throws(() => table.begin('k', new Caller('x')), /could have joined/);
  assert.throws(() => table.join('k', a), /one load at a time/);
  table.settle(load, 'failed');
  assert.throws(() => table.settle(load, 'failed'), /ends once/);
  assert.throws(() => table.filling(load), /settled/);
});
