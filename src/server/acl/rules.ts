/**
 * Applies the ACL rules of Redis to a user, and writes a user's rules back as text. A rule that Nuthatch cannot honor
 * is refused. The few rules that hold without any effort are accepted, such as `sanitize-payload`, because Redis writes
 * them into every ACL file.
 */
import { nearestName } from '../../base/index.js';
import { quotedKey } from '../quoting.js';
import { changeCommands } from './command-rules.js';
import { Password } from './password.js';
import { Access, noRules, type UserRules } from './user.js';

/** Every key of every command may be compared with each pattern. */
const MAX_PATTERNS = 1000;
const MAX_PATTERN_BYTES = 1024;
const MAX_PASSWORDS = 100;
/** A longer word is not a misspelled keyword. */
const MAX_KEYWORD_BYTES = 32;

/** Applies a rule, or returns why it is refused. */
type Rule = (rules: UserRules, text: string) => string | undefined;

const change =
  (fields: () => Partial<UserRules>): Rule =>
  (rules) =>
    void Object.assign(rules, fields());
const alias =
  (other: string): Rule =>
  (rules) =>
    applyRule(rules, other);
const alwaysHolds: Rule = () => undefined;

const keywords: Readonly<Record<string, Rule>> = {
  on: change(() => ({ isEnabled: true })),
  off: change(() => ({ isEnabled: false })),
  nopass: change(() => ({ passwords: undefined })),
  resetpass: change(() => ({ passwords: [] })),
  resetkeys: change(() => ({ keys: new Map() })),
  resetchannels: change(() => ({ channels: new Set() })),
  reset: change(noRules),
  allkeys: alias('~*'),
  allchannels: alias('&*'),
  allcommands: alias('+@all'),
  nocommands: alias('-@all'),
  // These concern RESTORE, selectors and Valkey's permissions for databases, none of which Nuthatch has.
  'sanitize-payload': alwaysHolds,
  'skip-sanitize-payload': alwaysHolds,
  clearselectors: alwaysHolds,
  alldbs: alwaysHolds,
};

const byFirstCharacter: Readonly<Record<string, Rule>> = {
  '>': changePasswords,
  '<': changePasswords,
  '#': changePasswords,
  '!': changePasswords,
  '~': addKeyPattern,
  '%': addKeyPattern,
  '&': addChannelPattern,
  '+': changeCommands,
  '-': changeCommands,
  '(': () => 'Selectors in parentheses are not supported. Define a separate user instead.',
};

/** Applies one rule. Returns why it is refused, in sentences that never contain a password. */
export function applyRule(rules: UserRules, text: string): string | undefined {
  const lower = text.toLowerCase();
  if (Object.hasOwn(keywords, lower)) return keywords[lower](rules, text);
  if (Object.hasOwn(byFirstCharacter, text[0])) return byFirstCharacter[text[0]](rules, text);
  if (lower.startsWith('db=') || lower === 'resetdbs')
    return 'Permissions for databases are not supported. Use key patterns instead.';
  const nearest = lower.length > MAX_KEYWORD_BYTES ? undefined : nearestName(lower, Object.keys(keywords));
  if (nearest !== undefined) return `This is not a rule. Did you mean ${nearest}?`;
  return 'This is not a rule. Write a password as >PASSWORD, a key pattern as ~PATTERN and a command as +COMMAND, without spaces or quotes.';
}

function changePasswords(rules: UserRules, text: string): string | undefined {
  const [sign, value] = [text[0], text.slice(1)];
  const isHash = sign === '#' || sign === '!';
  if (isHash && !/^[0-9a-f]{64}$/i.test(value))
    return `After ${sign}, a SHA-256 hash of 64 hexadecimal digits is expected. A comment needs a line of its own.`;
  if (value === '') return `The password is empty. Write it directly after the ${sign}, without a space.`;
  const password = isHash ? Password.ofHash(value) : Password.ofBytes(value);
  const passwords = rules.passwords ?? [];
  const at = passwords.findIndex(({ hash }) => hash === password.hash);
  if (sign === '<' || sign === '!') {
    if (at < 0) return 'The user does not have the password that this rule removes.';
    passwords.splice(at, 1);
  } else if (at < 0 && passwords.length <= MAX_PASSWORDS && passwords.push(password) > MAX_PASSWORDS) {
    return `A user can have at most ${MAX_PASSWORDS} passwords.`;
  }
  rules.passwords = passwords;
  return undefined;
}

function addKeyPattern({ keys }: UserRules, text: string): string | undefined {
  const [, letters = 'RW', pattern] = /^(?:%([RW]+))?~(.*)$/is.exec(text) ?? [];
  if (pattern === undefined)
    return `${quotedKey(text)} is not a key pattern. Use ~PATTERN, %R~PATTERN or %W~PATTERN.`;
  if (keys.get('*') === Access.READ_WRITE && pattern !== '*')
    return `${quotedKey(text)} has no effect after ~*, which allows all keys. Remove one of them.`;
  const access = (/r/i.test(letters) ? Access.READ : 0) | (/w/i.test(letters) ? Access.WRITE : 0);
  if (pattern === '*' && access === Access.READ_WRITE) keys.clear();
  keys.set(pattern, access | (keys.get(pattern) ?? 0));
  return patternProblem(pattern, keys.size);
}

function addChannelPattern({ channels }: UserRules, text: string): string | undefined {
  const pattern = text.slice(1);
  if (channels.has('*') && pattern !== '*')
    return `${quotedKey(text)} has no effect after &*, which allows all channels. Remove one of them.`;
  if (pattern === '*') channels.clear();
  channels.add(pattern);
  return patternProblem(pattern, channels.size);
}

function patternProblem(pattern: string, count: number): string | undefined {
  if (pattern.length > MAX_PATTERN_BYTES)
    return `A pattern can have at most ${MAX_PATTERN_BYTES} bytes, but this one has ${pattern.length}.`;
  // The limit is reported once, and not for each further pattern.
  if (count === MAX_PATTERNS + 1) return `A user can have at most ${MAX_PATTERNS} patterns of each kind.`;
  return undefined;
}

/** The parts of ACL GETUSER and ACL LIST. */
export interface RuleTexts {
  readonly flags: readonly string[];
  readonly passwords: readonly string[];
  readonly commands: string;
  readonly keys: string;
  readonly channels: string;
}

export function ruleTexts({ isEnabled, passwords, commandRules, keys, channels }: UserRules): RuleTexts {
  const prefixes: Readonly<Record<number, string>> = { [Access.READ]: '%R', [Access.WRITE]: '%W' };
  return {
    flags: [isEnabled ? 'on' : 'off', ...(passwords === undefined ? ['nopass'] : [])],
    passwords: (passwords ?? []).map(({ hash }) => hash),
    commands: [...commandRules].map(([name, sign]) => sign + name).join(' '),
    keys: [...keys].map(([pattern, access]) => `${prefixes[access] ?? ''}~${pattern}`).join(' '),
    channels: [...channels].map((pattern) => `&${pattern}`).join(' '),
  };
}

/** Returns the line of an ACL file that defines the user. */
export function userLine(name: string, rules: UserRules): string {
  const { flags, passwords, commands, keys, channels } = ruleTexts(rules);
  const reset = channels === '&*' ? '' : 'resetchannels';
  const words = [
    'user',
    name,
    ...flags,
    ...passwords.map((hash) => `#${hash}`),
    keys,
    reset,
    channels,
    commands,
  ];
  return words.filter((word) => word !== '').join(' ');
}
