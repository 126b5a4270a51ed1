/** What the cache needs of a client of the application, whatever its library. One class for each library. */
import type { Argument } from '../../../connection/command-encoder.js';
import type { ClientEvents } from './client-events.js';

export interface ClientAdapter {
  /** For messages, such as "node-redis". */
  readonly library: string;
  readonly isCluster: boolean;
  /** The client's own key prefix. The cache adds it, before its own, since no library does so for all commands. */
  readonly keyPrefix: string | Uint8Array;
  /** Undefined: the client has no events that tell whether it is ready. */
  readonly events: ClientEvents | undefined;
  readonly isReady: boolean;
  /** `key` decides the node of a cluster; undefined: any primary. May throw. */
  send(args: readonly Argument[], key: string | Uint8Array | undefined): SentCommand;
  /**
   * Asks the server of another key about this one. Its answer is a redirection, from which some clients learn that a
   * slot has another primary.
   */
  readonly redirect?: ((key: Argument, other: Argument) => void) | undefined;
  /** The server's reply that this error stands for, such as "NOSCRIPT No matching script". Undefined: there is none. */
  replyOf(error: unknown): string | undefined;
}

export interface SentCommand {
  /** Bulks are bytes. */
  readonly reply: Promise<unknown>;
  /**
   * The call has timed out or failed. The client must not send the command any more: after a later delete it would
   * bring the old value back.
   */
  withdraw(): void;
}

/** Server errors begin with a code in capitals, or on Redis 6.2 with a position in a script. Others do not. */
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
