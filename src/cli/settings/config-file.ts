/**
 * The configuration file: TOML, one option a line, no sections.
 *
 *   # /etc/nuthatch.toml
 *   host = "10.0.0.5"
 *   max-memory = "2gb"
 *
 * Values are returned as texts, as for a flag. Invalid lines are repaired where their meaning is clear
 * (config-repairs.ts), so that all problems of a file are reported together.
 */
import { parse, TomlError } from 'smol-toml';
import { optionNames } from '../options-table.js';
import { shownValue } from '../terminal/safe-text.js';
import { bareValue, repaired } from './config-repairs.js';
import { reasonOf } from './file-problem.js';
import { redisOptionAdvice } from './redis-options.js';
import { readTextFile, WRONG_BYTE } from './text-file.js';

export interface ConfigEntry {
  readonly key: string;
  readonly text: string;
  /** As in the file: 70000, "2gb". */
  readonly written: string;
  /** A number as in the file, such as 1_000. */
  readonly digits?: string;
  /** "nuthatch.toml:3" */
  readonly place: string;
}

export interface ConfigFile {
  readonly entries: readonly ConfigEntry[];
  readonly problems: readonly string[];
}

/** The only option that may be a TOML list. */
const LIST = 'join';

export function readConfigFile(path: string): ConfigFile {
  let source: string;
  try {
    source = readTextFile(path);
  } catch (error) {
    const problem = `${shownValue(path)} cannot be read (${reasonOf(error)}): give the path of a TOML file`;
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
      problems.push(`${place}: ${key} is not UTF-8: save the file as UTF-8`);
    } else if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean') {
      const digits = typeof value === 'number' ? { digits: bareValue(lines[line]) } : {};
      entries.push({ key, text: String(value), written: writtenAs(value), ...digits, place });
    } else if (key === LIST && Array.isArray(value) && value.every((one) => typeof one === 'string')) {
      entries.push({ key, text: value.join(','), written: `[${value.map(writtenAs).join(',')}]`, place });
    } else {
      const what = Array.isArray(value) ? 'a list' : value instanceof Date ? 'a date' : 'a table';
      problems.push(
        `${place}: ${shownValue(key)} is ${what}: write one option a line, as key = "value", without sections`,
      );
    }
  }
  return { entries, problems };
}

/**
 * Explains how to translate a redis.conf, and returns nothing for any other file. A redis.conf has no line of the form
 * `name = value`, and sets at least one option that only Redis has. The values are not shown, since some are passwords.
 */
function redisConfProblems(path: string, lines: readonly string[]): string[] {
  const names = lines.map((line) => /^\s*([\w-]+)\s+\S/.exec(line)?.[1].toLowerCase() ?? '');
  const isToml = lines.some((line) => /^\s*["']?[\w-]+["']?\s*=/.test(line));
  if (isToml || !names.some((name) => redisOptionAdvice(name) !== undefined)) return [];
  const explained = names.flatMap((name, i) => {
    const isShared = optionNames.some((one) => one === name);
    const advice = isShared
      ? `has the same name in Nuthatch: write ${name} = VALUE`
      : redisOptionAdvice(name);
    return advice === undefined || names.indexOf(name) < i ? [] : [`${path}:${i + 1}: ${name} ${advice}`];
  });
  return [
    `${path} looks like a redis.conf, but Nuthatch reads TOML, such as max-memory = "2gb". Translate the lines below, and leave out all others`,
    ...explained,
  ];
}

function whyInvalid({ message, column }: TomlError, line: string): string {
  const key = /^\s*([\w-]+)\s*=/.exec(line)?.[1];
  if (key !== undefined && message.includes('redefine'))
    return `${key} is given twice: leave one of them out`;
  const [reason] = message.replace('Invalid TOML document: ', '').split('\n');
  return `${reason.replace(/\.$/, '')}, at column ${column}: write one option a line, as key = "value"`;
}

/** Undefined if the lines are not valid TOML. */
function tableOf(lines: readonly string[]): Readonly<Record<string, unknown>> | undefined {
  try {
    return parse(lines.join('\n'));
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    return undefined;
  }
}

/** The parser does not return the lines of keys. */
function lineOf(lines: readonly string[], key: string): number {
  const starts = [key, `"${key}"`, `'${key}'`, `[${key}]`, `[[${key}]]`];
  const found = lines.findIndex((line) => {
    const [, name] = /^\s*(\[\[?\s*[^\]]+\]\]?|"[^"]*"|'[^']*'|[^\s=.:]+)/.exec(line) ?? [];
    return name !== undefined && starts.includes(name);
  });
  return Math.max(0, found);
}

/** JSON has no inf and nan. */
function writtenAs(value: string | number | boolean): string {
  if (typeof value === 'string') return `"${shownValue(value.replace(/["\\]/g, '\\$&'))}"`;
  if (typeof value !== 'number' || Number.isFinite(value)) return JSON.stringify(value);
  return String(value).toLowerCase().replace('infinity', 'inf');
}
