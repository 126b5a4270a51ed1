import type { ServerGreeting } from './connection-event.js';
import type { ResolvedConnectionOptions } from './connection-options.js';
import type { Link } from './pipelined-link.js';
/** `nodeIds` is empty unless a cluster node has identified itself. */
type OnGreeted = (server: ServerGreeting, nodeIds: readonly string[]) => void;
/** Performs the handshake. Calls `onGreeted` if it succeeds, and otherwise closes the link with an error. */
export declare function greet(link: Link, options: ResolvedConnectionOptions, onGreeted: OnGreeted): void;
/**
 * Sends only the setup commands. This replaces the full handshake when a link is taken over from another connection.
 */
export declare function setUp(link: Link, options: ResolvedConnectionOptions, onDone: () => void): void;
export {};
