/**
 * The kinds of values that options can have. Each kind knows how to parse, validate and format its values.
 *
 * A string is either accepted as a whole, or rejected with a message that says what to write instead. Common spellings
 * are accepted, such as 512MB, 512Mi, 5 min, 1m30s, [::1], ~/file, and "none" for "off".
 */
import { existsSync } from 'node:fs';
import { isIP, isIPv6 } from 'node:net';
import { homedir } from 'node:os';
import { join } from 'node:path';
import {
  isHostName,
  NODE_ADDRESS_FORM,
  type NodeAddress,
  nodeAddressText,
  parseNodeAddress,
} from '../../admin/connection/node-address.js';
import { shownValue } from '../../admin/text/safe-text.js';
import {
  formatBytes,
  formatDurationUs,
  parseBytes,
  parseDurationUs,
  wholeDurationUs,
} from '../../base/index.js';
import type { OutputLimit } from '../../server/index.js';

export interface Kind<T> {
  /** The placeholder for the value in the help, such as "<size>". It is empty for a boolean flag. */
  readonly placeholder: string;
  /** A description of the valid values, such as "a size from 2mb to 1tb". */
  readonly form: string;
  /** True if the value must never appear in the help or in error messages. */
  readonly secret: boolean;
  parse(text: string): Parsed<T>;
  /** Formats a value so that `parse` can read it back. */
  format(value: T): string;
}

/**
 * The result of parsing a value. `problem` is an error message without its subject, such as "is too large. Use ...".
 * The caller prepends the option and its value.
 */
export type Parsed<T> = { readonly value: T } | { readonly problem: string };

export interface Range {
  readonly min: number;
  readonly max: number;
}

/** Keywords that an option accepts in place of a number, such as `{ off: 0, auto: -1 }`. */
export type Words = Readonly<Record<string, number>>;

/** Synonyms of the keyword `off`. */
const offWords = ['no', 'none', 'never', 'false', 'disabled'];

export function size(range: Range, words: Words = {}): Kind<number> {
  const form = `a size from ${formatBytes(range.min)} to ${formatBytes(range.max)}${orWords(words)}`;
  return bytes(form, range, words);
}

export type MemoryAmount = { readonly bytes: number } | { readonly percent: number };

/** `range` applies to one node. If up to `maxNodes` nodes may share the amount, the caller checks the share of each. */
export function memory(range: Range, maxNodes = 1): Kind<MemoryAmount> {
  const form = `${size(range).form}${maxNodes > 1 ? ' per node' : ''}, or a percentage from 1% to 100%`;
  const sizes = bytes(form, { ...range, max: range.max * maxNodes }, {});
  return {
    ...sizes,
    parse(text) {
      const percent = Number(/^(\d+) ?%$/.exec(text.trim())?.[1]);
      if (percent >= 1 && percent <= 100) return { value: { percent } };
      if (!Number.isNaN(percent)) return { problem: `is out of range. Use ${form}.` };
      const parsed = sizes.parse(text);
      return 'value' in parsed ? { value: { bytes: parsed.value } } : parsed;
    },
    format: (value) => ('percent' in value ? `${value.percent}%` : formatBytes(value.bytes)),
  };
}

/** A duration such as "250ms", "10s" or "5m", converted to `unit`. A number without a unit is rejected, except 0. */
export function duration(unit: 'ms' | 'us', range: Range, words: Words = {}): Kind<number> {
  const perUnit = unit === 'ms' ? 1000 : 1;
  const examples =
    range.min * perUnit > 250_000
      ? `10s or 5m, at least ${formatDurationUs(range.min * perUnit)}`
      : '250ms, 10s or 5m';
  const max = formatDurationUs(wholeDurationUs(range.max * perUnit));
  const form = `a duration such as ${examples}, up to ${max}${orWords(words)}`;
  return time(unit, form, range, words);
}

/** A duration in milliseconds, for a range in which the examples of `duration` would be too long. */
export function shortDuration(range: Range): Kind<number> {
  const format = (ms: number) => formatDurationUs(ms * 1000);
  const form = `a duration from ${format(range.min)} to ${format(range.max)}`;
  return time('ms', form, range);
}

export function integerOrAll(range: Range): Kind<number | 'all'> {
  const number = whole('<number>', `${integer(range).form}, or all`, range);
  return {
    ...number,
    parse: (text) => (/^(all|max|auto)$/i.test(text.trim()) ? { value: 'all' } : number.parse(text)),
    format: String,
  };
}

export function integer(range: Range, words: Words = {}): Kind<number> {
  return whole('<number>', `a whole number from ${range.min} to ${range.max}${orWords(words)}`, range, words);
}

export function port(words: Words = {}): Kind<number> {
  const form = `a port from 1 to 65535, or 0 for any free port${orWords(words)}`;
  return whole('<port>', form, { min: 0, max: 65_535 }, words);
}

/** A port that others must know in advance, so 0 (any free port) is not allowed. */
export function knownPort(words: Words = {}): Kind<number> {
  return whole('<port>', `a port from 1 to 65535${orWords(words)}`, { min: 1, max: 65_535 }, words);
}

export function nodeAddresses(): Kind<readonly NodeAddress[]> {
  const form = `a comma-separated list of node addresses in the form ${NODE_ADDRESS_FORM}`;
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
          // A password may contain a comma, so the whole value is checked for one, and not only this part.
          const part = shownValue(value).includes('***') ? 'a URL' : `"${shownValue(text)}"`;
          return { problem: `contains ${part}, which ${node.problem}` };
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
  return text('<host>', 'a valid address', form, isHost, withoutBrackets);
}

