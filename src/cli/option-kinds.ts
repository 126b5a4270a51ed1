/**
 * The kinds of values that options have: how each is parsed, checked and shown.
 *
 * A text is accepted as a whole or refused with a problem that says what to write. Common spellings are accepted:
 * 512MB, 512Mi, 5 min, 1m30s, [::1], ~/file, warning, none for off.
 */
import { existsSync } from 'node:fs';
import { isIP, isIPv6 } from 'node:net';
import { homedir } from 'node:os';
import { join } from 'node:path';
import {
  formatBytes,
  formatDurationUs,
  parseBytes,
  parseDurationUs,
  wholeDurationUs,
} from '../base/index.js';
import type { OutputLimit } from '../server/index.js';
import {
  isHostName,
  NODE_ADDRESS_FORM,
  type NodeAddress,
  nodeAddressText,
  parseNodeAddress,
} from './connection/node-address.js';
import { shownValue } from './terminal/safe-text.js';

export interface Kind<T> {
  /** For the help: "<size>". Empty for a switch. */
  readonly placeholder: string;
  /** What may be written: "a size from 2mb to 1tb". */
  readonly form: string;
  /** Its value appears neither in the help nor in problems. */
  readonly secret: boolean;
  parse(text: string): Parsed<T>;
  /** The reverse of `parse`. */
  format(value: T): string;
}

export type Parsed<T> = { readonly value: T } | { readonly problem: string };

export interface Range {
  readonly min: number;
  readonly max: number;
}

/** Words that stand for values: { off: 0, auto: -1 }. */
export type Words = Readonly<Record<string, number>>;

/** Accepted instead of `off`. */
const offWords = ['no', 'none', 'never', 'false', 'disabled'];

export function size(range: Range, words: Words = {}): Kind<number> {
  const form = `a size from ${formatBytes(range.min)} to ${formatBytes(range.max)}${orWords(words)}`;
  return bytes(form, range, words);
}

export type MemoryAmount = { readonly bytes: number } | { readonly percent: number };

export function memory(range: Range): Kind<MemoryAmount> {
  const form = `${size(range).form}, or 1% to 100% of the memory there is`;
  const sizes = bytes(form, range, {});
  return {
    ...sizes,
    parse(text) {
      const percent = Number(/^(\d+) ?%$/.exec(text.trim())?.[1]);
      if (percent >= 1 && percent <= 100) return { value: { percent } };
      if (!Number.isNaN(percent)) return { problem: `is out of range: give ${form}` };
      const parsed = sizes.parse(text);
      return 'value' in parsed ? { value: { bytes: parsed.value } } : parsed;
    },
    format: (value) => ('percent' in value ? `${value.percent}%` : formatBytes(value.bytes)),
  };
}

/** Milliseconds or microseconds: "250ms", "10s", "5m". A number without a unit is refused, except 0. */
export function duration(unit: 'ms' | 'us', range: Range, words: Words = {}): Kind<number> {
  const perUnit = unit === 'ms' ? 1000 : 1;
  const format = (value: number) => formatDurationUs(value * perUnit);
  const examples =
    range.min * perUnit > 250_000 ? `10s or 5m, at least ${format(range.min)}` : '250ms, 10s or 5m';
  const max = formatDurationUs(wholeDurationUs(range.max * perUnit));
  const form = `a time such as ${examples}, up to ${max}${orWords(words)}`;
  const read = (text: string) => parseDurationUs(text) / perUnit;
  return numeric({ placeholder: '<time>', noun: 'a time with a unit', form, range, words, read, format });
}

export function integer(range: Range): Kind<number> {
  return whole('<number>', `a whole number from ${range.min} to ${range.max}`, range);
}

export function port(words: Words = {}): Kind<number> {
  const form = `a port from 1 to 65535, or 0 for any free port${orWords(words)}`;
  return whole('<port>', form, { min: 0, max: 65_535 }, words);
}

/** A port that others connect to, so it cannot be chosen by the system. */
export function knownPort(): Kind<number> {
  return whole('<port>', 'a port from 1 to 65535', { min: 1, max: 65_535 });
}

