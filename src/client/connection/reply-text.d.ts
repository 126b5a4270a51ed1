import { type Reply } from '../../resp/index.js';
/** Converts a reply to a string. It unwraps RESP3 verbatim strings, which commands such as INFO return. */
export declare function replyToString(reply: Reply<unknown>): string;
