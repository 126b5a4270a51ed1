import type { Reply } from '../../resp/index.js';
import type { ClientError, ReplyFailure } from '../errors/errors.js';

/** The server information from the reply to HELLO. If the server omits a string field, that field is empty. */
export interface ServerGreeting {
  /** The name of the server software, such as `'redis'`. */
  readonly server: string;
  /** The server's version, such as `'7.4.0'`. */
  readonly version: string;
  /** The id of this connection, as `CLIENT ID` returns it, or 0 if the server did not send one. */
  readonly id: number;
  /** The mode in which the server runs: `'standalone'`, `'cluster'` or `'sentinel'`. */
  readonly mode: string;
  /** The server's role: `'master'` or `'replica'`. */
  readonly role: string;
  /** The reply to the command in the connection's `question` option, if that option is set. */
  readonly answer?: Reply<string> | ReplyFailure;
}

/**
 * A change in the state of a connection, as passed to its `onEvent` callback.
 *
 * - `'ready'`: The handshake is done, and commands can be sent.
 * - `'broken'`: An established connection was lost (`wasReady` is true), or an attempt to connect failed. The next
 *   attempt starts in about `retryInMs` milliseconds.
 * - `'closed'`: `close()` was called. No events follow.
 */
export type ConnectionEvent =
  | { readonly kind: 'ready'; readonly server: ServerGreeting }
  | {
      readonly kind: 'broken';
      readonly error: ClientError;
      readonly wasReady: boolean;
      readonly retryInMs: number;
    }
  | { readonly kind: 'closed' };
