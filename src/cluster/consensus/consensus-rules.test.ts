import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { firstCells } from './cells.testkit.js';
import { isKind, type Mail, RegisterTable, set, settle, voters } from './consensus-table.testkit.js';

testRule('persist-after-answer', 'a voter answers only when the accepted value is on disk', () => {
  const table = new RegisterTable('abc');
  const a = table.begin('abc');
  const b = table.seat('b');
  table.cutOff('c');
  b.isDiskHeld = true;
  a.propose(set(0, 0, 1));
  table.pass(1000);
  assert.equal(b.register.accepted?.version, 2);
  assert.equal(a.register.committed?.version, 1);
  b.isDiskHeld = false;
  table.pass(500);
  assert.equal(a.register.committed?.version, 2);
});

testRule('commit-by-one-set', 'a change of voters needs a majority of the old and of the new voters', () => {
  for (const isLost of [({ to }: Mail) => to === 'b' || to === 'c', ({ to }: Mail) => to === 'd']) {
    const table = new RegisterTable('abcd');
    const a = table.begin('abc');
    table.isLost = isLost;
    a.propose(voters(1, 'd'));
    table.deliver();
    assert.equal(a.register.committed?.version, 1);
    table.join();
    table.pass(1000);
    assert.equal(table.seat('d').register.committed?.version, 2);
  }
});

testRule('no-prevote', 'a node that returns after a long cut does not disturb the leader', () => {
  const table = new RegisterTable('abc');
  const a = table.begin('abc');
  const { term } = a.register;
  table.cutOff('c');
  table.pass(20_000);
  table.join();
  table.pass(1000);
  assert.equal(table.leaders(), 'a');
  assert.equal(a.register.term, term);
});

testRule(
  'prevote-despite-leader',
  'a node that hears all others but the leader does not disturb the leader either',
  () => {
    const table = new RegisterTable('abc');
    const a = table.begin('abc');
    const { term } = a.register;
    table.isLost = ({ from, to }) => from === 'a' && to === 'c';
    table.pass(20_000);
    assert.equal(a.register.term, term);
  },
);

testRule(
  'no-check-quorum',
  'a leader that receives nothing from other nodes steps down, although they receive its messages',
  () => {
    const table = new RegisterTable('abc');
    table.begin('abc');
    table.isLost = ({ to }) => to === 'a';
    table.pass(6000);
    assert.match(table.leaders(), /^[bc]$/);
  },
);

testRule('no-gate', 'a voter keeps a value that it may not accept yet, until it may', () => {
  const table = new RegisterTable('abc');
  const a = table.begin('abc');
  const [, b, c] = table.seats;
  b!.isOpen = false;
  c!.isOpen = false;
  a.propose(set(0, 0, 1));
  table.pass(1000);
  assert.equal(b!.register.pending?.version, 2);
  assert.equal(b!.register.accepted?.version, 1);
  assert.equal(a.register.committed?.version, 1);
  const publications: Mail[] = [];
  table.isLost = (mail) => isKind('register/publish')(mail) && publications.push(mail) > 0;
  table.pass(1000);
  assert.equal(publications.length, 0, 'the leader does not send the value again meanwhile');
  b!.isOpen = true;
  table.pass(50);
  assert.equal(a.register.committed?.version, 2);
  // A committed value binds this voter, too.
  assert.equal(c!.register.committed?.version, 2);
  assert.equal(c!.register.pending, undefined);
});

testRule('publish-without-asking', 'the leader checks a change right before it publishes it', () => {
  const table = new RegisterTable('abc');
  const a = table.begin('abc');
  a.verdict = 'wait';
  a.propose(set(0, 0, 1));
  table.pass(1000);
  assert.equal(a.register.committed?.version, 1);
  a.verdict = { refuse: 'the primary is back' };
  table.pass(50);
  assert.deepEqual(a.outcomes(), [{ kind: 'refused', version: 1, why: 'the primary is back' }]);
  a.verdict = 'wait';
  a.propose(set(0, 0, 1));
  table.pass(6000);
  assert.equal(a.outcomes()[0]?.kind, 'refused');
});

testRule('any-cluster', 'if two clusters are created over the same nodes, only one is committed', () => {
  const table = new RegisterTable('abc');
  const [a, b, c] = table.seats;
  a!.begin(firstCells('one', ['a', 'b', 'c'], ['a', 'b', 'c']));
  b!.begin(firstCells('two', ['a', 'b', 'c'], ['a', 'b', 'c']));
  a!.tick();
  table.pass(5000);
  assert.equal(c!.register.committed?.clusterId, 'one');
  assert.equal(b!.register.committed, undefined);
  assert.equal(b!.register.accepted?.clusterId, 'two');
});

