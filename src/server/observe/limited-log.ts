/**
 * Limits how much a node logs, so that no client or stranger can fill the disk or bury other messages.
 *
 * Messages that have the same level and begin with the same three words are of one kind, such as "Disconnected a
 * client" or "A script logged". Each kind has a limit of its own, so a flood of one kind does not hide the others. A
 * message should therefore begin with fixed words, and quote what a client has sent only after them.
 */
import type { Log } from '../config/options.js';
import { LogLimit } from '../log-limit.js';

const PERIOD_MS = 60_000;
/** In one period, a kind may have this many lines, and the same message may be repeated this often. */
const MAX_OF_KIND = 100;
const MAX_REPEATS = 10;
/** Further kinds share one limit for each level. */
const MAX_KINDS = 100;
const MAX_MESSAGE_LENGTH = 8_000;

type Level = 'debug' | 'info' | 'warn' | 'error';
type Facts = Parameters<Log['warn']>[1];

interface Kind {
  readonly name: string;
  readonly level: Level;
  omitted: number;
  lastOmitted: string;
}

export function limitedLog(log: Log): Log {
  const kinds = new Map<string, Kind>();
  // All kinds share one period, so that a single timer can report what was omitted.
  const limit = new LogLimit({ maxLines: MAX_OF_KIND, maxRepeats: MAX_REPEATS });

  const endPeriod = (): void => {
    for (const { level, omitted, lastOmitted } of kinds.values())
      if (omitted > 0)
        log[level](`Similar messages that were not logged in the last minute: ${omitted}.`, { lastOmitted });
    kinds.clear();
    limit.clear();
  };
  const kindOf = (level: Level, message: string): Kind => {
    if (kinds.size === 0) setTimeout(endPeriod, PERIOD_MS).unref();
    // Words with digits are addresses, ids or amounts.
    const words = message.split(' ', 3).filter((word) => !/\d/.test(word));
    const own = `${level} ${words.join(' ')}`;
    const name = kinds.size < MAX_KINDS || kinds.has(own) ? own : level;
    const kind = kinds.get(name) ?? { name, level, omitted: 0, lastOmitted: '' };
    kinds.set(name, kind);
    return kind;
  };
  const at =
    (level: Level) =>
    (whole: string, ...facts: [Facts?]): void => {
      const message = whole.length > MAX_MESSAGE_LENGTH ? `${whole.slice(0, MAX_MESSAGE_LENGTH)}...` : whole;
      const kind = kindOf(level, message);
      if (limit.passes(kind.name, 0, message)) {
        log[level](message, ...facts);
        return;
      }
      kind.omitted++;
      kind.lastOmitted = message;
    };

  const limited = {
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    // CONFIG reads and sets the level.
    get level(): unknown {
      return (log as { readonly level?: unknown }).level;
    },
    ...(log.setLevel && { setLevel: log.setLevel.bind(log) }),
  };
  return limited;
}
