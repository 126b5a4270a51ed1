import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import {
  choice,
  duration,
  file,
  host,
  integer,
  type Kind,
  memory,
  nodeAddresses,
  outputLimit,
  port,
  secret,
  size,
  toggle,
} from './option-kinds.js';

const MB = 1024 * 1024;

function reads<T>(kind: Kind<T>, pairs: readonly (readonly [text: string, value: T])[]): void {
  for (const [text, value] of pairs) assert.deepEqual(kind.parse(text), { value }, text);
}

/** Asserts that each string is rejected with the expected message, and that the message says what to use instead. */
function refuses(kind: Kind<unknown>, pairs: readonly (readonly [text: string, problem: RegExp])[]): void {
  for (const [text, expected] of pairs) {
    const parsed = kind.parse(text);
    assert.ok('problem' in parsed, text);
    assert.match(parsed.problem, expected, text);
    assert.match(parsed.problem, /\. Use .+\.$/, text);
  }
}

describe('kinds of options', () => {
  it('parses lists of node addresses', () => {
    const two = ['10.0.0.1', '10.0.0.2'].map((host) => ({ host, port: 6379, busPort: 16_379 }));
    const texts = [
      '10.0.0.1,10.0.0.2',
      ' 10.0.0.1, 10.0.0.2 ',
      '10.0.0.1 10.0.0.2',
      '10.0.0.1 , 10.0.0.2 , ',
    ];
    reads(
      nodeAddresses(),
      texts.map((text) => [text, two]),
    );
    refuses(nodeAddresses(), [['10.0.0.1,,10.0.0.2', /not a valid node address/]]);
  });

  it('parses sizes', () => {
    const kind = size({ min: 1024, max: 1024 * MB }, { auto: 0, off: -1 });
    reads(kind, [
      ['1024', 1024],
      ['1kb', 1024],
      [' 512MB ', 512 * MB],
      ['512 mb', 512 * MB],
      ['512mib', 512 * MB],
      ['1gb', 1024 * MB],
      ['2k', 2000],
      ['1g', 1e9],
      ['4096b', 4096],
      ['1.5mb', 1.5 * MB],
      ['1.0001kb', 1024],
      ['auto', 0],
      ['OFF', -1],
    ]);
    refuses(kind, [
      ['', /is not a size/],
      ['12zz', /is not a size\. Use a size from 1kb to 1gb, or auto, or off/],
      ['mb', /is not a size/],
      ['-5mb', /is not a size/],
      ['1e3', /is not a size/],
      ['0x10', /is not a size/],
      ['1mb 2mb', /is not a size/],
      ['0', /is too small/],
      ['1023', /is too small/],
      ['2gb', /is too large/],
      ['constructor', /is not a size/],
    ]);
  });

  it('parses memory limits as a size or a percentage', () => {
    const kind = memory({ min: 2 * MB, max: 1024 * MB });
    reads(kind, [
      ['50%', { percent: 50 }],
      ['1%', { percent: 1 }],
      ['100%', { percent: 100 }],
      ['1gb', { bytes: 1024 * MB }],
      ['512MB', { bytes: 512 * MB }],
      ['512 MiB', { bytes: 512 * MB }],
      ['50 %', { percent: 50 }],
    ]);
    refuses(kind, [
      ['0%', /is out of range/],
      ['101%', /is out of range/],
      ['1.5%', /is not a size/],
      ['1mb', /is too small/],
    ]);
  });

  it('parses durations', () => {
    const kind = duration('ms', { min: 0, max: 86_400_000 }, { off: 0 });
    reads(kind, [
      ['0', 0],
      ['off', 0],
      ['250ms', 250],
      ['10s', 10_000],
      ['1.5s', 1500],
      ['5m', 300_000],
      ['1h', 3_600_000],
      ['1d', 86_400_000],
      ['2000us', 2],
      ['10 seconds', 10_000],
      ['5 MIN', 300_000],
      ['1hr', 3_600_000],
      ['none', 0],
      ['Disabled', 0],
    ]);
    refuses(kind, [
      ['10', /is not a duration with a unit\. Use a duration such as 250ms, 10s or 5m, up to 1d, or off/],
      ['-1s', /is not a duration/],
      ['1w', /is not a duration/],
      ['2d', /is too large/],
      ['1us', /is more precise than this option allows/],
      ['0.0001ms', /is more precise than this option allows/],
    ]);
    reads(duration('us', { min: 0, max: 1e9 }, { off: -1 }), [
      ['10ms', 10_000],
      ['7us', 7],
      ['off', -1],
    ]);
  });

  it('parses integers and ports', () => {
    reads(integer({ min: 1, max: 100 }), [
      ['1', 1],
      ['+100', 100],
    ]);
    refuses(integer({ min: 1, max: 100 }), [
      ['0', /is too small\. Use a whole number from 1 to 100/],
      ['101', /is too large/],
      ['1.5', /is not a whole number/],
      ['ten', /is not a whole number/],
      ['99999999999999999999', /is too large/],
    ]);
    reads(port(), [
      ['0', 0],
      ['65535', 65_535],
    ]);
    refuses(port({ auto: -1 }), [['none', /is not a whole number/]]);
    refuses(port(), [
      ['65536', /is too large\. Use a port from 1 to 65535, or 0 for any free port/],
      ['http', /is not a whole number/],
    ]);
  });

  it('parses hosts', () => {
    const names = ['127.0.0.1', '::1', '0.0.0.0', '::', 'localhost', 'cache-1.example.com', 'fe80::1%eth0'];
    reads(
      host(),
      names.map((name) => [name, name]),
    );
    refuses(host(), [
      ['', /is not a valid address/],
      ['256.1.1.1', /is not a valid address/],
      ['1.2.3', /is not a valid address/],
      ['[localhost]', /is not a valid address/],
      ['[::1]:6379', /is not a valid address/],
      ['a_b', /is not a valid address/],
      ['127.0.0.1:6379', /is not a valid address/],
      ['-x', /is not a valid address/],
    ]);
  });

  it('parses choices', () => {
    reads(choice(['warn', 'json'], { warning: 'warn' }), [
      ['json', 'json'],
      ['JSON ', 'json'],
      ['Warning', 'warn'],
    ]);
    refuses(choice(['auto', 'human', 'json']), [
      ['xml', /is not a valid choice\. Use auto, human or json/],
      ['constructor', /is not a valid choice/],
    ]);
  });

  it('parses booleans', () => {
    for (const text of ['true', 'YES', 'on', '1']) reads(toggle(), [[text, true]]);
    for (const text of ['false', 'no', 'off', '0']) reads(toggle(), [[text, false]]);
    refuses(toggle(), [['maybe', /Use true or false/]]);
  });

  it('parses paths and secrets', () => {
    reads(file(), [['/etc/x.toml', '/etc/x.toml']]);
    refuses(file(), [[' ', /is not a valid path/]]);
    reads(secret(), [[' s e cret ', ' s e cret ']]);
    refuses(secret(), [['', /is empty/]]);
    assert.equal(secret().format('s3cret'), '(hidden)');
  });

  it('parses output buffer limits', () => {
    reads(outputLimit(), [
      ['32mb 8mb 60s', { hardBytes: 32 * MB, softBytes: 8 * MB, softSeconds: 60 }],
      ['0 1kb 1m', { hardBytes: 0, softBytes: 1024, softSeconds: 60 }],
      ['1mb 1mb 0', { hardBytes: MB, softBytes: MB, softSeconds: 0 }],
      ['off', { hardBytes: 0, softBytes: 0, softSeconds: 0 }],
      ['OFF', { hardBytes: 0, softBytes: 0, softSeconds: 0 }],
      ['none', { hardBytes: 0, softBytes: 0, softSeconds: 0 }],
    ]);
    refuses(outputLimit(), [
      ['32mb', /is not a valid output limit/],
      ['32mb 8mb 60', /is not a valid output limit/],
      ['32mb lots 60s', /is not a valid output limit/],
      ['1mb 1mb 500ms', /has a duration that is not a whole number of seconds/],
      ['1mb 1mb 0.0000001s', /has a duration that is not a whole number of seconds/],
      ['1mb 8mb 60s', /has a hard limit that is lower than its soft limit/],
      ['32mb 8mb 60s 1', /is not a valid output limit/],
    ]);
  });
});
