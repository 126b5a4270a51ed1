/**
 * Loads the settings of `nuthatch start`. Each option comes from the first of these sources that sets it:
 *
 *   flag  >  NUTHATCH_* environment variable  >  configuration file  >  default
 *
 * Values that are overridden are validated too, and all problems are reported together.
 */
import { isDeepStrictEqual } from 'node:util';
import { escaped, shownValue } from '../../admin/text/safe-text.js';
import { formatBytes, nearestName } from '../../base/index.js';
import { busTlsProblem, isLoopback, loadUsers, optionRanges, type TlsOptions } from '../../server/index.js';
import { checkCluster, hasProcesses, isOfCluster } from './cluster-settings.js';
import type { ConfigFile } from './config-file.js';
import { reasonOf } from './file-problem.js';
import { flagName } from './flag-name.js';
import { file as fileKind } from './option-kinds.js';
import { flagOf, type OptionName, optionNames, optionSpec, type Settings } from './options-table.js';
import { redisOptionAdvice, redisServerFlagAdvice } from './redis-options.js';
import { secretWarnings } from './secret-warnings.js';
import { readClusterSecretFile, readPasswordFile } from './text-file.js';
import { readTlsFiles } from './tls-files.js';
import { isOfKubernetes, type Variables, variableOf, variableText, withoutQuotes } from './variables.js';

/** The options on the command line. Boolean flags are true or false, and all other values are still strings. */
export type Flags = Readonly<Partial<Record<OptionName, string | boolean>>>;

/** The options that hold a secret. Each has a second option, whose name ends in -file. */
export const secretNames = [
  'password',
  'secondary-password',
  'cluster-secret',
  'secondary-cluster-secret',
] as const;

export interface LoadedSettings {
  readonly settings: Settings;
  readonly tls: TlsOptions | undefined;
  readonly warnings: readonly string[];
}

export class SettingsError extends Error {
  override readonly name = 'SettingsError';
  readonly problems: readonly string[];

  constructor(problems: readonly string[], warnings: readonly string[]) {
    const count = problems.length === 1 ? 'a problem' : `${problems.length} problems`;
    const indented = (lines: readonly string[]) => lines.map((line) => `  ${escaped(line)}`);
    const causes = warnings.length === 0 ? [] : ['These warnings may be related:', ...indented(warnings)];
    const title = `The node cannot start, because its configuration has ${count}:`;
    super([title, ...indented(problems), ...causes].join('\n'));
    this.problems = problems;
  }
}

/** A value for an option, together with the source that it came from. */
interface Given {
  readonly name: OptionName;
  readonly text: string;
  /** The source as error messages name it: "--port", "NUTHATCH_PORT" or "nuthatch.toml:3: port". */
  readonly place: string;
  /** What error messages append to `place`: " 70000", "=70000" or ' = "70000"'. It is empty for secrets. */
  readonly shown: string;
  /** The precedence of the source: 0 for flags, 1 for environment variables, 2 for the file. The lowest wins. */
  readonly rank: number;
}

/**
 * Merges and validates the settings. Rejects with a SettingsError that lists all problems.
 *
 * @param others The command-line arguments that Commander did not recognize.
 */
