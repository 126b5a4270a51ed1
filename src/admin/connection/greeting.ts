/** Opens a connection and sends the handshake commands, which set the password, the protocol and the database. */
import { ReplyError } from '../../resp/index.js';
import { NodeConnection, type NodeTarget } from './node-connection.js';
import { GreetingError } from './node-errors.js';

export interface Login {
  /** The password, or an empty string if there is none. */
  readonly password: string;
  /** The user name, or undefined for the user `default`. */
  readonly username?: string | undefined;
  /** Is called if the node requires no password. That is not an error, because the password may be meant for other nodes. */
  readonly onPasswordIgnored?: () => void;
}

export interface Greeting extends Login {
  readonly db: number;
  readonly resp: 2 | 3;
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
  { username, password, db, resp, onPasswordIgnored }: Greeting,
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
    // Redis has no error code for this case.
    if (!reply.text.startsWith('ERR AUTH <password> called without any password configured'))
      throw new GreetingError(words[0], reply);
    onPasswordIgnored?.();
  }
}
