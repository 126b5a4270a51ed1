/**
 * SIGHUP makes `nuthatch start` read its settings again, and apply those that concern security. If anything is invalid,
 * nothing changes. A supervisor checks the settings in the same way as a node, and then sends them to its nodes.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  type Log,
  OptionsError,
  type ResolvedNodeOptions,
  resolve,
  type SecurityUpdate,
  withSecurityUpdate,
} from '../../server/index.js';
import { busSecurity, clusterOptions, isOfCluster } from '../settings/cluster-settings.js';
import { type OptionName, optionNames, type Settings } from '../settings/options-table.js';
import { assignedSettings, type LoadedSettings, SettingsError, secretNames } from '../settings/settings.js';
import type { HangUps } from './signals.js';

const tlsNames: readonly OptionName[] = ['tls-cert', 'tls-key', 'tls-ca', 'tls-clients'];

export interface SettingsSource {
  /** The settings as they were read at startup, before the command completed them. */
  readonly loaded: LoadedSettings;
  /** Reads them again. It is undefined if they came from a supervisor. */
  readonly read: (() => Promise<LoadedSettings>) | undefined;
  /** The requests to read them again. */
  readonly hangUps: HangUps;
}

/** Throws an OptionsError if it refuses the update. `changes` has the changed settings. */
type Apply = (update: SecurityUpdate, changes: Partial<Settings>) => void;

export class Reloader {
  /** True from a refused reload until the next successful one. */
  isRefused = false;
  readonly #first: LoadedSettings;
  readonly #log: Log;
  readonly #apply: Apply;
  #settings: Settings;
  #queue = Promise.resolve();

  constructor(first: LoadedSettings, log: Log, apply: Apply) {
    this.#first = first;
    this.#log = log;
    this.#apply = apply;
    this.#settings = first.settings;
  }

  /**
   * Resolves when the reload has been applied or refused. Reloads run one after the other. Without `read`, only the files
   * that the current settings name are read again.
   */
  reload(read?: () => LoadedSettings | Promise<LoadedSettings>): Promise<void> {
    this.#queue = this.#queue.then(async () => {
      try {
        this.#take(read === undefined ? assignedSettings(this.#settings) : await read());
        this.isRefused = false;
      } catch (error) {
        if (!(error instanceof SettingsError || error instanceof OptionsError)) throw error;
        this.isRefused = true;
        this.#log.error(
          `The settings were not reloaded, so nothing has changed. ${error.problems.join(' ')} Correct this now, because a node that restarts may be unable to start.`,
        );
      }
    });
    return this.#queue;
  }

  #take({ settings: read, tls: readTls, warnings }: LoadedSettings): void {
    const log = this.#log;
    const before = this.#settings;
    // The client port cannot begin or cease to use TLS.
    const tls = this.#first.tls && readTls;
    const changeable: readonly OptionName[] = [
      ...secretNames,
      'acl-file',
      'bus-tls',
      ...(tls === undefined ? [] : tlsNames),
    ];
    const differing = optionNames.filter(
      // A secret counts by its value, wherever that comes from.
      (name) =>
        !isDeepStrictEqual(read[name], before[name]) && !secretNames.some((one) => name === `${one}-file`),
    );
    const changed = differing.filter((name) => changeable.includes(name));
    const changes = Object.fromEntries(changed.map((name) => [name, read[name]]));
    const settings = { ...before, ...changes };
    this.#apply(securityOf({ settings, tls }), changes);
    this.#settings = settings;
    const named = changed.map((name) => describe(name, before, settings));
    const files = [
      settings['acl-file'] === '' ? '' : ' The ACL file was reloaded.',
      tls === undefined ? '' : ' The certificate was reloaded, and new connections will use it.',
    ].join('');
    log.info(
      `The settings were reloaded: ${named.join(', ') || 'no password, secret or TLS option has changed'}.${files}`,
    );
    const ignored = differing.filter((name) => !changed.includes(name));
    if (ignored.length > 0)
      log.warn(`These changed settings take effect only after a restart: ${ignored.join(', ')}.`);
    for (const warning of warnings) if (!this.#first.warnings.includes(warning)) log.warn(warning);
  }
}

/** Returns a function that throws an OptionsError if nodes with these settings would refuse a series of updates. */
export function updateChecker(loaded: LoadedSettings): (update: SecurityUpdate) => void {
  const { settings } = loaded;
  const { host, port } = settings;
  let options: ResolvedNodeOptions = resolve({
    ...securityOf(loaded),
    host,
    port,
    cluster: clusterOptions(settings),
  });
  return (update) => {
    options = withSecurityUpdate(options, update);
  };
}

function securityOf({ settings, tls }: Omit<LoadedSettings, 'warnings'>): SecurityUpdate {
  return {
    password: settings.password,
    secondaryPassword: settings['secondary-password'],
    aclFile: settings['acl-file'],
    tls,
    cluster: isOfCluster(settings) ? busSecurity(settings) : undefined,
  };
}

/** Never shows the value of a secret. */
function describe(name: OptionName, before: Settings, after: Settings): string {
  if (name === 'bus-tls') return `${name} is now ${after[name]}`;
  return `${name} was ${after[name] === '' ? 'removed' : before[name] === '' ? 'set' : 'changed'}`;
}