export async function loadSettings(
  flags: Flags,
  variables: Variables,
  others: readonly string[] = [],
): Promise<LoadedSettings> {
  const problems = unknownWords(others);
  const given = [...fromFlags(flags), ...fromVariables(variables)];
  const config = fileKind().parse(given.find((one) => one.name === 'config')?.text ?? '');
  if ('value' in config) {
    // This import is deferred because most nodes start without a file and do not need the TOML parser.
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
  for (const name of secretNames) readSecretFile(name, values, places, problems);
  const settings = withDefaults(values);
  const placeOf = (name: OptionName) => {
    const place = places.get(name);
    return place && `${place.place}${place.shown}`;
  };
  // If a password was set but is invalid, that has already been reported.
  const hasLogin = places.has('password') || places.has('password-file') || places.has('acl-file');
  if (!isLoopback(settings.host) && !hasLogin)
    problems.push(
      `${placeOf('host')} can be reached from other machines, so a password is required. ` +
        'Set one with NUTHATCH_PASSWORD or --password-file, or listen on 127.0.0.1.',
    );
  if (settings['secondary-password'] !== '' && !places.has('password') && !places.has('password-file'))
    problems.push(
      'A secondary password requires a password. Set one with NUTHATCH_PASSWORD or --password-file.',
    );
  if (settings['acl-file'] !== '') {
    const users = { password: settings.password, secondaryPassword: '', aclFile: settings['acl-file'] };
    problems.push(...loadUsers(users, settings.host).problems);
  }
  if (settings['http-port'] === settings.port && settings.port !== 0)
    problems.push(`${placeOf('http-port')} is the same as the client port. Use a different port for HTTP.`);
  const memory = settings['max-memory'];
  const { max } = optionRanges.maxMemoryBytes;
  if (!hasProcesses(settings) && 'bytes' in memory && memory.bytes > max)
    problems.push(
      `${placeOf('max-memory')} is too large for one node. Use at most ${formatBytes(max)}, or run several nodes with --processes.`,
    );
  const cluster = checkCluster(settings, placeOf);
  const { tls, problems: tlsProblems } = readTlsFiles(settings, (name) => placeOf(name) ?? flagOf(name));
  problems.push(...cluster.problems, ...tlsProblems);
  const unusable =
    isOfCluster(settings) && tlsProblems.length === 0 && busTlsProblem(settings['bus-tls'], tls);
  if (unusable) problems.push(`${placeOf('bus-tls')} ${unusable}.`);
  const warnings = [
    ...unknownVariables(variables),
    ...quotedSecrets(variables),
    ...secretWarnings(settings),
    ...cluster.warnings,
  ];
  if (problems.length > 0) throw new SettingsError(problems, warnings);
  return { settings, tls, warnings };
}

/**
 * Completes the settings that a supervisor has validated and sent to this node. The TLS files are read again, because
 * they may have been renewed. Options may be missing, because Nuthatch may have been upgraded while the supervisor ran.
 */
export function assignedSettings(assigned: Partial<Settings>): LoadedSettings {
  const settings = withDefaults(new Map(Object.entries(assigned)));
  const { tls, problems } = readTlsFiles(settings, (name) => `${flagOf(name)} ${settings[name]}`);
  if (problems.length > 0) throw new SettingsError(problems, []);
  return { settings, tls, warnings: [] };
}

function withDefaults(values: ReadonlyMap<string, unknown>): Settings {
  return Object.fromEntries(
    optionNames.map((name) => [name, values.has(name) ? values.get(name) : optionSpec(name).default]),
  ) as Settings;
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
        `${place}: ${shownValue(key)} ${redisOptionAdvice(key) ?? `is not a known option. ${suggestion(key, names)}`}`,
      );
    else if (digits !== undefined && isAnother(name, digits, text))
      problems.push(
        `${place}: TOML reads the value of ${key} as a number, so its exact text would be lost. Put the value in quotes.`,
      );
    else return [newGiven(name, text, `${place}: ${key}`, ` = ${written}`, 2)];
    return [];
  });
}

function newGiven(name: OptionName, text: string, place: string, shown: string, rank: number): Given {
  return { name, text, place, shown: optionSpec(name).kind.secret ? '' : shown, rank };
}

/** Returns true if reading the value as a TOML number changes it. For example, the password 1_000 would become 1000. */
function isAnother(name: OptionName, digits: string, number: string): boolean {
  const { kind } = optionSpec(name);
  const [asText, asNumber] = [kind.parse(digits), kind.parse(number)];
  return 'value' in asText && 'value' in asNumber && !isDeepStrictEqual(asText.value, asNumber.value);
}

