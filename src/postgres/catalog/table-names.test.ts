import assert from 'node:assert/strict';
import { serialize } from 'node:v8';
import { gzipSync } from 'node:zlib';
import { test } from 'vitest';
import { structuredSerializer } from '../../client/index.js';
import { tableNamesIn, tableNamesRecord } from './table-names.pure.js';

test('the names of tables are found in the output of any serializer that does not compress', () => {
  const tables = ['public.users', 'a b.Größe "1=2" \\'].map((name, at) => ({ oid: 16385 + at, name }));
  const record = tableNamesRecord(tables);
  const namesIn = (data: string | Uint8Array) => [...tableNamesIn(Buffer.from(data).toString('latin1'))];
  for (const data of [record, JSON.stringify(record), structuredSerializer.encode(record), serialize(record)])
    assert.deepEqual(
      namesIn(data),
      tables.map(({ oid, name }) => [oid, name]),
    );
  assert.deepEqual([namesIn(gzipSync(record.repeat(9))), namesIn(' 1=%zz ')], [[], []]);
});
