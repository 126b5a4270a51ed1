/**
 * Counts the commands of Redis that clients send although a node lacks them, and logs one warning for each. Some
 * packages swallow the error reply, so this may be the only sign that they do not work.
 *
 * Only names from a fixed list are recorded. That bounds the counters and the log, and keeps keys and passwords out of
 * them.
 */

import type { Request } from '../../resp/index.js';
import { absenceOf, unsupportedNames } from '../command-facts/unsupported-commands.js';
import { Mode } from '../connection/session.js';
import { LogLimit } from '../log-limit.js';
import type { CommandSession } from './command-node.js';

/** No known command or subcommand has a longer name. */
const MAX_NAME_BYTES = 32;

/**
 * Clients and monitoring tools send these commands to find out what a server offers, and are prepared for an error.
 * PFCOUNT tells them whether a string is a HyperLogLog. An application that uses HyperLogLogs also sends PFADD.
 */
const probes: ReadonlySet<string> = new Set([
  'client|capa',
  'cluster|slot-stats',
  'commandlog',
  'debug',
  'ft._list',
  'lastsave',
  'lolwut',
  'module',
  'pfcount',
  'sentinel',
]);

export class UnsupportedCalls {
  /** Unlike the counters, this limit survives CONFIG RESETSTAT. */
  readonly #logLimit = new LogLimit();

  /** Call this for a request whose command or subcommand the node does not have. */
  record(session: CommandSession, request: Request): void {
    if ((session.modes & Mode.UNAUTHENTICATED) !== 0) return;
    const command = wordOf(request, 0);
    const name = unsupportedNames.has(command) ? command : `${command}|${wordOf(request, 1)}`;
    if (!unsupportedNames.has(name) || probes.has(name)) return;
    const { stats, log } = session.node;
    stats.unsupportedCommands.set(name, (stats.unsupportedCommands.get(name) ?? 0) + 1);
    if (!this.#logLimit.passes(name)) return;
    const sender = session.scriptFrom >= 0 ? 'A script called' : 'A client sent';
    const what = `${name.toUpperCase().replace('|', ' ')} ${absenceOf(name)}`.trimEnd();
    log.warn(
      `${sender} the unsupported command ${what}. ` +
        'Check that the application works, because some packages hide this error. Further calls are only counted, in INFO unsupported.',
      { address: session.address },
    );
  }
}

/** Returns the word in lower case, or '' if it cannot be the name of a command or subcommand. */
function wordOf(request: Request, i: number): string {
  const word = i < request.count && request.lengths[i] <= MAX_NAME_BYTES ? request.text(i) : '';
  return word.includes('|') ? '' : word.toLowerCase();
}
