import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { destinationOf, targetOfPasted } from '../setup/database-url.js';
import { parseConnectionString } from './connection-string.pure.js';
import { type Target, targetOfOption } from './connection-target.js';

test('a URL that pg can read reaches it unchanged', () => {
  for (const [url, address] of [
    ['postgres://app:p@s,s@DB/shop?sslmode=require&channel_binding=require', 'db:5432'],
    ['postgres://db:6000?schema=a&user=a@b&options=-c+a=1,2', 'db:6000'],
    ['postgres://app@db/my@shop?sslmode=verify-ca&sslrootcert=system.pem#note', 'db:5432'],
    ['postgres://app@/shop?host=/run/postgresql&port=7', '/run/postgresql:7'],
  ])
    assert.deepEqual(targetOfOption(url), { addresses: [address], urls: [[url]], ignored: [], foreign: [] });
});

test('a URL with a raw slash in its password is refused', () => {
  for (const password of ['/hunter', '12/hunter', 'a@b/hunter'])
    assert.match(String(targetOfOption(`postgres://app:${password}@db/shop`)), /Encode characters/);
});

test('sslmode has the meaning of pg in any URL, and that of psql in pairs', () => {
  const queriesOf = (text: string): string[][] =>
    (targetOfOption(text) as Target).urls.map((urls) => urls.map((url) => new URL(url).search));
  assert.deepEqual(queriesOf('postgres://a:1#2@db1,db2/shop?sslmode=require'), [
    ['?sslmode=require'],
    ['?sslmode=require'],
  ]);
  assert.deepEqual(queriesOf('host=db sslmode=require'), [['?sslmode=no-verify']]);
  assert.deepEqual(queriesOf('host=db ssl=true'), [['?sslmode=no-verify']]);
  assert.deepEqual(queriesOf('host=db'), [['?sslmode=no-verify', '?sslmode=disable']]);
  assert.deepEqual(queriesOf('postgres://db?sslrootcert=system'), [['?sslmode=verify-full']]);
});

test('any password survives its quoting or its encoding', () => {
  const passwordIn = (text: string): unknown =>
    Object(parseConnectionString(text)).parameters.get('password');
  const survives = (password: string): void => {
    assert.equal(passwordIn(`host = db password='${password.replace(/['\\]/g, '\\$&')}'user=a`), password);
    assert.equal(passwordIn(`password=${password.replace(/['\\ ]/g, '\\$&')} user=a`), password);
    assert.equal(
      passwordIn(`postgres://a:${password.replace(/[%/@]/g, encodeURIComponent)}@db/shop`),
      password,
    );
  };
  fc.assert(fc.property(fc.string({ minLength: 1 }), survives), { numRuns: 1_000 });
});

test('a refusal names its cause, and no piece of a password', () => {
  for (const [given, problem] of [
    ['mysql://app:hunter@db/shop', /must look like/],
    ['postgres://app:12/hunter@db/shop', /Encode characters/],
    ['postgres://app:a@hunter?b@db/shop', /Encode characters/],
    ['hots=db password=hunter', /the keyword hots,/],
    ['password=a hunter=b', /unknown keyword after the password/],
    ["host=db password='hunter", /from its host on/],
    ['service=shop', /pg_service.conf is not read/],
    ['host=db hostaddr=127.0.0.1', /has hostaddr beside host/],
    ['host=db sslpassword=hunter channel_binding=require', /has channel_binding and sslpassword, which/],
    ['host=a,b,c port=1,2', /one for each host/],
    ['port=hunter', /not a number/],
    ['sslmode=hunter', /sslmode other than/],
    ['dbname=a#b', /name of the database/],
  ] as const) {
    const refusal = String(targetOfPasted(given));
    assert.match(refusal, problem);
    assert.doesNotMatch(refusal, /hunter/);
  }
});

test("the URL of the reader keeps the address, and nothing of the user's", () => {
  for (const [given, address, notes] of [
    [
      ` 'postgresql://app:p@ss@db:6000?supa=x&socket_timeout=1&password=x&hunter=2&sslmode=disable' `,
      'db:6000/its%20own',
      /^psql does not accept supa= or socket_timeout= in/,
    ],
    [
      'export DATABASE_URL="postgres://app@[::1]?sslmode=require&user=a@b"',
      '[::1]/its%20own?sslmode=verify-full',
      /^$/,
    ],
    ['postgres://app:x@/shop?host=/run/postgresql', '%2Frun%2Fpostgresql/its%20own', /^$/],
    ['host=a,b port=1,2 sslrootcert=system sslkey=mine', 'a:1,b:2/its%20own?sslmode=verify-full', /^$/],
    ['postgres://db?sslmode=disable&channel_binding=require', 'db/its%20own', /not support channel_binding/],
  ] as const) {
    const target = targetOfPasted(given) as Target;
    const destination = destinationOf(target, target.urls[0][0], 'its own');
    assert.equal(destination.address, address);
    assert.match(destination.notes.join(), notes);
  }
});
