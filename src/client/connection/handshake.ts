/**
 * The handshake of a new connection, in one write. Calls can be sent when it is answered.
 *
 *   HELLO 3 [AUTH user password] [SETNAME name]     if refused, the attempt fails
 *   CLIENT SETINFO LIB-NAME, LIB-VER                may be refused: old servers do not know it
 *   SELECT database, and the setup commands         if refused, the attempt fails
 *   optional setup commands                         may be refused
 *   the question                                    may be refused: the greeting has the answer or the error
 *
 * If there is a password, the server's error is not shown: old servers repeat the arguments of unknown commands.
 */
import { type Reply, ReplyMap, ReplyVerbatim } from '../../resp/index.js';
import { ClientError, ReplyFailure } from '../errors.js';
import { realQueueMicrotask } from '../time.js';
import { LIBRARY_NAME, LIBRARY_VERSION } from '../version.js';
import type { Argument } from './command-encoder.js';
import type { ServerGreeting } from './connection-event.js';
import type { PasswordSource, ResolvedConnectionOptions } from './connection-options.js';
import type { Link } from './link.js';
import type { LinkCallOptions } from './pending-calls.js';
import { utf8Text } from './string-decoders.js';

const SHOWN_CHARS = 200;

export function greet(
  link: Link,
  options: ResolvedConnectionOptions,
  greeted: (server: ServerGreeting) => void,
): void {
  const { password } = options;
  if (typeof password !== 'function') {
    greetWith(password, link, options, greeted);
    return;
  }
  passwordFrom(password).then(
    (given) => greetWith(given, link, options, greeted),
    (error: ClientError) => link.fail(error),
  );
}

/** Messages show neither result nor error, which may contain a secret. */
async function passwordFrom(source: PasswordSource): Promise<string> {
  let given: unknown;
  try {
    given = await source();
  } catch (cause) {
    const message = "The password function failed. Its error is in this error's `cause`.";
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
  greeted: (server: ServerGreeting) => void,
): void {
  let server: ServerGreeting | undefined;
  let answer: ServerGreeting['answer'];
  const send = sender(link, options, () => {
    if (server !== undefined) greeted(answer === undefined ? server : { ...server, answer });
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
  if (options.database !== 0)
    send(['SELECT', options.database], ignore, (failure) =>
      setupRefused(failure, options, `to select database ${options.database}`),
    );
  sendSetup(send, options);
  if (options.question === undefined) return;
  const answered = (reply: ServerGreeting['answer']): void => {
    answer = reply;
  };
  send(options.question, answered, (failure) => {
    answered(failure as ReplyFailure);
    return tolerated(failure);
  });
}

/** Sends the setup commands over a link that another connection has opened. */
export function setUp(link: Link, options: ResolvedConnectionOptions, done: () => void): void {
  sendSetup(sender(link, options, done), options);
  if (options.setup.length + options.optionalSetup.length === 0) realQueueMicrotask(done);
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
  answered: (reply: Reply<string>) => void,
  refused: (failure: ClientError) => ClientError | undefined,
) => void;

/** Returns a function that sends commands. `done` runs when all are answered; an error from `refused` ends the link. */
function sender(link: Link, { connectDeadlineMs }: ResolvedConnectionOptions, done: () => void): SendCommand {
  const callOptions: LinkCallOptions = { deadlineMs: connectDeadlineMs, decode: utf8Text };
  let left = 0;
  return (args, answered, refused) => {
    left++;
    const settled = (error: ClientError | undefined): void => {
      left--;
      if (error !== undefined) link.fail(error);
      else if (left === 0) done();
    };
    link.send(
      args,
      callOptions,
      (reply) => {
        answered(reply as Reply<string>);
        settled(undefined);
      },
      (error) => settled(refused(error as ClientError)),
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

/** Undefined without RESP3. */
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
  const words = password === undefined ? `: ${reply.slice(0, SHOWN_CHARS)}` : ` with the error ${replyCode}.`;
  if (replyCode === 'NOPROTO' || /^ERR unknown command/i.test(reply)) return unsupported(options);
  if (replyCode === 'NOAUTH' || replyCode === 'WRONGPASS' || replyCode === 'NOPERM') {
    const message =
      password === undefined
        ? `The server at ${address} requires a password. Use redis://:PASSWORD@HOST:PORT, or set the connection option password.`
        : `The server at ${address} rejected the login of user '${username}' (${replyCode}). Check the user name and the password.`;
    return new ClientError('AUTHENTICATION', message, { retryable: typeof password === 'function' });
  }
  // Answers to any first command.
  const isPassing = retryable || /max number of clients/i.test(reply);
  const message = `The server at ${address} refused the connection${words}`;
  return new ClientError(isPassing ? 'CONNECT_FAILED' : 'SETUP_REFUSED', message);
}

function unsupported({ address }: ResolvedConnectionOptions): ClientError {
  const message = `The server at ${address} does not support RESP3. Use Nuthatch, Valkey, or Redis 6 or newer, and no proxy that supports only RESP2.`;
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