/** Reads a secret from its file, unless a source with higher precedence sets the secret directly. */
function readSecretFile(
  name: (typeof secretNames)[number],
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
    problems.push(`${direct.place} and ${file.place} are both set. Use only one of them.`);
    return;
  }
  const what = name.replace('cluster-', '').replace('-', ' ');
  const place = `${file.place}${file.shown}`;
  try {
    const path = String(values.get(fileName));
    const text = name.endsWith('password') ? readPasswordFile(path) : readClusterSecretFile(path);
    // Flags cannot change while the node runs, so the file of a secondary secret stays in place between rotations.
    if (name.startsWith('secondary-') && text.trim() === '') {
      values.delete(name);
      return;
    }
    const parsed = optionSpec(name).kind.parse(text);
    if (text === '') problems.push(`${place} is an empty file. Write the ${what} into it.`);
    else if ('problem' in parsed) problems.push(`The ${what} in ${place} ${parsed.problem}`);
    values.set(name, text);
  } catch (error) {
    problems.push(
      `${place} cannot be read (${reasonOf(error)}). Use the path of a file that contains the ${what}.`,
    );
  }
}

/** Returns messages about unrecognized arguments. They show only the names of flags, because values may be secrets. */
function unknownWords(words: readonly string[]): string[] {
  const known = [...optionNames.map(flagOf), '--check'];
  const flags = words.filter((word) => /^-./.test(word)).map(flagName);
  // If there are unknown flags, the other arguments may be their values, so those are not reported separately.
  if (words.length === 0 || flags.length > 0)
    return flags.map(
      (flag) => redisServerFlagAdvice(flag) ?? `${flag} is not a known option. ${suggestion(flag, known)}`,
    );
  if (words.length === 1 && /^\d+$/.test(words[0]))
    return ['The command line contains a number without a flag. To set the port, use --port.'];
  if (words.length === 1 && /\.(conf|toml)$/.test(words[0]))
    return [
      'The command line contains a file name without a flag. To use a configuration file, pass it with --config.',
    ];
  const what = words.length === 1 ? 'an unexpected argument' : `${words.length} unexpected arguments`;
  return [`The command line contains ${what}. If a value contains spaces, put it in quotes.`];
}

function unknownVariables(variables: Variables): string[] {
  // The commands that connect to a node, and nuthatch/register, may share the environment of the node.
  const known = [...optionNames, 'user', 'url', 'postgres-url', 'options'].map(variableOf);
  return (
    Object.keys(variables)
      .filter((name) => name.startsWith('NUTHATCH_') && !known.includes(name))
      // A node inherits these from `nuthatch up`, or shares its environment with `nuthatch dashboard`.
      .filter((name) => !name.startsWith('NUTHATCH_DASHBOARD_'))
      .filter((name) => !isOfKubernetes(name, variables[name] ?? ''))
      .map((name) => {
        const advice = redisOptionAdvice(
          name.slice('NUTHATCH_'.length).toLowerCase().replaceAll('_', '-'),
          variableOf,
        );
        return `${name} ${advice ?? `is set, but Nuthatch does not use that variable. ${suggestion(name, known)}`}`;
      })
  );
}

function quotedSecrets(variables: Variables): string[] {
  return optionNames
    .filter((name) => optionSpec(name).kind.secret)
    .filter((name) => /^(["']).*\1$/s.test(variableText(variables, name) ?? ''))
    .map(
      (name) =>
        `The value of ${variableOf(name)} is in quotes, which count as part of the ${name.replaceAll('-', ' ')}. Remove them if that is not intended.`,
    );
}

function suggestion(given: string, names: readonly string[]): string {
  const nearest = nearestName(given, names);
  return nearest === undefined
    ? 'Run `nuthatch start --help` to list the options.'
    : `Did you mean ${nearest}?`;
}

function quoted(text: string): string {
  return /^[^\s"']+$/.test(text) ? shownValue(text) : `"${shownValue(text).replaceAll('"', '\\"')}"`;
}