testRule(
  'replaced-voters-count',
  'after a voter was replaced, the cluster survives the loss of the next one, and a restart of all others',
  () => {
    for (const isRestarted of [false, true]) {
      const table = new RegisterTable('abcd');
      const a = table.begin('abc');
      table.seat('c').isUp = false;
      a.propose(voters(1, 'abd'));
      table.pass(1000);
      a.propose(settle(2));
      table.pass(1000);
      assert.equal(a.register.committed?.version, 3);
      a.isUp = false;
      if (isRestarted) for (const id of 'bd') table.seat(id).restart();
      table.pass(6000);
      assert.match(table.leaders(), /^[bd]$/);
      const leader = table.seat(table.leaders());
      leader.propose(set(0, 0, 1));
      table.pass(1000);
      assert.equal(leader.register.committed?.version, 4);
    }
  },
);

testRule(
  ['answer-of-any-term', 'derive-uncommitted'],
  'an acceptance of an older term does not commit a value',
  () => {
    const table = new RegisterTable('abc');
    const a = table.begin('abc');
    table.cutOff('c');
    a.propose(set(0, 0, 1));
    table.deliver(isKind('register/publish'));
    table.mail = [];
    a.restart();
    assert.equal(a.disk?.accepted?.position.version, 2);
    table.isLost = isKind('register/publish');
    table.pass(4000);
    assert.ok(a.register.role === 'leader' || table.seat('b').register.role === 'leader');
    assert.equal(a.register.committed?.version ?? 1, 1);
    table.join();
    table.pass(1000);
    for (const { register } of table.seats) assert.equal(register.committed?.version, 2);
  },
);

testRule(
  'pending-outlives-term',
  'a value that waited since an older term is not accepted in a newer one',
  () => {
    const table = new RegisterTable('abc');
    const a = table.begin('abc');
    const b = table.seat('b');
    b.isOpen = false;
    table.isLost = ({ to }) => to === 'c';
    a.propose(set(0, 0, 1));
    table.deliver();
    assert.equal(b.register.pending?.version, 2);
    const term = a.register.term + 1;
    b.receive('c', {
      kind: 'register/vote',
      committed: undefined,
      term,
      accepted: { term: term - 1, version: 1 },
    });
    assert.equal(b.disk?.votedFor, 'c');
    b.isOpen = true;
    b.tick();
    assert.equal(b.register.accepted?.version, 1);
  },
);

testRule('proposal-of-any-term', 'a proposal that arrives late is not applied in a later term', () => {
  const table = new RegisterTable('abc');
  table.begin('abc');
  const c = table.seat('c');
  c.propose(set(0, 0, 1));
  const late = table.mail.find(isKind('register/propose'))!;
  table.mail = [];
  table.seat('a').restart();
  table.pass(5000);
  const leader = table.seat(table.leaders());
  leader.receive('c', late.message);
  table.pass(100);
  assert.equal(leader.register.committed?.version, 1);
});

testRule('proposes-to-leader-only', 'a proposal reaches a leader that only other voters can reach', () => {
  const table = new RegisterTable('abc');
  const a = table.begin('abc');
  table.isLost = ({ from, to }) => from !== 'b' && to !== 'b';
  table.seat('c').propose(set(0, 0, 1));
  table.pass(600);
  assert.equal(table.leaders(), 'a');
  assert.equal(
    a.register.committed?.version,
    2,
    'the proposal is applied once, although it arrived several times',
  );
});

testRule('no-handover', 'a leader that resigns is replaced at once', () => {
  const table = new RegisterTable('abc');
  const a = table.begin('abc');
  a.resign();
  table.deliver();
  assert.match(table.leaders(), /^[bc]$/);
});

testRule(
  'broken-disk-promises',
  'a node whose disk failed neither votes nor accepts values, but still learns committed ones',
  () => {
    const table = new RegisterTable('abc');
    const a = table.begin('abc');
    a.breakDisk();
    assert.equal(a.register.role, 'follower');
    table.pass(5000);
    assert.match(table.leaders(), /^[bc]$/);
    table.seat(table.leaders()).propose(set(0, 0, 1));
    table.pass(500);
    assert.equal(a.register.committed?.version, 2);
    assert.equal(a.register.accepted?.version, 1);
    a.isDiskBroken = false;
    table.pass(3000);
    table.seat(table.leaders()).propose(set(0, 1, 2));
    table.pass(500);
    assert.equal(a.register.accepted?.version, 3, 'the node tries to write to its disk again');
  },
);

test('a leader whose disk fails finishes its publication, and hands over to a voter whose disk works', () => {
  const table = new RegisterTable('abcde');
  const a = table.begin('abcde');
  a.isDiskBroken = true;
  table.seat('b').isDiskBroken = true;
  a.propose(set(0, 0, 1));
  // No time passes, so no election timeout can help.
  table.deliver();
  assert.deepEqual(a.outcomes(), [{ kind: 'done', version: 2 }]);
  assert.match(table.leaders(), /^[cde]$/);
});

