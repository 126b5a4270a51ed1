import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { LoadEnding } from './load-ending.pure.js';
import { type Load, type LoadCaller, SingleFlight } from './single-flight.pure.js';

class Caller implements LoadCaller<Caller> {
  load: Load<Caller> | undefined = undefined;
  isFirst = false;
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }
}

const names = (callers: Iterable<Caller>) => [...callers].map(({ name }) => name).join('');

/** Creates a load of 'k'. The callers a and b join before the node is asked, and c and d join afterwards. */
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

test('a change that the server reports closes a load only once that has its answer', () => {
  const { table, load } = loadWithCallers();
  table.invalidateIfLoading('k');
  assert.equal(table.join('k', new Caller('e')), true);
  load.isLoading = true;
  table.invalidateIfLoading('k');
  assert.equal(table.join('k', new Caller('f')), false);
});

test('however a load ends, only the callers for which its value is valid receive it', () => {
  for (const [ending, have, readAgain] of [
    ['hit', 'ab', 'cd'],
    ['waited', 'ab', 'cd'],
    ['stale', 'ab', 'cd'],
    ['accepted', 'abcd', ''],
    ['refused', 'ab', 'cd'],
    ['bypassed', 'ab', 'cd'],
    ['unanswered', 'ab', 'cd'],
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

test('first callers receive the loaded value without waiting for the fill', () => {
  const { table, load } = loadWithCallers();
  assert.equal(names(table.takeFirst(load)), 'ab');
  table.filling(load);
  assert.equal(names(table.settle(load, 'accepted').callers), 'cd');
});

test('callers that read again become first callers of a new load, which others can join', () => {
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
    assert.ok(table.join('k', new Caller('f')), 'settling the old load does not affect the newer one');
    assert.equal(newer.size, 2);
    assert.equal(other.size, 2);
  }
});

test('while no node answers, one loader runs per key, and callers that arrive meanwhile share the next run', () => {
  const table = new SingleFlight<Caller>();
  const ask = (name: string) => {
    const load = table.begin('k', new Caller(name));
    table.asked(load);
    return load;
  };
  const running = ask('a');
  assert.ok(table.unanswered(running));
  assert.equal(table.unanswered(ask('b')), false, 'the second loader has to wait');
  table.loading(running);
  assert.equal(table.unanswered(ask('c')), false);
  table.invalidate('k');
  assert.equal(table.unanswered(ask('d')), false, 'there is still only one loader after a delete');
  const { callers, next } = table.settle(running, 'unanswered');
  assert.equal(names(callers), 'ab');
  assert.ok(next?.isUnanswered);
  assert.equal(table.unanswered(ask('e')), false);
  table.loading(next);
  const last = table.settle(next, 'unanswered');
  assert.equal(names(last.callers), 'cde');
  assert.equal(last.next, undefined);
  assert.equal(table.size, 0);
});

test('a caller that is separated from a load has one that nobody can join', () => {
  const table = new SingleFlight<Caller>();
  const caller = new Caller('a');
  const shared = table.begin('k', caller);
  const own = table.separate(shared, undefined);
  assert.deepEqual([shared.callers, shared.hasLostOwner], [[], true]);
  table.settle(shared, 'hit');
  assert.equal(table.join('k', new Caller('b')), false);
  assert.deepEqual(table.settle(own, 'refused'), { callers: [caller], next: undefined });
  assert.equal(table.size, 0);
});

test('a caller that has left receives no result and is removed from the table', () => {
  const { table, load, a, b, c, d } = loadWithCallers();
  for (const caller of [a, c, c]) table.leave(caller);
  assert.equal(load.size, 2);
  assert.deepEqual(table.settle(load, 'failed').callers, [b, d]);
  assert.ok(table.join('k', a) === false && a.load === undefined);
});

test('calls in the wrong order throw an InvariantError', () => {
  const { table, load, a } = loadWithCallers();
  assert.throws(() => table.asked(load), /Cannot ask the node for the key 'k' in the stage 'asked'/);
  assert.throws(() => table.settle(load, 'accepted'), /cannot be accepted before it is sent/);
  assert.throws(() => table.begin('k', new Caller('x')), /could have joined/);
  assert.throws(() => table.join('k', a), /one load at a time/);
  table.settle(load, 'failed');
  assert.throws(() => table.settle(load, 'failed'), /already been settled/);
  assert.throws(() => table.filling(load), /settled/);
});
