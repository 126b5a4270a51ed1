import type { CommandNode } from '../dispatch/command-node.js';
import type { Session } from './session.js';

/** Closes a session on behalf of an operator. The session still receives the replies to the commands that it has run. */
export function disconnect(
  { sessions, outbox, current }: Pick<CommandNode, 'sessions' | 'outbox' | 'current'>,
  session: Session,
): void {
  if (session === current) {
    sessions.closeAfterReply(session);
    return;
  }
  // Replies to its earlier commands may still wait for the end of the turn.
  outbox.write(session);
  sessions.close(session);
}
