import { ReplyVerbatim } from '../../resp/index.js';
/** Converts a reply to a string. It unwraps RESP3 verbatim strings, which commands such as INFO return. */
export function replyToString(reply) {
    return String(reply instanceof ReplyVerbatim ? reply.body : reply);
}
//# sourceMappingURL=reply-text.js.map