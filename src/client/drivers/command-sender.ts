import type { Reply } from '../../resp/index.js';
import type { Argument } from '../connection/command-encoder.js';
import type { CallOptions } from '../connection/connection.js';

/** A `Connection`, or a client of another library. Answers come in the order of the commands. */
export interface CommandSender {
  call<B = Uint8Array, R = Reply<B>>(args: readonly Argument[], options?: CallOptions<B, R>): Promise<R>;
  /** Only if it calls a whole cluster: the primaries that may have keys with this prefix. */
  readonly primaries?: ((prefix: string, deadlineMs: number) => Promise<Primaries>) | undefined;
}

export interface Primaries {
  /** One for each primary, which sends only SCAN. */
  readonly callers: readonly CommandSender[];
  /** Whether keys may have moved between primaries since. */
  haveMoved(deadlineMs: number): Promise<boolean>;
}