export function nodeAddresses(): Kind<readonly NodeAddress[]> {
  const form = `addresses of nodes, separated by commas, each ${NODE_ADDRESS_FORM}`;
  return {
    placeholder: '<nodes>',
    form,
    secret: false,
    parse(value) {
      const nodes: NodeAddress[] = [];
      const texts = value.trim().replace(/\s*,$/, '');
      for (const text of texts.split(/\s*,\s*|\s+/)) {
        const node = parseNodeAddress(text);
        if ('problem' in node) {
          // A password may contain a comma, so this part alone cannot be checked for one.
          const part = shownValue(value).includes('***') ? 'a URL' : `"${shownValue(text)}"`;
          return { problem: `names ${part}, which ${node.problem}: give ${form}` };
        }
        nodes.push(node);
      }
      return { value: nodes };
    },
    format: (nodes) => nodes.map(nodeAddressText).join(','),
  };
}

export function host(): Kind<string> {
  const form = 'an IP address such as 127.0.0.1, ::1 or 0.0.0.0, or a host name';
  const isHost = (value: string): boolean => isIP(value) !== 0 || isHostName(value);
  return text('<host>', 'an address', form, isHost, withoutBrackets);
}

/** URLs have an IPv6 address in brackets, so people also write it that way on its own. */
function withoutBrackets(host: string): string {
  const inside = /^\[(.*)\]$/.exec(host)?.[1];
  return inside !== undefined && isIPv6(inside) ? inside : host;
}

export function file(): Kind<string> {
  return text('<file>', 'a path', 'the path of a file', isPath, withHome);
}

export function folder(): Kind<string> {
  return text('<folder>', 'a path', 'the path of a folder', isPath, withHome);
}

/**
 * Expands `~`, which no shell does in a configuration file, in a variable of a service, or in `--data=~/cache`.
 *
 * A path that exists as it is written stays as it is. A node of an earlier version may keep its identity and its votes
 * in a directory that is really named `~`, and must find them after an upgrade.
 */
function withHome(path: string): string {
  return /^~([/\\]|$)/.test(path) && !existsSync(path) ? join(homedir(), path.slice(1)) : path;
}

/** Refuses control characters: in double quotes TOML reads the \t of C:\temp as a tab. */
function isPath(value: string): boolean {
  return value !== '' && !/\p{Cc}/u.test(value);
}

export function word(maxLength: number): Kind<string> {
  const form = `a name of at most ${maxLength} characters without spaces`;
  return text('<name>', 'a name', form, (value) => /^\S+$/.test(value) && value.length <= maxLength);
}

/** `others` are further spellings of the choices. */
export function choice<const T extends string>(
  choices: readonly T[],
  others: Readonly<Record<string, T>> = {},
): Kind<T> {
  const form = choices.join(', ').replace(/, ([^,]+)$/, ' or $1');
  return {
    placeholder: `<${choices.join('|')}>`,
    form,
    secret: false,
    parse(given) {
      const word = given.trim().toLowerCase();
      const value = Object.hasOwn(others, word) ? others[word] : choices.find((one) => one === word);
      return value === undefined ? { problem: `is not one of its values: give ${form}` } : { value };
    },
    format: (value) => value,
  };
}

export function secret(minLength = 1): Kind<string> {
  const form = minLength === 1 ? 'any text that is not empty' : `a text of at least ${minLength} characters`;
  return {
    placeholder: '<secret>',
    form,
    secret: true,
    // Spaces around a secret belong to it.
    parse(value) {
      if (value === '') return { problem: 'is empty: give any text, or leave it out' };
      if (value.length >= minLength) return { value };
      return { problem: `has ${value.length} characters: give ${form} (openssl rand -hex 32 makes one)` };
    },
    format: (value) => (value === '' ? 'none' : '(hidden)'),
  };
}

