import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Block } from '../../base/index.js';
import { READY, type Reply, ReplyReader } from '../../resp/index.js';
import { ClientError } from '../errors/errors.js';
import { jsonSerializer, type Serializer } from '../values/serializer.js';
import type { Answer } from './answer.js';
import { type EngineListener, returnAnswer, silentListener } from './engine.js';
import { LeaseReplyPool } from './lease-reply.js';

const NODE = 3;

function hostWithStamps(): EngineListener {
  let stamp = 40;
  return {
    ...silentListener,
    stamp: (node) => {
      assert.equal(node, NODE);
      return ++stamp;
    },
  };
}

/** A serializer that leaves bytes unchanged. */
const plainBytes: Serializer = {
  name: 'bytes',
  reads: 'bytes',
  encode: (value) => value as Uint8Array,
  decode: (data) => data,
};

function wire(items: readonly (string | number | null)[]): string {
  const parts = items.map((item) => {
    if (item === null) return '_\r\n';
    return typeof item === 'number' ? `:${item}\r\n` : `$${Buffer.byteLength(item)}\r\n${item}\r\n`;
  });
  return `*${items.length}\r\n${parts.join('')}`;
}

/** Decodes a reply as a connection would, from chunks that are split at the given positions. */
function read(replies: LeaseReplyPool, bytes: string, cuts: readonly number[] = []): Answer {
  const call = replies.next('k', 200, returnAnswer);
  assert.equal(call.deadlineMs, 200);
  const { decode, take } = call;
  assert.ok(decode !== undefined && take !== undefined);
  const reader = ReplyReader.of(decode);
  const buffer = Buffer.from(bytes);
  const ends = [...cuts.map((cut) => cut % buffer.length), buffer.length].sort((a, b) => a - b);
  let from = 0;
  for (const end of ends) {
    // Each chunk has its own buffer, which becomes invalid afterwards like a real read buffer.
    const chunk = Buffer.from(buffer.subarray(from, end));
    from = end;
    reader.feed(new Block(chunk), 0, chunk.length);
    const result = reader.next();
    chunk.fill(0);
    if (result === READY) return take(reader.reply as Reply<unknown>);
  }
  throw new Error(reader.error);
}

const nothing = {
  isThere: false,
  value: undefined,
  valueBytes: 0,
  ms: 0,
  loadMs: 0,
  token: undefined,
  leaseMs: 0,
  holder: 0,
  error: '',
  node: NODE,
  staleMs: undefined,
  tags: undefined,
  confirmer: undefined,
};
const entry = { ...nothing, isThere: true, value: { a: 'ä' }, valueBytes: 10 };
const value = '{"a":"ä"}';

/** Replies from a primary that holds its write lease. */
const leased: readonly [items: (string | number | null)[], expected: Omit<Answer, 'stamp'>][] = [
  [['hit', value, 500, 12], { ...entry, status: 'hit', ms: 500, loadMs: 12 }],
  [['hit', value, -1, 0], { ...entry, status: 'hit', ms: Number.POSITIVE_INFINITY }],
  [['hit', null, 500, 12], { ...nothing, status: 'hit', isThere: true, ms: 500, loadMs: 12 }],
  [['hit', 'null', 500, 12], { ...entry, status: 'hit', value: null, valueBytes: 4, ms: 500, loadMs: 12 }],
  [
    ['hit', 'set by others', 1, 0],
    { ...entry, status: 'hit', value: 'set by others', valueBytes: 13, ms: 1 },
  ],
  [
    ['refresh', value, 7, 12, 'aa.0.0.1'],
    { ...entry, status: 'refresh', ms: 7, loadMs: 12, token: 'aa.0.0.1' },
  ],
  [['refresh', value, 7, 12, null], { ...entry, status: 'refresh', ms: 7, loadMs: 12 }],
  [
    ['refresh', null, 7, 12, '17'],
    { ...nothing, status: 'refresh', isThere: true, ms: 7, loadMs: 12, token: '17' },
  ],
  [['refresh', null, 7, 12, null], { ...nothing, status: 'refresh', isThere: true, ms: 7, loadMs: 12 }],
  [
    ['refresh', 'null', 7, 12, null],
    { ...entry, status: 'refresh', value: null, valueBytes: 4, ms: 7, loadMs: 12 },
  ],
  [['refresh', value, 7, 12, 50], { ...entry, status: 'refresh', ms: 7, loadMs: 12, leaseMs: 50 }],
  [
    ['refresh', null, 7, 12, 50],
    { ...nothing, status: 'refresh', isThere: true, ms: 7, loadMs: 12, leaseMs: 50 },
  ],
  [['stale', value, 7, 12, 4_000], { ...entry, status: 'stale', ms: 7, loadMs: 12, leaseMs: 4_000 }],
  [['stale', null, 7, 12, 0], { ...nothing, status: 'stale', isThere: true, ms: 7, loadMs: 12 }],
  [['load', 'aa.0.0.1', 5_000], { ...nothing, status: 'load', token: 'aa.0.0.1', leaseMs: 5_000 }],
  [['load', null, 50], { ...nothing, status: 'load', leaseMs: 50 }],
  [['load', null, 0], { ...nothing, status: 'load' }],
  [['wait', 4_999], { ...nothing, status: 'wait', leaseMs: 4_999 }],
  [['failed', 'no dätabase'], { ...nothing, status: 'failed', error: 'no dätabase' }],
  [
    ['failed', 'no database', value, 7, 12],
    { ...entry, status: 'failed', error: 'no database', ms: 7, loadMs: 12 },
  ],
  [
    ['failed', 'no database', null, 7, 12],
    { ...nothing, status: 'failed', isThere: true, error: 'no database', ms: 7, loadMs: 12 },
  ],
  [['miss'], { ...nothing, status: 'miss' }],
];
const cases: typeof leased = [
  ...leased,
  ...leased.map(([items, expected]) => [[...items, 17], { ...expected, staleMs: 17 }] as const),
  // The script for Redis also identifies the load in progress.
  [['wait', 4_999, null, 81], { ...nothing, status: 'wait', leaseMs: 4_999, holder: 81 }],
  [
    ['stale', null, 7, 0, 9, null, 81],
    { ...nothing, status: 'stale', isThere: true, ms: 7, leaseMs: 9, holder: 81 },
  ],
] as typeof leased;

