import { type Reply, ReplyVerbatim } from '../../resp/index.js';

/** Converts a reply to a string. It unwraps RESP3 verbatim strings, which commands such as INFO return. */
export function replyToString(reply: Reply<unknown>): string {
  return String(reply instanceof ReplyVerbatim ? reply.body : reply);
}
