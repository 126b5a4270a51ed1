import assert from 'node:assert/strict';
import { dirname } from 'node:path';
import { test } from 'vitest';
import { withAclFile } from './acl.testkit.js';
import { parseAcl, readAclFile } from './acl-file.js';
import { digestOf, utf8Bytes } from './password.js';
import { userLine } from './rules.js';

const hash = (password: string): string => digestOf(utf8Bytes(password)).toString('hex');

function lineOf(rules: string): string {
  const { users, problems } = parseAcl(`user u ${rules}`, 'f');
  assert.deepEqual(problems, []);
  return [...users.values()].map(({ name, rules }) => userLine(name, rules))[0];
}

test('rules apply from left to right, and ACL LIST writes a line that means the same', () => {
  for (const [rules, listed] of [
    ['', 'off resetchannels -@all'],
    ['ON NoPass AllKeys AllChannels AllCommands', 'on nopass ~* &* +@all'],
    ['on nopass sanitize-payload ~* &* alldbs +@all', 'on nopass ~* &* +@all'],
    [`nopass >a >b >a #${hash('c').toUpperCase()} <b`, `off #${hash('a')} #${hash('c')} resetchannels -@all`],
    [`>a >b !${hash('a')}`, `off #${hash('b')} resetchannels -@all`],
    ['>a nopass resetpass', 'off resetchannels -@all'],
    ['%r~a %W~a %R~b %W~c &x &y', 'off ~a %R~b %W~c resetchannels &x &y -@all'],
    ['~a ~* &a &*', 'off ~* &* -@all'],
    ['~* resetkeys ~a &* resetchannels &b', 'off ~a resetchannels &b -@all'],
    [
      '+get +@all -@dangerous +INFO -info +config|get -debug',
      'off resetchannels +@all -@dangerous -info +config|get -debug',
    ],
    ['-xinfo|nosuch', 'off resetchannels -@all -xinfo|nosuch'],
    ['+@hash -acl|setuser -xinfo|help', 'off resetchannels -@all +@hash -acl|setuser -xinfo|help'],
    ['+select|0 +lpop -@JSON +debug|sleep', 'off resetchannels -@all +select|0 +lpop -@json +debug|sleep'],
    ['on >a ~* &* +@all reset +get', 'off resetchannels -@all +get'],
  ]) {
    assert.equal(lineOf(rules), `user u ${listed}`);
    assert.equal(lineOf(listed), `user u ${listed}`);
  }
});

test('the commands that only Redis 6 writes into its files are accepted', () => {
  assert.equal(lineOf('+post +host: -stralgo'), 'user u off resetchannels -@all +post +host: -stralgo');
});

test('a rule that is not supported or not valid is refused with its line number', () => {
  for (const [line, problem] of [
    ['user u (~a +get)', /Word 3 is refused. Selectors in parentheses are not supported/],
    ['user u on -select|1', /Word 4 .*"-select\|1" denies a first argument.* Use -select,/],
    ['user u db=1', /databases are not supported/],
    ['user u +hgetal', /Did you mean \+hgetall\?/],
    ['user u -@jsno', /Did you mean -@json\?/],
    ['user u +json.nosuch', /unknown command or category/],
    ['user u +xinfo|nosuch', /unknown command or category/],
    ['user u -flushal', /Did you mean -flushall\?/],
    ['user u -@dangerus', /Did you mean -@dangerous\?/],
    ['user u +config|nothing-like-it', /unknown command or category/],
    ['user u +', /unknown command or category/],
    ['user u nopas', /Did you mean nopass\?/],
    ['user u %X~a', /is not a key pattern/],
    ['user u %~a', /is not a key pattern/],
    ['user u ~ shop:*', /Word 4 .* without spaces/],
    ['user u > pw', /The password is empty/],
    ['user u ~* ~a', /"~a" has no effect after ~\*/],
    ['user u &* &a', /"&a" has no effect after &\*/],
    ['user u on # a comment', /A comment needs a line of its own/],
    ['user u <missing', /does not have the password/],
    [`user u ~${'x'.repeat(1025)}`, /at most 1024 bytes, but this one has 1025/],
    [`user u ${Array.from({ length: 1001 }, (_, i) => `~${i}`).join(' ')}`, /at most 1000 patterns/],
    [`user u ${Array.from({ length: 101 }, (_, i) => `>${i}`).join(' ')}`, /at most 100 passwords/],
    ['user first on', /"first" is defined twice/],
    ['user', /must begin with the word user and the name/],
    ['user >pw on', /must begin with the word user and the name/],
    ['requirepass pw', /must begin with the word user/],
  ] as const) {
    const { problems } = parseAcl(`# A comment\n\nuser first\n${line}\n`, 'users.acl');
    assert.equal(problems.length, 1, line);
    assert.match(problems[0], /^users\.acl:4: /);
    assert.match(problems[0], problem);
  }
});

