/**
 * Checks that a connection to a cluster has reached the node that the topology lists at its address. A wrong `natMap` or
 * a stale DNS answer can lead to another node. That node would redirect commands with keys, but it would acknowledge the
 * deletion of a tag or a prefix in place of the right one.
 *
 * The handshake asks for the node's id, so the check costs no round trip, and no call is sent before it has passed. The
 * next attempt to connect resolves the address again.
 */
import { ClientError } from '../errors.js';
import type { ConnectionOptions, ResolvedConnectionOptions } from './connection-options.js';
export type ExpectedNode = NonNullable<NonNullable<ConnectionOptions['announcement']>['node']>;
export declare class WrongNode extends ClientError {
    constructor({ address, announcement }: ResolvedConnectionOptions, found: string, expected: string);
}
/**
 * Returns an error if the server is not the expected node.
 *
 * @param ids The result of `ExpectedNode.idsIn`. It is empty if the server has not identified itself.
 */
export declare function wrongNodeError(options: ResolvedConnectionOptions, mode: string, ids: readonly string[]): WrongNode | undefined;
/**
 * Handles the failure of the command that asks for the id, and returns the error with which the attempt to connect
 * fails. A server that will never answer the command is used unchecked, because the cache would otherwise not work at all.
 */
export declare function idRefusedError({ address }: ResolvedConnectionOptions, { command }: ExpectedNode, failure: ClientError): ClientError | undefined;
