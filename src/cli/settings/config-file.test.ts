import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'vitest';
import { parseConfig, readConfigFile } from './config-file.js';

describe('the configuration file', () => {
  it('returns each value as a string, with its line number', () => {
    const source = '# a cache\nport = 7000\n\n"max-memory" = "2gb"\n  status = true # live\nx.y = 1\n';
    const { entries, problems } = parseConfig('a.toml', source);
    assert.deepEqual(entries, [
      { key: 'port', text: '7000', written: '7000', digits: '7000', place: 'a.toml:2' },
      { key: 'max-memory', text: '2gb', written: '"2gb"', place: 'a.toml:4' },
      { key: 'status', text: 'true', written: 'true', place: 'a.toml:5' },
    ]);
    assert.deepEqual(problems, [
      'a.toml:6: x is a table, which is not supported. Write one option per line, as key = "value", without sections.',
    ]);
  });

  it('rejects arrays, dates and tables', () => {
    const source = 'host = ["a"]\nport = 2020-01-01\n\n[clients]\nmax = 1\n[[x]]\n';
    const { problems } = parseConfig('a.toml', source);
    assert.deepEqual(
      problems.map((line) => line.slice(0, line.indexOf(', which is not supported'))),
      [
        'a.toml:1: host is an array',
        'a.toml:2: port is a date',
        'a.toml:4: clients is a table',
        'a.toml:6: x is an array',
      ],
    );
  });

  it('shows inf and nan as they are written', () => {
    const { entries } = parseConfig('a.toml', 'a = inf\nb = -inf\nc = nan\n');
    assert.deepEqual(
      entries.map(({ written }) => written),
      ['inf', '-inf', 'nan'],
    );
  });

  it('accepts keys such as __proto__', () => {
    const { entries } = parseConfig('a.toml', '__proto__ = 1\nconstructor = 2\n');
    assert.deepEqual(
      entries.map(({ key, place }) => [key, place]),
      [
        ['__proto__', 'a.toml:1'],
        ['constructor', 'a.toml:2'],
      ],
    );
  });

  it('reports the line and the column of invalid TOML', () => {
    const problemOf = (text: string) => parseConfig('a.toml', text).problems[0];
    assert.equal(problemOf('port = 1\nport = 2\n'), 'a.toml:2: port is set twice. Remove one of the lines.');
    assert.match(
      problemOf('bond 127.0.0.1'),
      /^a\.toml:1: The TOML at column 6 is invalid \(.+\)\. Write one option per line, as key = "value"\.$/,
    );
    assert.deepEqual(parseConfig('a.toml', 'port = \n').problems, [
      'a.toml:1: port has no value. Add a value, or remove the line.',
    ]);
  });

  it('repairs lines whose meaning is clear, and reports each', () => {
    const lines = [
      'max-memory = 512mb # half',
      'host = 10.0.0.1',
      'log-level = “warn”',
      "zone = ‘rack 1'",
      'status = yes',
      'password = hunter2',
      'pasword = hunter2',
      'idle-timeout: 5m',
      'max-clients 100',
      'data = "C:\\cache"',
      'port = 70000',
    ];
    const { entries, problems } = parseConfig('a.toml', lines.join('\r\n'));
    const [quotes, typographic] = [
      'needs quotes around its value',
      'has typographic quotes around its value',
    ];
    assert.deepEqual(problems, [
      `a.toml:1: max-memory ${quotes}. Write it as: max-memory = "512mb"`,
      `a.toml:2: host ${quotes}. Write it as: host = "10.0.0.1"`,
      `a.toml:3: log-level ${typographic}. Write it as: log-level = "warn"`,
      `a.toml:4: zone ${typographic}. Write it as: zone = "rack 1"`,
      `a.toml:5: status ${quotes}. Write it as: status = "yes"`,
      `a.toml:6: password ${quotes}. Write it as: password = "..."`,
      `a.toml:7: pasword ${quotes}. Write it as: pasword = "..."`,
      'a.toml:8: idle-timeout has no = before its value. Write it as: idle-timeout = "5m"',
      'a.toml:9: max-clients has no = before its value. Write it as: max-clients = 100',
      "a.toml:10: data has backslashes in double quotes. Write it as: data = 'C:\\cache'",
    ]);
    assert.deepEqual(entries.map(({ key, text, place }) => [key, text, place]).at(-1), [
      'port',
      '70000',
      'a.toml:11',
    ]);
    assert.equal(entries.length, lines.length);
  });

  it('accepts the line endings, non-breaking spaces and code fences that come from editors and web pages', () => {
    const source = 'port = 7000\nzone = "ä"\n';
    const same: readonly [what: string, text: string][] = [
      ['old line ends', source.replaceAll('\n', '\r')],
      ['spaces of web pages', source.replaceAll(' ', '\u00a0')],
      ['a fence of Markdown', `\`\`\`toml\n${source}\`\`\`\n`],
    ];
    for (const [what, text] of same) {
      const { entries, problems } = parseConfig('a.toml', text);
      assert.deepEqual([problems, entries.map(({ text }) => text)], [[], ['7000', 'ä']], what);
    }
    assert.equal(parseConfig('a.toml', 'join = ["a", "b:7000"]').entries[0].text, 'a,b:7000');
  });

  it('is read as UTF-8, unless a byte-order mark indicates UTF-16', () => {
    const folder = mkdtempSync(join(tmpdir(), 'nuthatch-config-'));
    const path = join(folder, 'a.toml');
    const source = '\ufeffzone = "ä"\r\n';
    try {
      for (const bytes of [Buffer.from(source), Buffer.from(source, 'utf16le')]) {
        writeFileSync(path, bytes);
        assert.deepEqual(
          readConfigFile(path).entries.map(({ key, text }) => [key, text]),
          [['zone', 'ä']],
        );
      }
      writeFileSync(path, Buffer.from(source.slice(1), 'latin1'));
      assert.deepEqual(readConfigFile(path).problems, [
        `${path}:1: The value of zone is not valid UTF-8. Save the file as UTF-8.`,
      ]);
      writeFileSync(path, Buffer.from('# Größe\nport = 7000\n', 'latin1'));
      assert.deepEqual([readConfigFile(path).problems, readConfigFile(path).entries.length], [[], 1]);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  it('reports a file that cannot be read', () => {
    assert.deepEqual(readConfigFile('/no/such/file.toml').problems, [
      'The configuration file /no/such/file.toml cannot be read (no such file or directory). Use the path of a readable TOML file.',
    ]);
    assert.match(readConfigFile('/').problems[0], /it is a directory/);
  });
});
