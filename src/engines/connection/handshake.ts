/**
 * The handshake of a new connection. All of its commands are sent in one write, and the connection is ready once the
 * server has replied to all of them.
 *
 *   command                                        if the server replies with an error
 *   HELLO 3 [AUTH user password] [SETNAME name]    the attempt fails
 *   CLIENT SETINFO LIB-NAME and LIB-VER            it is ignored, because older servers lack this command
 *   a cluster node's id (node-check.ts)            the attempt fails if the error is temporary
 *   SELECT, and the `setup` commands               the attempt fails
 *   the `optionalSetup` commands                   it is ignored
 *   the `question`                                 the error becomes the greeting's `answer`
 *
 * If HELLO contained a password, our error messages never quote the server's error reply. The reply could contain the
 * password, because older servers echo the arguments of an unknown command.
 */
import { type Reply, ReplyMap, ReplyVerbatim } from '../../resp/index.js';
import { ClientError, ReplyFailure } from '../errors/errors.js';
import { realQueueMicrotask } from '../time/time-source.js';
import type { Argument } from './command-encoder.js';
import type { ServerGreeting } from './connection-event.js';
import type { PasswordSource, ResolvedConnectionOptions } from './connection-options.js';
import { LIBRARY_NAME, LIBRARY_VERSION } from './library-version.js';
import { idRefusedError } from './node-check.js';
import type { LinkCallOptions } from './pending-calls.js';
import type { Link } from './pipelined-link.js';
import { replyToString } from './reply-text.js';
import { utf8Text } from './string-decoders.js';

const SHOWN_CHARS = 200;

/** `nodeIds` is empty unless a cluster node has identified itself. */
type OnGreeted = (server: ServerGreeting, nodeIds: readonly string[]) => void;

/** Performs the handshake. Calls `onGreeted` if it succeeds, and otherwise closes the link with an error. */
export function greet(link: Link, options: ResolvedConnectionOptions, onGreeted: OnGreeted): void {
  const { password } = options;
  if (typeof password !== 'function') {
    greetWith(password, link, options, onGreeted);
    return;
  }
  passwordFrom(password).then(
    (given) => greetWith(given, link, options, onGreeted),
    (error: ClientError) => link.fail(error),
  );
}

/**
 * Calls the password function. Error messages never quote the function's result or error, because either may contain a
 * secret.
 */
async function passwordFrom(source: PasswordSource): Promise<string> {
  let given: unknown;
  try {
    given = await source();
  } catch (cause) {
    const message = 'The password function failed. See the `cause` property for the original error.';
    throw new ClientError('CONNECT_FAILED', message, { cause });
  }
  if (typeof given === 'string') return given;
  const message = `The password function must return a string, but returned a value of type ${typeof given}.`;
  throw new ClientError('AUTHENTICATION', message);
}

function greetWith(
  password: string | undefined,
  link: Link,
  options: ResolvedConnectionOptions,
  onGreeted: OnGreeted,
): void {
  let server: ServerGreeting | undefined;
  let answer: ServerGreeting['answer'];
  let nodeIds: readonly string[] = [];
  const send = sender(link, options, () => {
    if (server !== undefined) onGreeted(answer === undefined ? server : { ...server, answer }, nodeIds);
  });
  send(
    helloCommand(password, options),
    (reply) => {
      server = greetingOf(reply);
      if (server === undefined) link.fail(unsupported(options));
    },
    (failure) => helloRefused(failure, options),
  );
  send(['CLIENT', 'SETINFO', 'LIB-NAME', LIBRARY_NAME], ignore, tolerated);
  send(['CLIENT', 'SETINFO', 'LIB-VER', LIBRARY_VERSION], ignore, tolerated);
  const node = options.announcement?.node;
  if (node !== undefined) {
    const onId = (reply: Reply<string>): void => {
      nodeIds = node.idsIn(replyToString(reply));
    };
    send(node.command, onId, (failure) => idRefusedError(options, node, failure));
  }
  if (options.database !== 0)
    send(['SELECT', options.database], ignore, (failure) =>
      setupRefused(failure, options, `to select database ${options.database}`),
    );
  sendSetup(send, options);
  if (options.question === undefined) return;
  const onReply = (reply: ServerGreeting['answer']): void => {
    answer = reply;
  };
  send(options.question, onReply, (failure) => {
    onReply(failure as ReplyFailure);
    return tolerated(failure);
  });
}

/**
 * Sends only the setup commands. This replaces the full handshake when a link is taken over from another connection.
 */
export function setUp(link: Link, options: ResolvedConnectionOptions, onDone: () => void): void {
  sendSetup(sender(link, options, onDone), options);
  if (options.setup.length + options.optionalSetup.length === 0) realQueueMicrotask(onDone);
}

