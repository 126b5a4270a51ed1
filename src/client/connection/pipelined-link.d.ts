import { type Reply } from '../../resp/index.js';
import { ClientError, ReplyFailure } from '../errors.js';
import { type Argument } from './command-encoder.js';
import type { ResolvedConnectionOptions } from './connection-options.js';
import { type LinkCallOptions, type Settle } from './pending-calls.js';
/** Receives the events of a link. */
export interface LinkOwner {
    /** Called when the socket has connected and the TLS handshake, if any, is done. */
    onOpen(link: Link): void;
    onPush(items: Reply<string>[]): void;
    /** Called for every error reply, even if its call has already timed out. */
    onErrorReply(link: Link, failure: ReplyFailure): void;
    /** Called once, when the link has ended. No events follow. */
    onFailure(link: Link, error: ClientError): void;
}
export declare class Link {
    #private;
    constructor(options: ResolvedConnectionOptions, owner: LinkOwner);
    get options(): ResolvedConnectionOptions;
    get pendingCalls(): number;
    get pendingBytes(): number;
    readonly isWithoutTls: () => boolean;
    /** Hands the link to a new owner. The previous owner receives no further events. */
    passTo(owner: LinkOwner): void;
    /** See `Connection.silentMs`. */
    silentMs(): number;
    /**
     * Queues a command, and later calls either `resolve` or `reject`. A command that cannot be sent fails immediately.
     */
    send(args: readonly Argument[], callOptions: LinkCallOptions, resolve: Settle, reject: Settle): void;
    /**
     * Writes a command immediately and tells the server not to reply. The command is dropped if too much data is still
     * unsent.
     */
    sendNow(args: readonly Argument[]): void;
    /** Closes the socket, rejects all calls in flight, and notifies the owner. */
    fail(error: ClientError): void;
}
