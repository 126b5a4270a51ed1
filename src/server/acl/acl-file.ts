/**
 * Reads an ACL file in the format of Redis, in which each line is `user NAME RULE...`. Empty lines and lines that begin
 * with `#` are skipped.
 */
import { readFileSync, statSync } from 'node:fs';
import { quotedKey } from '../observe/quoting.js';
import { utf8Bytes } from './password.js';
import { applyRule } from './rules.js';
import { DEFAULT_USER, noRules, User } from './user.js';

/** The file is read while clients wait. This is room for about a thousand users. */
const MAX_FILE_BYTES = 256 * 1024;
const MAX_MESSAGES = 20;

export interface AclFile {
  readonly users: ReadonlyMap<string, User>;
  /** Each problem begins with the path, and with the line number if it concerns a line. */
  readonly problems: readonly string[];
  /** The lines that are valid, but probably do not mean what their author intended. */
  readonly warnings: readonly string[];
}

export function readAclFile(path: string): AclFile {
  const refuse = (problem: string): AclFile => ({
    users: new Map(),
    problems: [`${path} ${problem}`],
    warnings: [],
  });
  try {
    const stats = statSync(path);
    // Reading a pipe would block the node.
    if (!stats.isFile()) return refuse('is not a regular file. Use the path of an ACL file.');
    if (stats.size > MAX_FILE_BYTES)
      return refuse(`has ${stats.size} bytes, but an ACL file can have at most ${MAX_FILE_BYTES}.`);
    const file = parseAcl(byteStringOf(readFileSync(path)), path);
    // An editor may have emptied the file in order to write it. Loading it would disconnect all users.
    if (file.users.size + file.problems.length > 0) return file;
    return refuse('defines no user. Add a line such as: user shop on >PASSWORD ~shop:* +@all -@dangerous');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === undefined) throw error;
    const reasons: Readonly<Record<string, string>> = { ENOENT: 'no such file', EACCES: 'permission denied' };
    return refuse(`cannot be read (${reasons[code] ?? code}). Use the path of a readable ACL file.`);
  }
}

export function parseAcl(text: string, path: string): AclFile {
  const users = new Map<string, User>();
  const problems: string[] = [];
  const warnings: string[] = [];
  for (const [index, line] of text.split(/\r\n?|\n/).entries()) {
    const words = line.split(/[ \t]+/).filter((word) => word !== '');
    if (words.length === 0 || words[0].startsWith('#')) continue;
    const user = parseUser(words, users);
    const place = `${path}:${index + 1}:`;
    if (typeof user === 'string') problems.push(`${place} ${user}`);
    else {
      users.set(user.name, user);
      for (const mistake of likelyMistakes(words, user)) warnings.push(`${place} ${mistake}`);
    }
  }
  return { users, problems: problems.slice(0, MAX_MESSAGES), warnings: warnings.slice(0, MAX_MESSAGES) };
}

/** Returns the user, or the first problem of the line. A word is named by its position, because it may be a password. */
function parseUser(words: readonly string[], earlier: ReadonlyMap<string, User>): User | string {
  const [keyword, name] = words;
  if (keyword.toLowerCase() !== 'user' || name === undefined || /^[>#~%&+]/.test(name))
    return 'The line must begin with the word user and the name of the user.';
  if (earlier.has(name))
    return `The user ${quotedKey(name)} is defined twice. Put all of its rules on one line.`;
  const rules = noRules();
  for (let i = 2; i < words.length; i++) {
    const problem = applyRule(rules, words[i]);
    if (problem !== undefined) return `Word ${i + 1} is refused. ${problem}`;
  }
  return new User(name, rules);
}

function* likelyMistakes(words: readonly string[], { name, rules }: User): Generator<string> {
  for (const [i, word] of words.entries()) {
    if (/^[^"']{0,4}(["']).*\1$/.test(word))
      yield `The quotes in word ${i + 1} count as part of it. Remove them if that is not intended.`;
    if (word.includes(utf8Bytes('\u00a0')))
      yield `Word ${i + 1} contains a no-break space, which does not separate words. Use an ordinary space.`;
  }
  const has = (rule: RegExp): boolean => words.slice(2).some((word) => rule.test(word));
  if (name !== DEFAULT_USER && name.toLowerCase() === DEFAULT_USER)
    yield 'Names are case-sensitive, so this is not the user default.';
  if (!has(/^(on|off)$/i)) yield 'The user is turned off, because the line does not say on.';
  if (rules.isEnabled && rules.passwords?.length === 0)
    yield 'The user cannot log in, because it has no password.';
  if (rules.passwords === undefined && has(/^[>#]/))
    yield 'The user accepts any password, because of nopass.';
}

/** Clients send UTF-8, so UTF-16 is converted. Any other file keeps its bytes, apart from a byte-order mark. */
function byteStringOf(file: Buffer): string {
  const bytes = file.toString('latin1');
  const encoding = bytes.startsWith('\xff\xfe') ? 'utf-16le' : bytes.startsWith('\xfe\xff') ? 'utf-16be' : '';
  return encoding === ''
    ? bytes.replace(/^\xef\xbb\xbf/, '')
    : utf8Bytes(new TextDecoder(encoding).decode(file));
}
