/** Finds user names and passwords in requests. Unlike Redis, also in requests with a wrong number of arguments. */
import type { Request } from '../../resp/index.js';
import { type CommandTraits, Trait } from '../dispatch/command-traits.js';

export const REDACTED = '(redacted)';

const nothing: ReadonlySet<number> = new Set();

const secretParameters =
  'requirepass password masterauth masteruser tls-key-file-pass tls-client-key-file-pass'.split(' ');

/** The indexes of the arguments that are secret. */
export function secretArguments(command: CommandTraits, request: Request): ReadonlySet<number> {
  if ((command.flags & Trait.SECRET) === 0) return nothing;
  const secret = new Set<number>();
  if (command.name === 'auth') {
    for (let i = 1; i < request.count; i++) secret.add(i);
  } else if (command.name === 'hello') {
    for (let i = 2; i < request.count; i++) {
      if (!request.is(i, 'AUTH')) continue;
      secret.add(i + 1).add(i + 2);
      i += 2;
    }
  } else {
    for (let i = 2; i < request.count; i += 2) {
      if (secretParameters.includes(request.text(i).toLowerCase())) secret.add(i + 1);
    }
  }
  return secret;
}