test('a line that probably does not mean what its author intended gets a warning', () => {
  for (const [line, warning] of [
    ['user u on >"pw" +get', /^f:1: The quotes in word 4 count/],
    ["user u on >pw %R~'shop:*'", /quotes in word 5/],
    [utf8Bytes('user u on >pw\u00a0~shop:*'), /Word 4 contains a no-break space/],
    ['user u on >pw ~ +get', /The pattern in word 5 is empty/],
    ['user Default off', /is not the user default/],
    ['user u >pw +get', /does not say on/],
    ['user u on +get', /has no password/],
    ['user u on >pw nopass', /accepts any password/],
    ["user default off\nuser u on nopass >it's ~a*\nuser open on nopass", /^$/],
  ] as const)
    assert.match(parseAcl(line, 'f').warnings.join(), warning);
});

test('all problems are named at once, also within a line', () => {
  const { problems } = parseAcl('user a -flushal (~a +get) nopas +get -@dangerus\nuser b +gett\nuser a', 'f');
  assert.deepEqual(
    problems.map((problem) => /^f:\d: \w+ \w+/.exec(problem)?.[0]),
    ['f:1: Word 3', 'f:1: Word 4', 'f:1: Word 6', 'f:1: Word 8', 'f:2: Word 3', 'f:3: The user'],
  );
});

test('one warning names what the file allows and Nuthatch lacks', () => {
  const { problems, warnings } = parseAcl(
    'user a on >pw +llen +get +@list +xinfo|stream +@read -lolwut\nuser b on >pw +llen +JSON.GET +lpop -lpop -@json',
    'f',
  );
  assert.deepEqual(problems, []);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /^f allows .* not have: "llen", "@list", "xinfo\|stream", "json.get"\. /);
});

test('the hash of an empty password gets a warning, however many other warnings there are', () => {
  const others = Array.from({ length: 100 }, (_, i) => `user u${i}\n`).join('');
  const { warnings } = parseAcl(
    `${others}user a on >pw #${hash('').toUpperCase()}\nuser b on #${hash('\n')}`,
    'f',
  );
  assert.match(warnings[0], /^f has the hash of an empty password for "a", "b", /);
});

test('a problem never shows a password', () => {
  for (const rules of ['hunter2', '>"my hunter2"', '<hunter2', '#hunter2', '> +hunter2', '# -hunter2']) {
    const { problems } = parseAcl(`user u on ${rules}`, 'f');
    assert.equal(problems.length, 1);
    assert.doesNotMatch(problems[0], /hunter2/);
  }
});

test('the file may have the encodings and line breaks that editors save', async () => {
  const text = '# Users\r\n\tuser  zoë\ton >voilà ~café:* \r\n\r\n';
  const utf16 = Buffer.from(`\ufeff${text}`, 'utf16le');
  for (const content of [
    text,
    `\ufeff${text}`,
    text.replaceAll('\n', ''),
    utf16,
    Buffer.from(utf16).swap16(),
  ]) {
    const { users, problems } = await withAclFile(content, readAclFile);
    assert.deepEqual(problems, []);
    assert.deepEqual(
      [...users.values()].map(({ name, rules }) => userLine(name, rules)),
      [utf8Bytes(`user zoë on #${hash('voilà')} ~café:* resetchannels -@all`)],
    );
  }
});

test('a file that is missing, empty, too large or a directory is refused', async () => {
  const problemOf = (path: string): string => readAclFile(path).problems.join();
  assert.match(
    await withAclFile('', (path) => problemOf(`${path}.gone`)),
    /gone cannot be read \(no such file\)/,
  );
  assert.match(await withAclFile('', (path) => problemOf(dirname(path))), /is not a regular file/);
  assert.match(await withAclFile('# Nobody\n', problemOf), /defines no user/);
  assert.match(await withAclFile('#'.repeat(300_000), problemOf), /has 300000 bytes, but .* at most 262144/);
  assert.equal((await withAclFile('x\n'.repeat(1000), readAclFile)).problems.length, 51);
});
