import assert from 'node:assert/strict';
import fc from 'fast-check';
import { beforeAll, test } from 'vitest';
import { isRefusal } from '../../../../topology/index.js';
import { LoopWorld } from './agent-loops.testkit.js';
import { readEnvelope } from './agent-message.js';

interface Said {
  readonly kind: string;
  readonly text: string;
}

/** Messages of three nodes that create a cluster, fail over, refuse and leave; some of each kind. */
const said: Said[] = [];
const SOME_OF_EACH = 4;

beforeAll(async () => {
  const world = await LoopWorld.begun();
  const [n1, n2, n3] = [...world.nodes.values()];
  assert.ok(n1 !== undefined && n2 !== undefined && n3 !== undefined);
  const late = world.start('n4');
  const node = late.self;
  for (const { loop } of [n1, n2, n3]) {
    loop.propose([{ kind: 'settle-voters', voterVersion: 9, reason: 'to be refused' }], () => {});
  }
  await world.until(() => n1.topology?.nodes.some((one) => one.node === node.node) === true);
  const writer = world.writer ?? assert.fail();
  writer.loop.release();
  await world.until(() => world.writer !== undefined);
  // While isolated it probes through others; then it is back.
  n3.isUp = false;
  await world.until(() => n1.loop.status().members.some(({ state }) => state === 'suspect'));
  n3.isUp = true;
  // Its main thread hangs.
  n2.isMainHung = true;
  for (let ticks = 0; ticks < 100; ticks++) await world.tick();
  const leader = [n1, n2, n3].find(({ loop }) => loop.status().role === 'leader') ?? assert.fail();
  leader.loop.leave();
  leader.isUp = false;
  await world.until(() => [n1, n2, n3].some((one) => one !== leader && one.loop.status().role === 'leader'));
  const counts = new Map<string, number>();
  for (const { text } of world.said) {
    const { kind } = (JSON.parse(text) as { body: { kind: string } }).body;
    const count = counts.get(kind) ?? 0;
    counts.set(kind, count + 1);
    if (count < SOME_OF_EACH) said.push({ kind, text });
  }
  // Also the last whole topologies and diffs, and claims of a hung main thread.
  for (const word of ['"content"', '"isHung"'])
    for (const { text } of world.said.filter((one) => one.text.includes(word)).slice(-SOME_OF_EACH))
      said.push({ kind: 'news', text });
});

test('messages of each kind are read unchanged', () => {
  const kinds = new Set(said.map(({ kind }) => kind));
  for (const kind of [
    'swim/ping',
    'swim/ack',
    'swim/ask',
    'swim/gossip',
    'swim/exchange',
    'register/pre-vote',
    'register/pre-vote-answer',
    'register/vote',
    'register/vote-answer',
    'register/publish',
    'register/accepted',
    'register/check',
    'register/check-answer',
    'register/fetch',
    'register/committed',
    'register/propose',
    'register/outcome',
    'register/stand',
    'lease/heartbeat',
    'lease/answer',
    'lease/release',
  ])
    assert.ok(kinds.has(kind), `no message of the kind ${kind} was sent`);
  assert.ok(said.some(({ text }) => text.includes('"kind":"patch"')));
  assert.ok(said.some(({ text }) => text.includes('"kind":"whole"')));
  assert.ok(said.some(({ text }) => text.includes('"isHung":true')));
  for (const { text } of said) {
    const envelope = readEnvelope(JSON.parse(text));
    assert.ok(!isRefusal(envelope), `${isRefusal(envelope) ? envelope.refused : ''}: ${text}`);
    assert.deepEqual(JSON.parse(JSON.stringify(envelope)), JSON.parse(text));
  }
});

/** The paths to all values without further values inside. */
function* leavesOf(value: unknown, way: readonly string[] = []): Generator<readonly string[]> {
  if (typeof value !== 'object' || value === null) yield way;
  else for (const [name, part] of Object.entries(value)) yield* leavesOf(part, [...way, name]);
}

function replaced(value: unknown, [name, ...way]: readonly string[], by: unknown): unknown {
  if (name === undefined) return by;
  const copy: Record<string, unknown> | unknown[] = Array.isArray(value)
    ? [...value]
    : { ...(value as object) };
  (copy as Record<string, unknown>)[name] = replaced((value as Record<string, unknown>)[name], way, by);
  return copy;
}

const garbage = [null, [], {}, { a: 1 }, [[1]], '?'.repeat(5_000)];

test('a message with any part replaced by garbage is refused', () => {
  for (const { text } of said) {
    const message: unknown = JSON.parse(text);
    for (const way of leavesOf(message)) {
      for (const by of garbage) {
        // Diffs and changes are validated again when they are applied. Here only their types count.
        if ((way.includes('diff') || way.includes('changes')) && typeof by === 'string') continue;
        const envelope = readEnvelope(replaced(message, way, by) as object);
        assert.ok(
          isRefusal(envelope),
          `accepted with ${way.join('.')} = ${JSON.stringify(by).slice(0, 40)}: ${text}`,
        );
        assert.ok(envelope.refused.length < 500, envelope.refused);
      }
    }
  }
});

test('invalid numbers, unknown fields and contradictions are refused', () => {
  const of = (kind: string): { body: Record<string, unknown> } =>
    JSON.parse(said.find((one) => one.kind === kind)?.text ?? assert.fail(kind));
  const refuses = (kind: string, part: object, why: RegExp): void => {
    const { body, ...rest } = of(kind);
    const envelope = readEnvelope({ ...rest, body: { ...body, ...part } });
    assert.match(isRefusal(envelope) ? envelope.refused : 'the message was accepted', why);
  };
  for (const number of [-1, 1.5, 2 ** 60])
    refuses('swim/ack', { sequence: number }, /is not an integer of 0 or more/);
  refuses('swim/ack', { more: 1 }, /has the unknown field "more"/);
  refuses('swim/ask', { target: '@10.0.0.1:80' }, /is not a node id/);
  refuses('swim/ack', { life: 'x' }, /is not an incarnation/);
  refuses(
    'register/publish',
    { position: { term: 1, version: 9_999 } },
    /version 9999 has a value of version/,
  );
  refuses('register/publish', { base: { version: 9_999, voterSets: [] } }, /was derived from version 9999/);
  refuses('register/pre-vote', { kind: 'register/none' }, /has the unknown kind "register\/none"/);
  refuses('register/pre-vote', { kind: '__proto__' }, /has the unknown kind "__proto__"/);
  const { body } = of('swim/exchange') as { body: { news: { host: string }[] } };
  refuses('swim/exchange', { news: [{ ...body.news[0], host: 'a b' }] }, /has the host "a b"/);
});

test('any input is decoded or refused', () => {
  fc.assert(
    fc.property(fc.nat(), fc.nat(), fc.jsonValue(), (which, where, by) => {
      const message: unknown = JSON.parse(said[which % said.length]?.text ?? assert.fail());
      const ways = [...leavesOf(message)];
      const way = ways[where % ways.length] ?? [];
      const cut = way.slice(0, 1 + (where % Math.max(1, way.length)));
      const envelope = readEnvelope(Object(replaced(message, cut, by)));
      assert.ok(isRefusal(envelope) || envelope.body.kind.includes('/'));
    }),
    { numRuns: 500 },
  );
});