test('a leader whose disk fails steps down even if the others cannot commit its publication', () => {
  const table = new RegisterTable('abc');
  const a = table.begin('abc');
  table.cutOff('c');
  a.isDiskBroken = true;
  a.propose(set(0, 0, 1));
  table.pass(500);
  assert.equal(a.register.role, 'follower');
  for (const { register } of table.seats) assert.equal(register.committed?.version, 1);
});

testRule('learner-stands', 'a node without a vote never leads', () => {
  const table = new RegisterTable('abcd');
  table.begin('abc');
  for (let round = 0; round < 5; round++) {
    const leader = table.seat(table.leaders());
    leader.isUp = false;
    table.pass(1000);
    table.seat('d').tick();
    assert.ok(!['pre-candidate', 'candidate', 'leader'].includes(table.seat('d').register.role));
    table.pass(3000);
    assert.notEqual(table.leaders(), 'd');
    leader.isUp = true;
    leader.restart();
    table.pass(500);
  }
});

testRule('vote-twice', 'a voter has one vote per term', () => {
  const table = new RegisterTable('abc');
  table.begin('abc');
  askForVote(table, 'a', 9);
  askForVote(table, 'c', 9);
  const answers = table.mail.filter(isKind('register/vote-answer')).map(({ message }) => message);
  assert.deepEqual(
    answers.map((answer) => 'isGranted' in answer && answer.isGranted),
    [true, false],
  );
});

testRule('ignore-last-accepted', 'a candidate that lacks the last accepted value gets no vote', () => {
  const table = new RegisterTable('abc');
  table.begin('abc');
  askForVote(table, 'c', 0);
  assert.notEqual(table.seat('b').disk?.votedFor, 'c');
});

testRule('accept-older-term', 'messages of a leader of an older term are refused', () => {
  const table = new RegisterTable('abc');
  const a = table.begin('abc');
  table.isLost = ({ to }) => to === 'c';
  askForVote(table, 'c', 9);
  a.propose(set(0, 0, 1));
  table.deliver(isKind('register/publish'));
  assert.equal(table.seat('b').register.accepted?.version, 1);
});

testRule(
  'elect-by-one-set',
  'while voters change, a leader needs votes of a majority of the old and of the new voters',
  () => {
    const table = new RegisterTable('abcd');
    const a = table.begin('abc');
    a.propose(voters(1, 'd'));
    table.pass(500);
    assert.equal(table.seat('d').register.committed?.version, 2);
    table.cutOff('d');
    table.pass(6000);
    assert.notEqual(table.seat('d').register.role, 'leader');
  },
);

testRule('repeat-applies-twice', 'a repeated proposal is applied once', () => {
  const table = new RegisterTable('abc');
  const a = table.begin('abc');
  table.seat('c').propose(set(0, 0, 1));
  const { message } = table.mail.find(isKind('register/propose')) as Mail;
  table.deliver();
  a.propose(set(0, 1, 0));
  table.deliver();
  a.receive('c', message);
  table.deliver();
  assert.deepEqual(a.register.committed?.cells, [0, 0, 0, 0]);
});

/** In the next term. */
function askForVote(table: RegisterTable, candidate: string, acceptedTerm: number): void {
  const accepted = { term: acceptedTerm, version: 1 };
  const term = table.seat('a').register.term + 1;
  table.seat('b').receive(candidate, { kind: 'register/vote', committed: undefined, term, accepted });
}

test('a committed value binds a voter only once the voter has accepted it, which a slow disk can delay', () => {
  const table = new RegisterTable('abc');
  const a = table.begin('abc');
  const c = table.seat('c');
  c.isDiskHeld = true;
  for (let from = 0; from < 20; from++) {
    a.propose(set(0, from, from + 1));
    table.pass(100);
  }
  const { committed, accepted, binding } = c.register;
  assert.equal(committed?.version, 21);
  assert.ok((accepted?.version ?? 0) < 21, 'the disk of the voter is too slow');
  assert.equal(binding?.value.version, accepted?.version);
  c.isDiskHeld = false;
  table.pass(100);
  assert.equal(c.register.binding?.value.version, 21);
});

test('proposals to a dead leader end as unknown when the node hears from the next leader', () => {
  const table = new RegisterTable('abc');
  const a = table.begin('abc');
  const c = table.seat('c');
  c.propose(set(0, 0, 1));
  a.isUp = false;
  table.pass(5000);
  assert.match(JSON.stringify(c.outcomes()), /"unknown","why":"term 1 is over"/);
});
