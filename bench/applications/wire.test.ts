import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { test } from 'vitest';
import { needlessReads, purposeOf } from './statements.js';
import { Recording } from './wire.js';

const MARK = 'SELECT pg_logical_emit_message(true, $1, $2)';
const READ = 'SELECT * FROM users WHERE id = $1';

test('a named statement keeps its text when it is run without Parse', () => {
  const { recording, roundTrip } = connection('nuthatch');
  roundTrip([parse('mark', MARK), bind('mark', 'a'), SYNC]);
  roundTrip([parse('', 'SELECT pg_current_snapshot()'), bind('', ''), SYNC]);
  assert.deepEqual(recording.take().map(purposeOf), ['mark', 'snapshot']);
  roundTrip([bind('mark', 'b'), SYNC]);
  assert.deepEqual(recording.take().map(purposeOf), ['mark']);
});

test('each statement of a round trip counts, and a read that an analysis parses is not a read', () => {
  const { recording, roundTrip } = connection('shop');
  roundTrip([parse('', `SET transaction_isolation = 'read committed'`), bind('', ''), parse('', READ), SYNC]);
  roundTrip([parse('', READ), bind('', '1'), SYNC]);
  roundTrip([message('Q', 'BEGIN\0')], 'T');
  roundTrip([parse('', READ), bind('', '1'), SYNC], 'T');
  roundTrip([message('Q', 'COMMIT\0')]);
  const purposes = ['analysis', 'analysis', 'read', 'write', 'read in a transaction', 'write'];
  assert.deepEqual(recording.take().map(purposeOf), purposes);
});

test('a read is needless only if its values and its result are the same as the last time', () => {
  const { recording, roundTrip } = connection('shop');
  roundTrip([parse('', READ), bind('', '1'), SYNC], 'I', 'Ann');
  roundTrip([parse('user', READ), bind('user', '2'), SYNC], 'I', 'Ann');
  roundTrip([bind('user', '1'), SYNC], 'I', 'Ann');
  roundTrip([bind('user', '1'), SYNC], 'I', 'Bob');
  const statements = recording.take();
  assert.deepEqual([...needlessReads(statements)], [statements[2]]);
});

const SYNC = message('S', '');
const parse = (name: string, text: string): Buffer => message('P', `${name}\0${text}\0\0\0`);
const bind = (name: string, values: string): Buffer => message('B', `\0${name}\0${values}`);

function message(type: string, body: string): Buffer {
  const bytes = Buffer.from(`${type}0000${body}`);
  bytes.writeInt32BE(bytes.length - 1, 1);
  return bytes;
}

function connection(applicationName: string) {
  const socket = new Duplex({ read() {}, write: (_bytes, _encoding, done) => done() });
  const recording = new Recording(socket as Socket);
  const roundTrip = (messages: Buffer[], status = 'I', row = ''): void => {
    for (const one of messages) socket.write(one);
    socket.push(Buffer.concat([message('D', row), message('Z', status)]));
  };
  roundTrip([Buffer.from(`application_name\0${applicationName}\0`)]);
  return { recording, roundTrip };
}