test('consecutive replies are decoded correctly, wherever their chunks are split', () => {
  const replies = new LeaseReplyPool(jsonSerializer, hostWithStamps(), NODE);
  let stamp = 40;
  const order = fc.array(
    fc.record({ which: fc.nat(cases.length - 1), cuts: fc.array(fc.nat(), { maxLength: 4 }) }),
  );
  fc.assert(
    fc.property(order, (steps) => {
      for (const { which, cuts } of steps) {
        const [items, expected] = cases[which];
        assert.deepEqual(read(replies, wire(items), cuts), { ...expected, stamp: ++stamp });
      }
    }),
    { examples: [[cases.map((_, which) => ({ which, cuts: [] }))]] },
  );
});

test('a reply that was abandoned halfway does not affect the next one', () => {
  const replies = new LeaseReplyPool(jsonSerializer, hostWithStamps(), NODE);
  const [items, expected] = cases[0];
  const bytes = Buffer.from(wire(items));
  for (let end = 1; end < bytes.length; end++) {
    const { decode } = replies.next('k', 200, returnAnswer);
    const reader = ReplyReader.of(decode as NonNullable<typeof decode>);
    reader.feed(new Block(bytes), 0, end);
    reader.next();
    const { stamp, ...answer } = read(replies, wire(items));
    assert.ok(stamp > 0);
    assert.deepEqual(answer, expected);
  }
});

test('a serializer that reads bytes receives a clone that stays valid', () => {
  const replies = new LeaseReplyPool(plainBytes, hostWithStamps(), NODE);
  for (const cuts of [[], [9, 20]]) {
    const first = read(replies, wire(['hit', 'one', 5, 0]), cuts);
    read(replies, wire(['hit', 'two', 5, 0]), cuts);
    assert.deepEqual(first.value, new Uint8Array(Buffer.from('one')));
  }
  const absent = read(replies, wire(['refresh', null, 7, 12, 'aa.0.0.1']));
  assert.equal(absent.token, 'aa.0.0.1');
});

test('an invalid reply is a protocol error', () => {
  const replies = new LeaseReplyPool(jsonSerializer, hostWithStamps(), NODE);
  const wrong = [
    '+OK\r\n',
    ':1\r\n',
    '*0\r\n',
    wire([1, 2]),
    wire(['hot', value, 1, 1]),
    wire(['hits']),
    wire(['wait']),
  ];
  wrong.push(wire(['hit', value, 'x', 1]), wire(['load', 'token']), wire(['failed', 'e', value, 1, 'x']));
  for (const bytes of wrong) {
    assert.throws(
      () => read(replies, bytes),
      (error) =>
        error instanceof ClientError && error.code === 'PROTOCOL' && /^The server sent /.test(error.message),
      bytes,
    );
  }
});
