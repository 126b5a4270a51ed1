/** Writes statements to a connection in the extended query protocol. */
import type { Wire } from './pg-internals.js';
import type { SentValue } from './pg-values.js';

/** This message ends a transaction that has no `BEGIN`. It consists of the type `S` and its length. */
const SYNC_MESSAGE = Buffer.from([0x53, 0, 0, 0, 4]);

export interface WireStatement {
  readonly text: string;
  /** Without them, the statement is only parsed. */
  readonly values?: readonly SentValue[];
  /** The name of a prepared statement. If `isPrepared` is true, the connection already has it. */
  readonly name?: string;
  readonly isPrepared?: boolean;
}

/**
 * Sends the statements as one packet. PostgreSQL runs them in one transaction, which it ends by itself even if one of them fails.
 *
 * Early versions of pg 8 have a single buffer, which collects the messages until `flush`. Their method `sync` would overwrite it before
 * it has been sent.
 */
export function sendStatements(wire: Wire, statements: readonly WireStatement[]): void {
  // The sockets of some runtimes cannot be corked.
  wire.stream.cork?.();
  for (const { text, values, name = '', isPrepared } of statements) {
    if (!isPrepared) wire.parse({ name, text, types: [] }, true);
    if (values === undefined) continue;
    wire.bind({ statement: name, values: [...values] }, true);
    wire.describe({ type: 'P', name: '' }, true);
    wire.execute({}, true);
  }
  wire.flush();
  if (wire.stream.writable) wire.stream.write(SYNC_MESSAGE);
  wire.stream.uncork?.();
}
