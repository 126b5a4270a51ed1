/** Determines whether a request changes data. For some commands, that depends on an option. */
import type { Request } from '../../resp/index.js';
import type { Session } from '../connection/session.js';
import { type CommandTraits, Trait } from './command-traits.js';

/** EXEC changes data if a command of its transaction does. */
export function writes({ transaction }: Session, command: CommandTraits, request: Request): boolean {
  if ((command.flags & Trait.EXECUTES) === 0) return changesData(command, request);
  return transaction?.commands.some((one, i) => changesData(one, transaction.request(i))) === true;
}

export function changesData(command: CommandTraits, request: Request): boolean {
  return (command.flags & Trait.CHANGES) !== 0 || removesByOption(command, request);
}

export function removesByOption(command: CommandTraits, request: Request): boolean {
  return (command.flags & Trait.MAY_TAKE_AWAY) !== 0 && hasOneOf(command.spec.takesAwayWith ?? [], request);
}

/** Returns true for the commands with which clients take locks. */
export function setsIfAbsent({ spec: { name } }: CommandTraits, request: Request): boolean {
  if (name !== 'set') return name === 'setnx' || name === 'msetnx';
  for (let i = 3; i < request.count; i++) if (request.is(i, 'NX')) return true;
  return false;
}

function hasOneOf(words: readonly string[], request: Request): boolean {
  for (let i = 2; i < request.count; i++) {
    for (const word of words) if (request.is(i, word)) return true;
  }
  return false;
}

/** Returns whether a replica can serve the command. Shard channels exist only on the primary. */
export function readsOnly(flags: number, changes: boolean): boolean {
  if (changes || (flags & Trait.SHARD_CHANNEL) !== 0) return false;
  return (flags & Trait.WRITE) === 0 || (flags & Trait.READS_KEYS) !== 0;
}
