/** Opens a connection and sends the handshake commands, which set the password, the protocol and the database. */
import { ReplyError } from '../../resp/index.js';
import { errorText } from '../text/bytes-text.js';
import { NodeConnection, type NodeTarget } from './node-connection.js';

export interface Greeting {
  /** The password, or an empty string if there is none. */
  readonly password: string;
  readonly username?: string | undefined;
  readonly db: number;
  readonly resp: 2 | 3;
}

/** The node rejected one of the handshake commands. */
export class GreetingError extends Error {
  override readonly name = 'GreetingError';
}

/**
 * Connects to a node and performs the handshake. Rejects with a ConnectionError or a GreetingError.
 *
 * @param timeoutMs How long to wait for the connection, and then for each reply.
 */
export async function connectTo(node: NodeTarget & Greeting, timeoutMs?: number): Promise<NodeConnection> {
  const connection = await NodeConnection.connect(node, timeoutMs);
  try {
    await greet(connection, node, timeoutMs);
    return connection;
  } catch (error) {
    connection.close();
    throw error;
  }
}

async function greet(
  connection: NodeConnection,
  { username, password, db, resp }: Greeting,
  timeoutMs: number | undefined,
): Promise<void> {
  const commands: string[][] = [];
  if (password !== '' || username !== undefined)
    commands.push(username === undefined ? ['AUTH', password] : ['AUTH', username, password]);
  if (resp === 3) commands.push(['HELLO', '3']);
  if (db !== 0) commands.push(['SELECT', String(db)]);
  for (const words of commands) {
    connection.send(words.map((word) => Buffer.from(word)));
    const reply = await connection.next(timeoutMs);
    if (!(reply instanceof ReplyError)) continue;
    if (!reply.text.startsWith('ERR AUTH <password> called without any password configured'))
      throw new GreetingError(
        `The node rejected ${words[0]}: ${errorText(reply)}\n${hintFor(reply)}`.trimEnd(),
      );
    // This is not an error, because NUTHATCH_PASSWORD may have been set for a different node.
    process.stderr.write('The node does not require a password, so the password was ignored.\n');
  }
}

/** Returns a line of advice for a failed or missing login, and an empty string for any other error. */
export function hintFor(reply: ReplyError): string {
  const user = 'If the node has an ACL file, pass the name of your user with --user.\n';
  if (reply.code === 'WRONGPASS') return user;
  if (reply.code !== 'NOAUTH') return '';
  return `Pass the password with --password or --password-file, or set NUTHATCH_PASSWORD or NUTHATCH_PASSWORD_FILE.\n${user}`;
}
