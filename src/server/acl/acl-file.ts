/**
 * Reads an ACL file in the format of Redis, in which each line is `user NAME RULE...`. Empty lines and lines that begin
 * with `#` are skipped.
 */
import { readFileSync, statSync } from 'node:fs';
import { quotedKey } from '../quoting.js';
import { allowedButMissing } from './command-rules.js';
import { digestOf, Password, utf8Bytes } from './password.js';
import { applyRule } from './rules.js';
import { DEFAULT_USER, noRules, User, type UserRules } from './user.js';

/** The file is read while clients wait. This is room for about a thousand users. */
const MAX_FILE_BYTES = 256 * 1024;
/** These limits bound the length of the report, and the time that it takes to look for similar names. */
const MAX_PROBLEMS = 50;
const MAX_LINE_WARNINGS = 20;
const MAX_LISTED_NAMES = 30;

const NO_BREAK_SPACE = utf8Bytes('\u00a0');
/** `sha256sum` prints these for an unset variable, after `printf` and after `echo`. */
const EMPTY_HASHES = ['', '\n'].map((bytes) => Password.ofBytes(bytes).hash);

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
    const file = parseOnce(byteStringOf(readFileSync(path)), path);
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

let lastParsed: { readonly key: string; readonly file: AclFile } | undefined;

/** A reload first checks the file and then applies it, and a reload for a certificate finds the file unchanged. */
function parseOnce(text: string, path: string): AclFile {
  const key = digestOf(text).toString('hex') + path;
  if (lastParsed?.key !== key) lastParsed = { key, file: parseAcl(text, path) };
  return lastParsed.file;
}

export function parseAcl(text: string, path: string): AclFile {
  const users = new Map<string, User>();
  const problems: string[] = [];
  const warnings: string[] = [];
  for (const [index, line] of text.split(/\r\n?|\n/).entries()) {
    const words = line.match(/[^ \t]+/g);
    if (words === null || words[0].startsWith('#')) continue;
    const place = `${path}:${index + 1}:`;
    const rules = noRules();
    const problemsBefore = problems.length;
    const nameProblem = nameProblemOf(words, users);
    for (const problem of nameProblem === undefined ? applyRules(rules, words) : [nameProblem]) {
      if (problems.length === MAX_PROBLEMS)
        return { users, problems: [...problems, `${place} There are more problems from here on.`], warnings };
      problems.push(`${place} ${problem}`);
    }
    if (nameProblem !== undefined) continue;
    const user = new User(words[1], rules);
    users.set(user.name, user);
    if (problems.length > problemsBefore || warnings.length === MAX_LINE_WARNINGS) continue;
    for (const mistake of likelyMistakes(words, user))
      if (warnings.push(`${place} ${mistake}`) === MAX_LINE_WARNINGS) break;
  }
  return { users, problems, warnings: [...fileWarnings([...users.values()], path), ...warnings] };
}

function nameProblemOf(
  [keyword, name]: readonly string[],
  earlier: ReadonlyMap<string, User>,
): string | undefined {
  if (keyword.toLowerCase() !== 'user' || name === undefined || /^[>#~%&+]/.test(name))
    return 'The line must begin with the word user and the name of the user.';
  if (earlier.has(name))
    return `The user ${quotedKey(name)} is defined twice. Put all of its rules on one line.`;
  return undefined;
}

/** Applies the rules of a line, and yields their problems. A word is named by its position, because it may be a password. */
function* applyRules(rules: UserRules, words: readonly string[]): Generator<string> {
  for (let i = 2; i < words.length; i++) {
    const word = words[i];
    const problem = applyRule(rules, word);
    if (problem === undefined) continue;
    yield `Word ${i + 1} is refused. ${problem}`;
    // The words that follow may be a comment, a password after a stray space, or the rest of a selector.
    if (word === '#') return;
    if (/^[<>!]$/.test(word)) i++;
    if (word.startsWith('(')) while (i < words.length && !words[i].endsWith(')')) i++;
  }
}

/** Yields one warning for each kind of finding, however many users it concerns. */
function* fileWarnings(users: readonly User[], path: string): Generator<string> {
  const unprotected = users.filter(({ rules }) =>
    rules.passwords?.some(({ hash }) => EMPTY_HASHES.includes(hash)),
  );
  if (unprotected.length > 0)
    yield `${path} has the hash of an empty password for ${listed(unprotected.map(({ name }) => name))}, so anyone can guess it. An unset variable produces this hash. Replace it with the hash of a real password.`;
  const missing = new Set<string>();
  for (const { rules } of users) for (const name of allowedButMissing(rules)) missing.add(name);
  if (missing.size > 0)
    yield `${path} allows commands that Nuthatch does not have: ${listed([...missing])}. These rules have no effect, and a client that sends such a command gets an error.`;
}

function listed(names: readonly string[]): string {
  const more = names.length - MAX_LISTED_NAMES;
  return names.slice(0, MAX_LISTED_NAMES).map(quotedKey).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

function* likelyMistakes(words: readonly string[], { name, rules }: User): Generator<string> {
  for (const [i, word] of words.entries()) {
    if (/^[^"']{0,4}(["']).*\1$/.test(word))
      yield `The quotes in word ${i + 1} count as part of it. Remove them if that is not intended.`;
    if (/^(%[RW]+~|~|&)$/i.test(word))
      yield `The pattern in word ${i + 1} is empty. An unset variable may be the cause.`;
    if (word.includes(NO_BREAK_SPACE))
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
