/**
 * Finds the arguments that SLOWLOG and MONITOR must not show. A refused request can have a password in any position, for
 * example after a misspelled name or with a space in it. So unlike in Redis, everything is hidden from the first argument
 * that is not understood.
 */
import type { Request } from '../../resp/index.js';
import { type CommandTraits, Trait } from '../command-facts/command-traits.js';
import { parameters } from '../config/config-table.js';

export const REDACTED = '(redacted)';

const nothing: ReadonlySet<number> = new Set();

const secretParameters: ReadonlySet<string> = new Set(
  'requirepass masterauth masteruser tls-key-file-pass tls-client-key-file-pass'.split(' '),
);
const knownParameters: ReadonlySet<string> = new Set(parameters.map(({ name }) => name));

/** The indexes of the arguments that are secret. */
export function secretArguments(command: CommandTraits, request: Request): ReadonlySet<number> {
  if ((command.flags & Trait.SECRET) === 0) return nothing;
  const secret = new Set<number>();
  let understood = 1;
  if (command.name === 'hello') understood = readHello(request, secret);
  else if (command.name === 'config|set') understood = readConfigSet(request, secret);
  for (let i = understood; i < request.count; i++) secret.add(i);
  return secret;
}

/** Adds the credentials to `secret`. Returns the index of the first argument that is not understood. */
function readHello(request: Request, secret: Set<number>): number {
  if (request.count === 1 || !(request.is(1, '2') || request.is(1, '3'))) return 1;
  let i = 2;
  while (i < request.count) {
    if (request.is(i, 'AUTH')) {
      secret.add(i + 1).add(i + 2);
      i += 3;
    } else if (request.is(i, 'SETNAME')) i += 2;
    else break;
  }
  return i;
}

/** Like `readHello`, for the pairs of CONFIG SET. */
function readConfigSet(request: Request, secret: Set<number>): number {
  let i = 2;
  for (; i < request.count; i += 2) {
    const name = request.text(i).toLowerCase();
    if (secretParameters.has(name)) secret.add(i + 1);
    else if (!knownParameters.has(name)) break;
  }
  return i;
}
