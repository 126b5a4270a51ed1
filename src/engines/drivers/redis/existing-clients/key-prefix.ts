/**
 * Applies the `keyPrefix` of an application's client. The cache sees only the keys that have this prefix, and the
 * prefix is removed from their names. No library applies the prefix to all commands: ioredis skips SCAN, and node-redis
 * skips everything that goes through `sendCommand`. So it is applied here:
 *
 *   GET             The prefix is prepended to the key.
 *   EVAL, EVALSHA   The prefix is prepended to each key.
 *   SCAN            The prefix is prepended to the pattern, and removed from the keys in the reply.
 */
import { InvariantError, isUint8Array } from '../../../../base/index.js';
import type { Argument } from '../../../connection/command-encoder.js';
import { escapePattern } from '../../delete-by-prefix.js';

const keyless: ReadonlySet<unknown> = new Set([
  'CLIENT',
  'CLUSTER',
  'CONFIG',
  'HELLO',
  'INFO',
  'PING',
  'SCRIPT',
  'TIME',
]);
/** The index of the first key in `EVAL script numkeys key ...`. */
const SCRIPT_KEYS = 3;

/** Returns the key that determines which cluster node receives a command, if the command has a key. */
export function routingKey(args: readonly Argument[]): string | Uint8Array | undefined {
  const isScript = args[0] === 'EVALSHA' || args[0] === 'EVAL';
  const isKeyless = isScript ? Number(args[2]) === 0 : args[0] !== 'GET';
  if (isKeyless) return undefined;
  const key = args[isScript ? SCRIPT_KEYS : 1];
  return typeof key === 'number' ? String(key) : key;
}

export class ClientKeys {
  readonly #prefix: Buffer;

  constructor(prefix: string | Uint8Array) {
    this.#prefix = Buffer.from(prefix);
  }

  sent(args: readonly Argument[]): readonly Argument[] {
    if (this.#prefix.length === 0) return args;
    const [command] = args;
    if (command === 'SCAN') {
      const all = args.includes('MATCH') ? args : [...args, 'MATCH', '*'];
      return all.map((arg, place) => (all[place - 1] === 'MATCH' ? this.#pattern(arg) : arg));
    }
    if (command === 'GET') return [command, this.joined(args[1])];
    if (keyless.has(command)) return args;
    if (command !== 'EVAL' && command !== 'EVALSHA')
      throw new InvariantError(`ClientKeys does not know which arguments of ${String(command)} are keys.`);
    const end = SCRIPT_KEYS + Number(args[2]);
    return args.map((arg, place) => (place >= SCRIPT_KEYS && place < end ? this.joined(arg) : arg));
  }

  received(command: unknown, reply: unknown): unknown {
    if (this.#prefix.length === 0 || command !== 'SCAN' || !Array.isArray(reply)) return reply;
    const [cursor, keys] = reply;
    return [cursor, keys.map((key: Uint8Array) => key.subarray(this.#prefix.length))];
  }

  joined(key: Argument): Buffer {
    return Buffer.concat([this.#prefix, bytesOf(key)]);
  }

  #pattern(pattern: Argument): Buffer {
    const escaped = escapePattern(this.#prefix.toString('latin1'));
    return Buffer.concat([Buffer.from(escaped, 'latin1'), bytesOf(pattern)]);
  }
}

function bytesOf(arg: Argument): Uint8Array {
  return isUint8Array(arg) ? arg : Buffer.from(String(arg));
}
