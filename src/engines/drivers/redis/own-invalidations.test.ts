import assert from 'node:assert/strict';
import { test } from 'vitest';
import { OwnInvalidations } from './own-invalidations.js';

interface Stage {
  readonly own: OwnInvalidations;
  readonly unreliable: () => number;
}

function staged(): Stage {
  let count = 0;
  const own = new OwnInvalidations(() => count++);
  return { own, unreliable: () => count };
}

test('on Redis 7 and Valkey, the push after the reply is our own, but the next push for the key is not', () => {
  const { own, unreliable } = staged();
  own.wrote('k');
  assert.equal(own.isOwn(['k']), true);
  assert.equal(own.isOwn(['k']), false);
  own.wrote('other');
  assert.equal(own.isOwn(['other']), true);
  assert.equal(unreliable(), 0);
});

test('on Redis 6.2, a push before the reply may be our own, but a push after it is from another client', () => {
  const { own, unreliable } = staged();
  assert.equal(own.isOwn(['k']), false);
  own.wrote('k');
  assert.equal(own.isOwn(['k']), false, 'somebody deleted it');
  own.wrote('k');
  assert.equal(own.isOwn(['k']), false);
  assert.equal(unreliable(), 0);
});

test('a push before the reply can be an eviction of this key or of another one', () => {
  const { own, unreliable } = staged();
  assert.equal(own.isOwn(['k']), false);
  own.wrote('k');
  assert.equal(own.isOwn(['k']), false, 'it may be of others: a value is read once more');
  assert.equal(own.isOwn(['other']), false);
  own.wrote('k');
  assert.equal(own.isOwn(['k']), true);
  assert.equal(own.isOwn(['x']), false);
  own.answered();
  own.wrote('x');
  assert.equal(own.isOwn(['x']), true);
  assert.equal(unreliable(), 0);
});

test('a server that does not report a write immediately is considered unreliable', () => {
  for (const next of ['an answer', 'a write', 'another key', 'everything']) {
    const { own, unreliable } = staged();
    own.wrote('k');
    if (next === 'an answer') own.answered();
    else if (next === 'a write') own.wrote('other');
    else assert.equal(own.isOwn(next === 'everything' ? null : ['other']), false);
    assert.equal(unreliable(), 1, next);
  }
  const { own, unreliable } = staged();
  own.wrote('k');
  own.reset();
  own.answered();
  assert.equal(unreliable(), 0, 'the connection broke');
});
