import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NearTickets } from './near-race-guard.pure.js';

test('invalidating a key also invalidates the tickets for other keys in its bucket', () => {
  const tickets = new NearTickets(1);
  const ticket = tickets.draw();
  assert.ok(tickets.isGood(ticket, 'a', 0));
  tickets.noteKey('b');
  assert.ok(!tickets.isGood(ticket, 'a', 0));
  assert.ok(tickets.isGood(tickets.draw(), 'a', 0));
  tickets.verify();
});

test('a ticket can be invalid for one node and valid for another', () => {
  const tickets = new NearTickets(64);
  const ticket = tickets.draw();
  tickets.noteNode(3);
  assert.ok(!tickets.isGood(ticket, 'a', 3));
  assert.ok(tickets.isGood(ticket, 'a', 2));
  tickets.noteAll();
  assert.ok(!tickets.isGood(ticket, 'a', 2));
});

test('all kinds of keys are spread evenly over the buckets', () => {
  const shapes: ((n: number) => string)[] = [
    (n) => `user:${n}`,
    (n) => `${n}:profile`,
    (n) => `/products/${n.toString(36)}.html`,
    (n) => String.fromCharCode(0x4e00 + n),
  ];
  for (const shape of shapes) {
    const tickets = new NearTickets(1024);
    const counts = new Uint32Array(1024);
    for (let n = 0; n < 16_384; n++) counts[tickets.bucketOf(shape(n))]++;
    // The average is 16 keys per bucket. With a random hash, the chance of more than 40 is about 1 in 100,000.
    assert.ok(Math.max(...counts) <= 40, `${shape(1)}: ${Math.max(...counts)} keys in a bucket`);
  }
});
