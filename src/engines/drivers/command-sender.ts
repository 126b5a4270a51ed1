import type { Reply } from '../../resp/index.js';
import type { Argument } from '../connection/command-encoder.js';
import type { CallOptions } from '../connection/connection.js';

/** Sends commands to a server, through a `Connection` or another library's client. Replies arrive in command order. */
export interface CommandSender {
  call<B = Uint8Array, R = Reply<B>>(args: readonly Argument[], options?: CallOptions<B, R>): Promise<R>;
  /** Lists the primaries that may hold keys with this prefix. Only the senders of existing clients have this method. */
  readonly primaries?: ((prefix: string, deadlineMs: number) => Promise<Primaries>) | undefined;
}

export interface Primaries {
  /** One sender for each primary. Those of a cluster accept only SCAN. */
  readonly callers: readonly CommandSender[];
  /** The replies of the primaries to CLUSTER NODES when they were listed. */
  readonly views?: readonly string[];
  /** Resolves to true if keys may have moved between the primaries since they were listed. */
  haveMoved(deadlineMs: number): Promise<boolean>;
}
