/**
 * A defect on purpose, which the torture must find: every fill is accepted.
 *
 *   nuthatch   LEASE.FILL key token ...          ->  LEASE.FILL key * ...
 *   redis      the script that fills     ->  the script that puts, with the same arguments but the token
 *   memory     fill                              ->  put
 */

import type { CacheMemory } from '#layers/client';
import type { Argument } from '#src/engines/connection/command-encoder.js';
import { Connection } from '#src/engines/connection/connection.js';

type Call = (args: readonly Argument[], options?: object) => Promise<unknown>;

/** In memory, or for all connections of this process. */
export function removeFence(memory?: CacheMemory): void {
  if (memory === undefined) {
    const connection: { call: Call } = Connection.prototype;
    const { call } = connection;
    connection.call = function (this: Connection, args, options) {
      return call.call(this, unfenced(args), options);
    };
    return;
  }
  const { leases } = memory;
  leases.fill = (db, key, at, length, _token, loaded) => leases.put(db, key, at, length, loaded);
}

/** The last call of the script that puts: EVAL text or EVALSHA hash, then 1 key data life fresh load absent tags. */
let putCall: readonly Argument[] | undefined;
const PUT_WORDS = 10;
const LIFE = 5;

function unfenced(args: readonly Argument[]): readonly Argument[] {
  const [command, first] = args;
  if (command === 'LEASE.FILL') return [command, first, '*', ...args.slice(3)];
  if (command !== 'EVAL' && command !== 'EVALSHA') return args;
  // Reads of values with tags have a token there.
  if (args.length === PUT_WORDS && typeof args[LIFE] === 'number') putCall = [command, first];
  if (args.length !== PUT_WORDS + 1 || putCall === undefined) return args;
  return [...putCall, 1, args[3], ...args.slice(5)];
}
