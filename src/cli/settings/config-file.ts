/**
 * Reads the configuration file, which is TOML with one option per line and no sections.
 *
 *   # /etc/nuthatch.toml
 *   host = "10.0.0.5"
 *   max-memory = "2gb"
 *
 * Values are returned as strings, so that they can be parsed like the values of flags. An invalid line is reported and
 * then repaired if its meaning is clear (see config-repairs.ts). Parsing can therefore continue, and all problems in
 * the file are reported together.
 */
import { parse, TomlError } from 'smol-toml';
import { shownValue } from '../../admin/text/safe-text.js';
import { bareValue, repaired } from './config-repairs.js';
import { reasonOf } from './file-problem.js';
import { optionNames } from './options-table.js';
import { redisOptionAdvice } from './redis-options.js';
import { readTextFile, WRONG_BYTE } from './text-file.js';

export interface ConfigEntry {
  readonly key: string;
  readonly text: string;
  /** The value in TOML syntax, for error messages. Examples are 70000 and "2gb". */
  readonly written: string;
  /** If the value is a number, its exact spelling in the file, such as 1_000. */
  readonly digits?: string;
  /** The file and the line, such as "nuthatch.toml:3". */
  readonly place: string;
}

export interface ConfigFile {
  readonly entries: readonly ConfigEntry[];
  readonly problems: readonly string[];
}

/** The options whose values may be TOML arrays. */
const LISTS = ['join', 'metrics-prefixes'];

export function readConfigFile(path: string): ConfigFile {
  let source: string;
  try {
    source = readTextFile(path);
  } catch (error) {
    const problem = `The configuration file ${shownValue(path)} cannot be read (${reasonOf(error)}). Use the path of a readable TOML file.`;
    return { entries: [], problems: [problem] };
  }
  return parseConfig(path, source);
}

export function parseConfig(path: string, source: string): ConfigFile {
  const lines = source.split(/\r\n|\n|\r/);
  const problems = redisConfProblems(path, lines);
  if (problems.length > 0) return { entries: [], problems };
  let table: Readonly<Record<string, unknown>>;
  try {
    table = tableOf(lines) ?? parse(repaired(path, lines, problems).join('\n'));
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    problems.push(`${path}:${error.line}: ${whyInvalid(error, lines[error.line - 1] ?? '')}`);
    return { entries: [], problems };
  }
  const entries: ConfigEntry[] = [];
  for (const [key, value] of Object.entries(table)) {
    const line = lineOf(lines, key);
    const place = `${path}:${line + 1}`;
    if (typeof value === 'string' && value.includes(WRONG_BYTE)) {
      problems.push(`${place}: The value of ${key} is not valid UTF-8. Save the file as UTF-8.`);
    } else if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean') {
      const digits = typeof value === 'number' ? { digits: bareValue(lines[line]) } : {};
      entries.push({ key, text: String(value), written: writtenAs(value), ...digits, place });
    } else if (LISTS.includes(key) && Array.isArray(value) && value.every((one) => typeof one === 'string')) {
      entries.push({ key, text: value.join(','), written: `[${value.map(writtenAs).join(',')}]`, place });
    } else {
      const what = Array.isArray(value) ? 'an array' : value instanceof Date ? 'a date' : 'a table';
      problems.push(
        `${place}: ${shownValue(key)} is ${what}, which is not supported. Write one option per line, as key = "value", without sections.`,
      );
    }
  }
  return { entries, problems };
}

/**
 * If the file is a redis.conf, returns messages that explain how to translate it. Otherwise returns an empty array.
 *
 * A file counts as a redis.conf if it has no line of the form `name = value` and sets at least one option that only
 * Redis has. The messages do not show values, because some of them are passwords.
 */
function redisConfProblems(path: string, lines: readonly string[]): string[] {
  const names = lines.map((line) => /^\s*([\w-]+)\s+\S/.exec(line)?.[1].toLowerCase() ?? '');
  const isToml = lines.some((line) => /^\s*["']?[\w-]+["']?\s*=/.test(line));
  if (isToml || !names.some((name) => redisOptionAdvice(name) !== undefined)) return [];
  const explained = names.flatMap((name, i) => {
    const isShared = optionNames.some((one) => one === name);
    const advice = isShared
      ? `has the same name in Nuthatch. Write it as ${name} = VALUE.`
      : redisOptionAdvice(name);
    return advice === undefined || names.indexOf(name) < i ? [] : [`${path}:${i + 1}: ${name} ${advice}`];
  });
  return [
    `${path} looks like a redis.conf, but Nuthatch reads TOML, such as max-memory = "2gb". Change the lines listed below, and remove all others.`,
    ...explained,
  ];
}

function whyInvalid({ message, column }: TomlError, line: string): string {
  const key = /^\s*([\w-]+)\s*=/.exec(line)?.[1];
  if (key !== undefined && message.includes('redefine'))
    return `${key} is set twice. Remove one of the lines.`;
  const [reason] = message.replace('Invalid TOML document: ', '').split('\n');
  return `The TOML at column ${column} is invalid (${reason.replace(/\.$/, '')}). Write one option per line, as key = "value".`;
}

/** Parses the lines. Returns undefined if they are not valid TOML. */
function tableOf(lines: readonly string[]): Readonly<Record<string, unknown>> | undefined {
  try {
    return parse(lines.join('\n'));
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    return undefined;
  }
}

/** Finds the index of the line that sets `key`, because the TOML parser does not report it. */
function lineOf(lines: readonly string[], key: string): number {
  const starts = [key, `"${key}"`, `'${key}'`, `[${key}]`, `[[${key}]]`];
  const found = lines.findIndex((line) => {
    const [, name] = /^\s*(\[\[?\s*[^\]]+\]\]?|"[^"]*"|'[^']*'|[^\s=.:]+)/.exec(line) ?? [];
    return name !== undefined && starts.includes(name);
  });
  return Math.max(0, found);
}

/** Formats a value as TOML. `inf` and `nan` are special cases, because `JSON.stringify` cannot write them. */
function writtenAs(value: string | number | boolean): string {
  if (typeof value === 'string') return `"${shownValue(value.replace(/["\\]/g, '\\$&'))}"`;
  if (typeof value !== 'number' || Number.isFinite(value)) return JSON.stringify(value);
  return String(value).toLowerCase().replace('infinity', 'inf');
}