function sendSetup(send: SendCommand, options: ResolvedConnectionOptions): void {
  for (const args of options.setup) send(args, ignore, (failure) => setupRefused(failure, options));
  for (const args of options.optionalSetup) send(args, ignore, tolerated);
}

const ignore = (): void => {};
const tolerated = (failure: ClientError): ClientError | undefined =>
  failure instanceof ReplyFailure ? undefined : failure;

type SendCommand = (
  args: readonly Argument[],
  onReply: (reply: Reply<string>) => void,
  onError: (failure: ClientError) => ClientError | undefined,
) => void;

/**
 * Returns a function that sends one command of the handshake. `onDone` is called once the server has replied to all
 * commands. If a command's `onError` returns an error, the link is closed with that error.
 */
function sender(
  link: Link,
  { connectDeadlineMs }: ResolvedConnectionOptions,
  onDone: () => void,
): SendCommand {
  const callOptions: LinkCallOptions = { deadlineMs: connectDeadlineMs, decode: utf8Text };
  let left = 0;
  return (args, onReply, onError) => {
    left++;
    const settled = (error: ClientError | undefined): void => {
      left--;
      if (error !== undefined) link.fail(error);
      else if (left === 0) onDone();
    };
    link.send(
      args,
      callOptions,
      (reply) => {
        onReply(reply as Reply<string>);
        settled(undefined);
      },
      (error) => settled(onError(error as ClientError)),
    );
  };
}

function helloCommand(
  password: string | undefined,
  { username, clientName }: ResolvedConnectionOptions,
): Argument[] {
  const args: Argument[] = ['HELLO', 3];
  if (password !== undefined) args.push('AUTH', username, password);
  if (clientName !== undefined) args.push('SETNAME', clientName);
  return args;
}

/**
 * Parses the reply to HELLO. Returns `undefined` if the reply is not a map, because the server then does not support
 * RESP3.
 */
function greetingOf(reply: Reply<string>): ServerGreeting | undefined {
  if (!(reply instanceof ReplyMap)) return undefined;
  const fields = new Map<string, Reply<string>>();
  for (let i = 0; i + 1 < reply.items.length; i += 2) fields.set(String(reply.items[i]), reply.items[i + 1]);
  const text = (name: string): string => {
    const value = fields.get(name);
    return value instanceof ReplyVerbatim ? value.body : typeof value === 'string' ? value : '';
  };
  return {
    server: text('server'),
    version: text('version'),
    id: Number(fields.get('id') ?? 0),
    mode: text('mode'),
    role: text('role'),
  };
}

function helloRefused(failure: ClientError, options: ResolvedConnectionOptions): ClientError {
  if (!(failure instanceof ReplyFailure)) return failure;
  const { address, username, password } = options;
  const { reply, replyCode, retryable } = failure;
  const detail =
    password === undefined ? `: ${reply.slice(0, SHOWN_CHARS)}` : ` with the error ${replyCode}.`;
  if (replyCode === 'NOPROTO' || /^ERR unknown command/i.test(reply)) return unsupported(options);
  if (replyCode === 'NOAUTH' || replyCode === 'WRONGPASS' || replyCode === 'NOPERM') {
    const message =
      password === undefined
        ? `The server at ${address} requires a password. Use redis://:PASSWORD@HOST:PORT, or set the connection option password.`
        : `The server at ${address} rejected the login of user '${username}' (${replyCode}). Check the user name and the password.`;
    return new ClientError('AUTHENTICATION', message, { retryable: typeof password === 'function' });
  }
  // A server rejects every command while it is loading its data or has too many clients. Both conditions are temporary.
  const isTransient = retryable || /max number of clients/i.test(reply);
  const message = `The server at ${address} refused the connection${detail}`;
  return new ClientError(isTransient ? 'CONNECT_FAILED' : 'SETUP_REFUSED', message);
}

function unsupported({ address }: ResolvedConnectionOptions): ClientError {
  const message = `The server at ${address} does not support RESP3. Use Nuthatch, Valkey, or Redis 6 or newer. If you use a proxy, it must support RESP3 too.`;
  return new ClientError('UNSUPPORTED_SERVER', message);
}

function setupRefused(
  failure: ClientError,
  { address }: ResolvedConnectionOptions,
  what = 'a setup command',
): ClientError {
  if (!(failure instanceof ReplyFailure)) return failure;
  const message = `The server at ${address} refused ${what}. ${failure.message.slice(0, SHOWN_CHARS)}`;
  return new ClientError(failure.retryable ? 'CONNECT_FAILED' : 'SETUP_REFUSED', message, { cause: failure });
}
