/**
 * The settings of `nuthatch start`. Each option comes from the first of these places that sets it:
 *
 *   flag  >  NUTHATCH_* variable  >  configuration file  >  default
 *
 * Overridden values are checked too, and all problems are reported together.
 */
import { isDeepStrictEqual } from 'node:util';
import { nearestName } from '../../base/index.js';
import { isLoopback, type TlsOptions } from '../../server/index.js';
import { file as fileKind } from '../option-kinds.js';
import { flagOf, type OptionName, optionNames, optionSpec, type Settings } from '../options-table.js';
import { escaped, shownValue } from '../terminal/safe-text.js';
import { flagName } from '../usage-error.js';
import { checkCluster } from './cluster-settings.js';
import type { ConfigFile } from './config-file.js';
import { reasonOf } from './file-problem.js';
import { redisOptionAdvice, redisServerFlagAdvice } from './redis-options.js';
import { secretWarnings } from './secret-warnings.js';
import { readClusterSecretFile, readPasswordFile } from './text-file.js';
import { readTlsFiles } from './tls-files.js';
import { isOfKubernetes, type Variables, variableOf, variableText, withoutQuotes } from './variables.js';

/** The text of each option on the command line; true or false for switches. */
export type Flags = Readonly<Partial<Record<OptionName, string | boolean>>>;

export interface LoadedSettings {
  readonly settings: Settings;
  readonly tls: TlsOptions | undefined;
  readonly warnings: readonly string[];
}

export class SettingsError extends Error {
  override readonly name = 'SettingsError';
  readonly problems: readonly string[];

  constructor(problems: readonly string[], warnings: readonly string[]) {
    const count = problems.length === 1 ? 'a setting is wrong' : `${problems.length} settings are wrong`;
    const indented = (lines: readonly string[]) => lines.map((line) => `  ${escaped(line)}`);
    const causes = warnings.length === 0 ? [] : ['Possible reasons:', ...indented(warnings)];
    super([`Cannot start, ${count}:`, ...indented(problems), ...causes].join('\n'));
    this.problems = problems;
  }
}

/** A value that one of the places gives to an option. */
interface Given {
  readonly name: OptionName;
  readonly text: string;
  /** "--port", "NUTHATCH_PORT", "nuthatch.toml:3: port" */
  readonly place: string;
  /** The value as it follows the place in messages: " 70000", "=70000", ' = "70000"'; empty for secrets. */
  readonly shown: string;
  /** 0 for flags, 1 for variables, 2 for the file. */
  readonly rank: number;
}

/** `others` are words of the command line that belong to no option. Rejects with a SettingsError. */
export async function loadSettings(
  flags: Flags,
  variables: Variables,
  others: readonly string[] = [],
): Promise<LoadedSettings> {
  const problems = unknownWords(others);
  const given = [...fromFlags(flags), ...fromVariables(variables)];
  const config = fileKind().parse(given.find((one) => one.name === 'config')?.text ?? '');
  if ('value' in config) {
    // Loaded here, since most starts need no TOML parser.
    const { readConfigFile } = await import('./config-file.js');
    given.push(...fromFile(readConfigFile(config.value), problems));
  }

  const values = new Map<OptionName, unknown>();
  const places = new Map<OptionName, Given>();
  for (const one of given) {
    const parsed = optionSpec(one.name).kind.parse(one.text);
    if ('problem' in parsed) problems.push(`${one.place}${one.shown} ${parsed.problem}`);
    else if (!places.has(one.name)) values.set(one.name, parsed.value);
    if (!places.has(one.name)) places.set(one.name, one);
  }
  readSecretFile('password', values, places, problems);
  readSecretFile('cluster-secret', values, places, problems);
  const settings = Object.fromEntries(
    optionNames.map((name) => [name, values.has(name) ? values.get(name) : optionSpec(name).default]),
  ) as Settings;
  const placeOf = (name: OptionName) => {
    const place = places.get(name);
    return place && `${place.place}${place.shown}`;
  };
  // A password that is given but wrong is reported already.
  if (!isLoopback(settings.host) && !places.has('password') && !places.has('password-file'))
    problems.push(
      `${placeOf('host')} can be reached from other machines, so a password is required: ` +
        'set it with NUTHATCH_PASSWORD or --password-file, or listen on 127.0.0.1',
    );
  const cluster = checkCluster(settings, placeOf);
  const { tls, problems: tlsProblems } = readTlsFiles(settings, (name) => placeOf(name) ?? flagOf(name));
  problems.push(...cluster.problems, ...tlsProblems);
  const warnings = [
    ...unknownVariables(variables),
    ...quotedSecrets(variables),
    ...secretWarnings(settings),
    ...cluster.warnings,
  ];
  if (problems.length > 0) throw new SettingsError(problems, warnings);
  return { settings, tls, warnings };
}

function fromFlags(flags: Flags): Given[] {
  return optionNames.flatMap((name) => {
    const text = String(flags[name]);
    return flags[name] === undefined ? [] : [newGiven(name, text, flagOf(name), ` ${quoted(text)}`, 0)];
  });
}

