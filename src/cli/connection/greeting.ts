/** The first commands on a connection: password, protocol version and database. */
import { ReplyError } from '../../resp/index.js';
import { errorText } from '../call/reply-text.js';
import { NodeConnection, type NodeTarget } from './node-connection.js';

export interface Greeting {
  /** Empty: none. */
  readonly password: string;
  readonly username?: string | undefined;
  readonly db: number;
  readonly resp: 2 | 3;
}

/** The node refuses one of these commands. The message has the remedy. */
export class GreetingError extends Error {
  override readonly name = 'GreetingError';
}

/** Connects and sends them. Rejects with a ConnectionError or a GreetingError. `timeoutMs` is for each answer. */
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
  if (password !== '')
    commands.push(username === undefined ? ['AUTH', password] : ['AUTH', username, password]);
  if (resp === 3) commands.push(['HELLO', '3']);
  if (db !== 0) commands.push(['SELECT', String(db)]);
  for (const words of commands) {
    connection.send(words.map((word) => Buffer.from(word)));
    const reply = await connection.next(timeoutMs);
    if (!(reply instanceof ReplyError)) continue;
    if (!reply.text.startsWith('ERR AUTH <password> called without any password configured'))
      throw new GreetingError(`${words[0]} was refused: ${errorText(reply)}\n${hintFor(reply)}`.trimEnd());
    // NUTHATCH_PASSWORD may be set for another node.
    process.stderr.write('The node has no password, so the one given is not used.\n');
  }
}

/** A line with the remedy, or nothing. */
export function hintFor(reply: ReplyError): string {
  if (reply.code !== 'NOAUTH') return '';
  return 'Pass the password with --password or --password-file, or set NUTHATCH_PASSWORD or NUTHATCH_PASSWORD_FILE.\n';
}
