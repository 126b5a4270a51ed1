/** The common interface to an application's Redis client. Each supported library has an adapter that implements it. */

import { isUint8Array } from '../../../../base/index.js';
import type { Argument } from '../../../connection/command-encoder.js';

export interface ClientAdapter {
  /** The name of the library for use in messages, such as "node-redis". */
  readonly library: string;
  readonly isCluster: boolean;
  /**
   * The client's own key prefix. The cache adds this prefix to its keys, because no library applies the prefix to all
   * commands.
   */
  readonly keyPrefix: string | Uint8Array;
  /** The client's event methods, or undefined if the client emits no events about its readiness. */
  readonly events: ClientEvents | undefined;
  readonly isReady: boolean;
  /** The most commands that the cache may have in flight, if the client's limit is known. Further ones wait for room. */
  readonly maxInFlight?: number;
  /**
   * Sends a command. This method may throw synchronously. In a cluster, `key` selects the node. Without a key, any
   * primary is used.
   */
  send(args: readonly Argument[], key: string | Uint8Array | undefined): SentCommand;
  /**
   * Deliberately sends a command for `key` to the wrong server, namely the one that holds the key `other`. That server
   * replies with a redirection, which makes some clients discover the slot's new primary.
   */
  readonly redirect?: ((key: Argument, other: Argument) => void) | undefined;
  /**
   * Extracts the server's error reply from an error that the library raised. An example of a reply is "NOSCRIPT No
   * matching script". Returns undefined if the error did not come from the server.
   */
  replyOf(error: unknown): string | undefined;
}

type Listener = (...args: unknown[]) => void;

/** The event methods of a client. The cache listens for `ready`, `close`, `end` and `reconnecting`. */
export interface ClientEvents {
  on(event: string, listener: Listener): unknown;
  off(event: string, listener: Listener): unknown;
}

export interface SentCommand {
  /** The reply, with bulk strings as bytes. */
  readonly reply: Promise<unknown>;
  /**
   * Prevents the client from sending or resending the command after the call has timed out or failed. Otherwise, a
   * delayed write could arrive after a subsequent delete and restore the stale value.
   */
  withdraw(): void;
}

/**
 * Recognizes errors from the server. A server error starts with an uppercase code or, on Redis 6.2, with a position in
 * a script. Errors that the libraries create do not start that way.
 */
const SERVER_ERROR = /^([A-Z][A-Z0-9]*|@user_script:) /;

export function serverErrorIn(text: string): string | undefined {
  return SERVER_ERROR.test(text) ? text : undefined;
}

export function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

export function toWord(arg: Argument): string | Buffer {
  return isUint8Array(arg) ? bufferOf(arg) : String(arg);
}