/** True or false; the flag needs no value. */
export function toggle(): Kind<boolean> {
  const form = 'true or false';
  return {
    placeholder: '',
    form,
    secret: false,
    parse(value) {
      const word = value.trim().toLowerCase();
      if (['true', 'yes', 'on', '1', 'y', 'enabled'].includes(word)) return { value: true };
      if (['false', 'no', 'off', '0', 'n', 'disabled'].includes(word)) return { value: false };
      return { problem: `is neither on nor off: give ${form}` };
    },
    format: String,
  };
}

/** "32mb 8mb 60s": the hard limit, the soft limit, and how long the soft one may be exceeded. 0 is no limit. */
export function outputLimit(): Kind<OutputLimit> {
  const form = 'HARD SOFT TIME, such as "32mb 8mb 60s", where 0 is no limit, or off';
  return {
    placeholder: '<limits>',
    form,
    secret: false,
    parse(value) {
      const words = value.trim().toLowerCase().split(/\s+/);
      if (words.length === 1 && ['off', ...offWords].includes(words[0]))
        return { value: { hardBytes: 0, softBytes: 0, softSeconds: 0 } };
      const [hard = '', soft = '', time = ''] = words;
      const hardBytes = parseBytes(hard);
      const softBytes = parseBytes(soft);
      const softSeconds = parseDurationUs(time) / 1e6;
      const areRead = [hardBytes, softBytes].every(Number.isSafeInteger) && !Number.isNaN(softSeconds);
      if (words.length !== 3 || !areRead) return { problem: `is not three limits: give ${form}` };
      if (!Number.isSafeInteger(softSeconds))
        return { problem: `has a time that is not in whole seconds: give ${form}` };
      if (hardBytes !== 0 && hardBytes < softBytes)
        return { problem: `has a hard limit below the soft one: give ${form}` };
      return { value: { hardBytes, softBytes, softSeconds } };
    },
    format({ hardBytes, softBytes, softSeconds }) {
      if (hardBytes === 0 && softBytes === 0) return 'off';
      return `${formatBytes(hardBytes)} ${formatBytes(softBytes)} ${formatDurationUs(softSeconds * 1e6)}`;
    },
  };
}

interface Numeric {
  readonly placeholder: string;
  readonly noun: string;
  readonly form: string;
  readonly range: Range;
  readonly words: Words;
  readonly read: (text: string) => number;
  readonly format: (value: number) => string;
}

function numeric({ placeholder, noun, form, range, words, read, format }: Numeric): Kind<number> {
  return {
    placeholder,
    form,
    secret: false,
    parse(text) {
      const given = text.trim().toLowerCase();
      const word = offWords.includes(given) && !Object.hasOwn(words, given) ? 'off' : given;
      if (Object.hasOwn(words, word)) return { value: words[word] };
      const value = read(text);
      if (Number.isNaN(value)) return { problem: `is not ${noun}: give ${form}` };
      if (value < range.min) return { problem: `is too small: give ${form}` };
      if (value > range.max) return { problem: `is too large: give ${form}` };
      if (!Number.isSafeInteger(value)) return { problem: `is too fine: give ${form}` };
      return { value };
    },
    format: (value) => Object.keys(words).find((word) => words[word] === value) ?? format(value),
  };
}

function bytes(form: string, range: Range, words: Words): Kind<number> {
  const common = { placeholder: '<size>', noun: 'a size', read: parseBytes, format: formatBytes };
  return numeric({ ...common, form, range, words });
}

function whole(placeholder: string, form: string, range: Range, words: Words = {}): Kind<number> {
  const read = (text: string) => (/^[+-]?\d+$/.test(text.trim()) ? Number(text) : Number.NaN);
  return numeric({ placeholder, noun: 'a whole number', form, range, words, read, format: String });
}

function text(
  placeholder: string,
  noun: string,
  form: string,
  accepts: (value: string) => boolean,
  normalize = (value: string): string => value,
): Kind<string> {
  return {
    placeholder,
    form,
    secret: false,
    parse(given) {
      const value = normalize(given.trim());
      return accepts(value) ? { value } : { problem: `is not ${noun}: give ${form}` };
    },
    format: (value) => value,
  };
}

function orWords(words: Words): string {
  return Object.keys(words)
    .map((word) => `, or ${word}`)
    .join('');
}
