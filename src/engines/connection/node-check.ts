/**
 * Checks that a connection to a cluster has reached the node that the topology lists at its address. A wrong `natMap` or
 * a stale DNS answer can lead to another node. That node would redirect commands with keys, but it would acknowledge the
 * deletion of a tag or a prefix in place of the right one.
 *
 * The handshake asks for the node's id, so the check costs no round trip, and no call is sent before it has passed. The
 * next attempt to connect resolves the address again.
 */
import { ClientError, isDenied, ReplyFailure } from '../errors/errors.js';
import { warnOnce } from '../errors/warnings.js';
import type { ConnectionOptions, ResolvedConnectionOptions } from './connection-options.js';

export type ExpectedNode = NonNullable<NonNullable<ConnectionOptions['announcement']>['node']>;

export class WrongNode extends ClientError {
  constructor({ address, announcement }: ResolvedConnectionOptions, found: string, expected: string) {
    const what =
      announcement?.translate === undefined ? 'the address that the node announces' : 'connection.natMap';
    super(
      'CONNECT_FAILED',
      `The server at ${address} is ${found}, but the cluster lists the node ${expected} there. If this persists, check ${what} and the DNS records.`,
    );
  }
}

/**
 * Returns an error if the server is not the expected node.
 *
 * @param ids The result of `ExpectedNode.idsIn`. It is empty if the server has not identified itself.
 */
export function wrongNodeError(
  options: ResolvedConnectionOptions,
  mode: string,
  ids: readonly string[],
): WrongNode | undefined {
  const expected = options.announcement?.node?.id();
  if (expected === undefined || ids.includes(expected)) return undefined;
  if (mode !== 'cluster') return new WrongNode(options, 'not a node of a cluster', expected);
  return ids.length === 0 ? undefined : new WrongNode(options, `the node ${ids[0]}`, expected);
}

/**
 * Handles the failure of the command that asks for the id, and returns the error with which the attempt to connect
 * fails. A server that will never answer the command is used unchecked, because the cache would otherwise not work at all.
 */
export function idRefusedError(
  { address }: ResolvedConnectionOptions,
  { command }: ExpectedNode,
  failure: ClientError,
): ClientError | undefined {
  if (!(failure instanceof ReplyFailure)) return failure;
  if (failure.retryable) {
    const message = `The server at ${address} cannot identify itself yet. ${failure.message}`;
    return new ClientError('CONNECT_FAILED', message, { cause: failure });
  }
  if (isDenied(failure)) {
    const rule = `+${command.join('|').toLowerCase()}`;
    const message = `The server at ${address} denies ${command.join(' ')}, so the client cannot detect an address that leads to the wrong node. Add ${rule} to the user's ACL rules.`;
    warnOnce({ code: 'NODE_UNCHECKED', message });
  }
  return undefined;
}