/** URLs put an IPv6 address in brackets, so people often write it that way elsewhere too. */
function withoutBrackets(host: string): string {
  const inside = /^\[(.*)\]$/.exec(host)?.[1];
  return inside !== undefined && isIPv6(inside) ? inside : host;
}

export function file(): Kind<string> {
  return text('<file>', 'a valid path', 'the path of a file', isPath, withHome);
}

export function directory(): Kind<string> {
  return text('<directory>', 'a valid path', 'the path of a directory', isPath, withHome);
}

/**
 * Expands a leading `~` to the home directory. No shell does that for a value in a configuration file, for an
 * environment variable of a service, or in `--data=~/cache`.
 *
 * A path that exists exactly as written is not expanded. Earlier versions did not expand `~`, so a node may have its
 * identity and its votes in a directory that is literally named `~`, and it must still find them after an upgrade.
 */
function withHome(path: string): string {
  return /^~([/\\]|$)/.test(path) && !existsSync(path) ? join(homedir(), path.slice(1)) : path;
}

/** Rejects control characters. They appear by accident when TOML reads the `\t` in "C:\temp" as a tab. */
function isPath(value: string): boolean {
  return value !== '' && !/\p{Cc}/u.test(value);
}

export function word(maxLength: number): Kind<string> {
  const form = `a name of at most ${maxLength} characters without spaces`;
  return text('<name>', 'a valid name', form, (value) => /^\S+$/.test(value) && value.length <= maxLength);
}

/** One of a fixed set of strings. `others` maps alternative spellings to the choices. */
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
      return value === undefined ? { problem: `is not a valid choice. Use ${form}.` } : { value };
    },
    format: (value) => value,
  };
}

export function secret(minLength = 1): Kind<string> {
  const form = minLength === 1 ? 'any non-empty string' : `a string of at least ${minLength} characters`;
  return {
    placeholder: '<secret>',
    form,
    secret: true,
    // A secret is not trimmed, because spaces around it are part of it.
    parse(value) {
      if (value === '') return { problem: `is empty. Use ${form}, or omit the option.` };
      if (value.length >= minLength) return { value };
      return {
        problem: `is too short: its length is ${value.length}. Use ${form}, such as the output of \`openssl rand -hex 32\`.`,
      };
    },
    format: (value) => (value === '' ? 'none' : '(hidden)'),
  };
}

/** A boolean. As a flag, it needs no value. */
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
      return { problem: `is not a boolean. Use ${form}.` };
    },
    format: String,
  };
}

/**
 * An output buffer limit such as "32mb 8mb 60s": the hard limit, the soft limit, and how long the soft limit may be
 * exceeded. A size of 0 means no limit.
 */
export function outputLimit(): Kind<OutputLimit> {
  const form =
    'a hard limit, a soft limit and a duration, as in "32mb 8mb 60s" (a size of 0 means no limit), or off';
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
      if (words.length !== 3 || !areRead) return { problem: `is not a valid output limit. Use ${form}.` };
      if (!Number.isSafeInteger(softSeconds))
        return { problem: `has a duration that is not a whole number of seconds. Use ${form}.` };
      if (hardBytes !== 0 && hardBytes < softBytes)
        return { problem: `has a hard limit that is lower than its soft limit. Use ${form}.` };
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
      if (Number.isNaN(value)) return { problem: `is not ${noun}. Use ${form}.` };
      if (value < range.min) return { problem: `is too small. Use ${form}.` };
      if (value > range.max) return { problem: `is too large. Use ${form}.` };
      if (!Number.isSafeInteger(value))
        return { problem: `is more precise than this option allows. Use ${form}.` };
      return { value };
    },
    format: (value) => Object.keys(words).find((word) => words[word] === value) ?? format(value),
  };
}

function bytes(form: string, range: Range, words: Words): Kind<number> {
  const common = { placeholder: '<size>', noun: 'a size', read: parseBytes, format: formatBytes };
  return numeric({ ...common, form, range, words });
}

function time(unit: 'ms' | 'us', form: string, range: Range, words: Words = {}): Kind<number> {
  const perUnit = unit === 'ms' ? 1000 : 1;
  const read = (text: string) => parseDurationUs(text) / perUnit;
  const format = (value: number) => formatDurationUs(value * perUnit);
  return numeric({ placeholder: '<time>', noun: 'a duration with a unit', form, range, words, read, format });
}

function whole(placeholder: string, form: string, range: Range, words: Words = {}): Kind<number> {
  const read = (text: string) => (/^[+-]?\d+$/.test(text.trim()) ? Number(text) : Number.NaN);
  return numeric({ placeholder, noun: 'a whole number', form, range, words, read, format: String });
}

/** A string that `accepts` checks. `noun` completes the error message "is not ...". */
export function text(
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
      return accepts(value) ? { value } : { problem: `is not ${noun}. Use ${form}.` };
    },
    format: (value) => value,
  };
}

/** Strings that are separated by commas. `items` describes the lists that `accepts` allows. */
export function list(
  placeholder: string,
  items: string,
  accepts: (values: readonly string[]) => boolean,
): Kind<readonly string[]> {
  const form = `${items}, separated by commas`;
  return {
    placeholder,
    form,
    secret: false,
    parse(given) {
      const value = ['', 'none'].includes(given.trim()) ? [] : given.split(',').map((item) => item.trim());
      return accepts(value) ? { value } : { problem: `is not a valid list. Use ${form}.` };
    },
    format: (value) => value.join(',') || 'none',
  };
}

function orWords(words: Words): string {
  return Object.keys(words)
    .map((word) => `, or ${word}`)
    .join('');
}
