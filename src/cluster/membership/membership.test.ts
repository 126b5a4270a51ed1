import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { clusterOf, nodeOf } from '../topology.testkit.js';
import { Membership } from './membership.js';

test('every member learns of a shutdown, even if none of them passes the news on', () => {
  const self = nodeOf('n01');
  const others = clusterOf(1, 1, 12).nodes.filter(({ node }) => node !== self.node);
  const members = new Map(
    others.map((one) => [one.node, new Membership({ self: one, random: new Random(1) })]),
  );
  const silent = { send() {}, note() {}, persist() {}, sendAfterPersist() {} };
  const leaving = new Membership({ self, random: new Random(1) });
  for (const other of others)
    leaving.receive(
      other,
      { kind: 'swim/gossip', news: [{ ...other, state: 'alive', assertion: 0 }] },
      silent,
    );
  for (const member of members.values())
    member.receive(self, { kind: 'swim/gossip', news: [{ ...self, state: 'alive', assertion: 0 }] }, silent);

  leaving.leave({ ...silent, send: (to, message) => members.get(to)?.receive(self, message, silent) });
  assert.deepEqual(
    [...members.values()].map((member) => member.stateOf(self)),
    Array(11).fill('left'),
  );
});