function fromVariables(variables: Variables): Given[] {
  return optionNames.flatMap((name) => {
    const given = variableText(variables, name);
    if (given === undefined) return [];
    const text = withoutQuotes(given, optionSpec(name).kind.secret);
    return [newGiven(name, text, variableOf(name), `=${quoted(text)}`, 1)];
  });
}

function fromFile(file: ConfigFile, problems: string[]): Given[] {
  problems.push(...file.problems);
  const names = optionNames.filter((name) => optionSpec(name).inFile !== false);
  return file.entries.flatMap(({ key, text, written, digits, place }) => {
    const name = names.find((one) => one === key);
    if (name === undefined)
      problems.push(
        `${place}: ${shownValue(key)} ${redisOptionAdvice(key) ?? `is not an option${suggestion(key, names)}`}`,
      );
    else if (digits !== undefined && isAnother(name, digits, text))
      problems.push(`${place}: ${key} looks like another number: put it in quotes`);
    else return [newGiven(name, text, `${place}: ${key}`, ` = ${written}`, 2)];
    return [];
  });
}

function newGiven(name: OptionName, text: string, place: string, shown: string, rank: number): Given {
  return { name, text, place, shown: optionSpec(name).kind.secret ? '' : shown, rank };
}

/** Whether the value depends on how the number is written: the password 1_000 is not 1000. */
function isAnother(name: OptionName, digits: string, number: string): boolean {
  const { kind } = optionSpec(name);
  const [asText, asNumber] = [kind.parse(digits), kind.parse(number)];
  return 'value' in asText && 'value' in asNumber && !isDeepStrictEqual(asText.value, asNumber.value);
}

/** Reads the file of a secret, unless a place of higher rank gives the secret itself. */
function readSecretFile(
  name: 'password' | 'cluster-secret',
  values: Map<OptionName, unknown>,
  places: ReadonlyMap<OptionName, Given>,
  problems: string[],
): void {
  const fileName = `${name}-file` as const;
  const file = places.get(fileName);
  const direct = places.get(name);
  if (file === undefined || !values.has(fileName)) return;
  if (direct !== undefined && direct.rank < file.rank) return;
  if (direct?.rank === file.rank) {
    problems.push(`${direct.place} and ${file.place} are both given: leave one of them out`);
    return;
  }
  const what = name.replace('cluster-', '');
  const place = `${file.place}${file.shown}`;
  try {
    const path = String(values.get(fileName));
    const text = name === 'password' ? readPasswordFile(path) : readClusterSecretFile(path);
    const parsed = optionSpec(name).kind.parse(text);
    if (text === '') problems.push(`${place} is empty: write the ${what} into it`);
    else if ('problem' in parsed) problems.push(`${place} ${parsed.problem}`);
    values.set(name, text);
  } catch (error) {
    problems.push(`${place} cannot be read (${reasonOf(error)}): give the path of a file with the ${what}`);
  }
}

/** Shows only the names of unknown flags, since their values may be secrets. */
function unknownWords(words: readonly string[]): string[] {
  const known = optionNames.map(flagOf);
  const flags = words.filter((word) => /^-./.test(word)).map(flagName);
  // The other words may be the values of these flags.
  if (words.length === 0 || flags.length > 0)
    return flags.map(
      (flag) => redisServerFlagAdvice(flag) ?? `${flag} is not an option${suggestion(flag, known)}`,
    );
  if (words.length === 1 && /^\d+$/.test(words[0]))
    return ['a number belongs to no option: give a port as --port'];
  if (words.length === 1 && /\.(conf|toml)$/.test(words[0]))
    return ['a file name belongs to no option: pass a configuration file with --config'];
  const what = words.length === 1 ? 'a word belongs' : `${words.length} words belong`;
  return [`${what} to no option: put values with spaces in quotes`];
}

function unknownVariables(variables: Variables): string[] {
  const known = optionNames.map(variableOf);
  return Object.keys(variables)
    .filter((name) => name.startsWith('NUTHATCH_') && !known.includes(name))
    .filter((name) => !isOfKubernetes(name, variables[name] ?? ''))
    .map((name) => {
      const advice = redisOptionAdvice(
        name.slice('NUTHATCH_'.length).toLowerCase().replaceAll('_', '-'),
        variableOf,
      );
      return `${name} ${advice ?? `is set, but is not a variable of Nuthatch${suggestion(name, known)}`}`;
    });
}

function quotedSecrets(variables: Variables): string[] {
  return optionNames
    .filter((name) => optionSpec(name).kind.secret)
    .filter((name) => /^(["']).*\1$/s.test(variableText(variables, name) ?? ''))
    .map(
      (name) =>
        `${variableOf(name)} is in quotes, which count as part of the ${name}: remove them if they are not meant`,
    );
}

function suggestion(given: string, names: readonly string[]): string {
  const nearest = nearestName(given, names);
  return nearest === undefined ? '; `nuthatch start --help` lists them' : `; did you mean ${nearest}?`;
}

function quoted(text: string): string {
  return /^[^\s"']+$/.test(text) ? shownValue(text) : `"${shownValue(text).replaceAll('"', '\\"')}"`;
}
