import { type Reply, ReplyError } from '../../resp/index.js';
import { failureIn } from '../connection/node-errors.js';

/** Turns the reply to TYPE into a sentence for the key search. It is undefined if the node has not answered. */
export function keyTypeText(reply: Reply | undefined): string {
  if (reply === 'none') return 'The key does not exist.';
  if (typeof reply === 'string') return `The key holds a ${reply === 'zset' ? 'sorted set' : reply}.`;
  if (reply instanceof ReplyError && failureIn(reply) === 'forbidden')
    return "To show the type, the dashboard's user needs +type and access to this key.";
  return 'The node cannot report the type at the moment.';
}
