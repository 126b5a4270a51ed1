/**
 * Records denied requests and failed logins for ACL LOG and INFO. Failed logins also go to the node's log, with a rate
 * limit, because a misconfigured client retries forever.
 */

import { clientLine } from '../connection/client-line.js';
import type { CommandNode, CommandSession } from '../dispatch/command-node.js';
import { LogLimit } from '../log-limit.js';
import { quotedKey } from '../quoting.js';
import type { Denial } from './permissions.js';

/** As in Redis, an event is added to a similar entry among the newest few, if that entry is recent. */
const GROUPED_ENTRIES = 10;
const GROUPED_MS = 60_000;
/** These two limits bound the memory to about 10 MB, however large `maxEntries` is. */
const MOST_ENTRIES = 10_000;
const MAX_NAME_BYTES = 256;
const WARNINGS_PER_PERIOD = 10;
const WARNING_PERIOD_MS = 60_000;

export interface AclLogEntry {
  readonly count: number;
  readonly reason: Denial['reason'] | 'auth';
  readonly context: 'toplevel' | 'multi' | 'lua';
  readonly object: string;
  readonly username: string;
  /** The monotonic time of the latest event. */
  readonly atMs: number;
  readonly clientInfo: string;
}

export class AclLog {
  /** The CONFIG parameter acllog-max-len. */
  maxEntries = 128;
  /** The newest entry is first. */
  readonly entries: AclLogEntry[] = [];
  readonly #node: Pick<CommandNode, 'clock' | 'log' | 'stats' | 'users'>;
  readonly #logLimit = new LogLimit({ periodMs: WARNING_PERIOD_MS, maxLines: WARNINGS_PER_PERIOD });
  #unlogged = 0;

  constructor(node: Pick<CommandNode, 'clock' | 'log' | 'stats' | 'users'>) {
    this.#node = node;
  }

  /** Records a denied request, and returns its error reply. */
  denied(session: CommandSession, { reason, object, message }: Denial): string {
    this.#add(session, reason, object, session.user.name);
    return `NOPERM ${message}`;
  }

  /** @param command The command that the client used to log in. */
  failedLogin(session: CommandSession, command: string, username: string): void {
    this.#add(session, 'auth', command, username);
    const user = this.#node.users.find(username);
    // An unknown name is not logged, because it may be a password that was sent in the wrong place.
    const why =
      user === undefined
        ? 'as a user that does not exist'
        : `as the user ${quotedKey(username)}${user.rules.isEnabled ? ' with a wrong password' : ', which is disabled'}`;
    this.#warn(`A client at ${session.address.replace(/:\d+$/, '')} tried to log in ${why}.`);
  }

  #add(session: CommandSession, reason: AclLogEntry['reason'], name: string, user: string): void {
    this.#node.stats.aclDenials[reason]++;
    const { entries } = this;
    const [object, username] = [name, user].map(shortened);
    const context = contextOf(session);
    const atMs = this.#node.clock.monotonicMs();
    const isSimilar = (entry: AclLogEntry): boolean =>
      entry.reason === reason &&
      entry.context === context &&
      entry.object === object &&
      entry.username === username &&
      atMs - entry.atMs <= GROUPED_MS;
    const at = entries.slice(0, GROUPED_ENTRIES).findIndex(isSimilar);
    const count = at < 0 ? 1 : entries.splice(at, 1)[0].count + 1;
    entries.unshift({ count, reason, context, object, username, atMs, clientInfo: clientLine(session) });
    entries.length = Math.min(entries.length, this.maxEntries, MOST_ENTRIES);
  }

  #warn(message: string): void {
    if (!this.#logLimit.passes('login', this.#node.clock.monotonicMs(), message)) {
      this.#unlogged++;
      return;
    }
    const omitted = this.#unlogged === 0 ? '' : ` Failed logins that were not logged: ${this.#unlogged}.`;
    this.#unlogged = 0;
    this.#node.log.warn(message + omitted);
  }
}

function contextOf({ scriptFrom, inExec, transaction }: CommandSession): AclLogEntry['context'] {
  if (scriptFrom >= 0) return 'lua';
  return inExec || transaction !== undefined ? 'multi' : 'toplevel';
}

/** A slice would keep the whole string in memory, so the bytes are copied. */
function shortened(name: string): string {
  if (name.length <= MAX_NAME_BYTES) return name;
  return `${Buffer.from(name.slice(0, MAX_NAME_BYTES), 'latin1').toString('latin1')}...`;
}
