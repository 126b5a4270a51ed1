/**
 * The errors of the client.
 *
 *   retryable    the same call may succeed later
 *   mayHaveRun   the server may have executed the command, so it must not be repeated blindly
 *   cause        the underlying error, if any
 */

interface ErrorKind {
  readonly retryable: boolean;
  readonly meaning: string;
}

const retry = (meaning: string): ErrorKind => ({ retryable: true, meaning });
const final = (meaning: string): ErrorKind => ({ retryable: false, meaning });

export const clientErrors = Object.freeze({
  OPTIONS: final('Some options are invalid. `problems` describes each mistake.'),
  ARGUMENT: final('An argument is invalid, such as a key that is not a string.'),
  DEADLINE: retry('The server did not answer within the deadline.'),
  OVERLOADED: retry('The connection has too many commands, or too many bytes, in flight.'),
  NOT_CONNECTED: retry('The client is not connected at the moment. `cause` says why.'),
  CONNECT_FAILED: retry('An attempt to connect failed. The client keeps retrying.'),
  CONNECTION_LOST: retry('The connection was lost before the reply arrived.'),
  UNRESPONSIVE: retry('The server was silent for too long, so the client closed the connection.'),
  PROTOCOL: retry('The server sent data that is not valid RESP3.'),
  NODE_DOWN: retry('The node has recently failed to answer, so the command was not sent.'),
  TOO_LARGE: final('A key or a value is too large. Nuthatch accepts keys of up to 65,536 bytes.'),
  CLOSED: final('The cache or the connection has been closed.'),
  AUTHENTICATION: final('The server rejected the user name or the password.'),
  UNSUPPORTED_SERVER: final(
    'The server is not supported, or cannot be combined with the other servers. The message says why.',
  ),
  TLS_REFUSED: final("The server's or the client's TLS certificate was rejected."),
  SETUP_REFUSED: final('The server rejected a command that the client sends on every new connection.'),
  REPLY: final('The server answered with an error, which is in `reply`.'),
  VALUE: final('The serializer could not encode a value, or could not decode a stored one.'),
  NO_LEASE: retry(
    'The server did not grant a load lease, usually because it is full, so the loaded value is not stored.',
  ),
  LOAD_FAILED: retry("A loader for this key has just failed. The message contains the loader's error."),
  LOAD_TIMEOUT: retry('The loader did not finish within `hardTimeout`.'),
  LOAD_CYCLE: final('Loaders are waiting for each other in a cycle. The message names their keys.'),
  LOAD_SHED: retry(
    'The loader group is at its concurrency limit, and its queue is full or the load waited too long.',
  ),
  INVALIDATION_PENDING: retry('No node has acknowledged the invalidation yet. The client keeps retrying it.'),
  KEYS_FAILED: final('Some keys of a batch failed. `errors` contains the error for each of them.'),
} satisfies Record<string, ErrorKind>);

export type ClientErrorCode = keyof typeof clientErrors;

export interface ClientErrorDetails {
  readonly cause?: unknown;
  readonly mayHaveRun?: boolean;
  readonly retryable?: boolean;
}

export class ClientError extends Error {
  override readonly name: string = 'ClientError';
  readonly code: ClientErrorCode;
  readonly retryable: boolean;
  /** False: the server has certainly not executed any part of the command. */
  readonly mayHaveRun: boolean;

  constructor(code: ClientErrorCode, message: string, details: ClientErrorDetails = {}) {
    super(printable(message), details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.retryable = details.retryable ?? clientErrors[code].retryable;
    this.mayHaveRun = details.mayHaveRun ?? false;
  }
}

/** Control characters, line separators, and the marks that change the direction of text. */
const UNPRINTABLE = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/** Escapes what could forge a line in a log or control a terminal. Messages contain keys, which users may choose. */
export function printable(message: string): string {
  return String(message).replace(UNPRINTABLE, (character) =>
    character === '\n' ? '\\n' : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** `problems` has a sentence for each. */
export class ClientOptionsError extends ClientError {
  override readonly name = 'ClientOptionsError';
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super('OPTIONS', `Invalid options: ${problems.join(' ')}`);
    this.problems = problems.map(printable);
  }
}

/** Its loader group runs and queues as many loads as it may. */
export class LoadShed extends ClientError {
  override readonly name = 'LoadShed';
  readonly group: string;

  constructor(group: string, why: string) {
    super(
      'LOAD_SHED',
      `The load was rejected by the loader group '${group}' because ${why}. Raise the group's limits, or try again later.`,
    );
    this.group = group;
  }
}

/** The cache may still have the old value. */
export class InvalidationPending extends ClientError {
  override readonly name = 'InvalidationPending';
  readonly key: string;

  constructor(key: string, afterMs: number, cause: unknown) {
    super(
      'INVALIDATION_PENDING',
      `No node acknowledged the invalidation of '${key}' within ${afterMs} ms. The client keeps retrying it.`,
      { cause, mayHaveRun: true },
    );
    this.key = key;
  }
}

const KEY_TOO_LONG = 'ERR key is too long';

export class ReplyFailure extends ClientError {
  override readonly name = 'ReplyFailure';
  /** The whole text, such as "WRONGTYPE Operation against ...". */
  readonly reply: string;
  /** The first word, such as "MOVED". For an error within a script, that of the inner error. */
  readonly replyCode: string;

  constructor(command: string, reply: string, replyCode: string) {
    const code = scriptError.exec(reply)?.[1] ?? replyCode;
    const isTooLarge = reply.startsWith(KEY_TOO_LONG);
    const message = `The server answered ${command} with an error: ${reply}`;
    super(isTooLarge ? 'TOO_LARGE' : 'REPLY', message, {
      retryable: passingReplies.has(code),
      mayHaveRun: !isTooLarge && !passingReplies.has(code) && !refusingReplies.has(code),
    });
    this.reply = reply;
    this.replyCode = code;
  }
}

/** True if the server did not answer, so that a further call would probably wait in vain. */
export function isUnanswered(error: unknown): boolean {
  return error instanceof ClientError && error.retryable && !(error instanceof ReplyFailure);
}

export function isOutOfMemory(error: unknown): boolean {
  return error instanceof ReplyFailure && error.replyCode === 'OOM';
}

export function isUnknownCommand(error: unknown): boolean {
  return error instanceof ReplyFailure && error.reply.startsWith('ERR unknown command');
}

/** Redis 6.2: "ERR Error running script (call to f_...): @user_script:1: @user_script: 1: -READONLY You can't ...". */
const scriptError = /@user_script: \d+: -([A-Z]+) /;

/** The command was not executed because of the server's state. It may succeed later. */
const passingReplies: ReadonlySet<string> = new Set([
  'BUSY',
  'CLUSTERDOWN',
  'INPROG',
  'LOADING',
  'MASTERDOWN',
  'MISCONF',
  'NOMASTERLINK',
  'NOREPLICAS',
  'NOTREADY',
  'OOM',
  'READONLY',
  'TRYAGAIN',
  'UNBLOCKED',
]);

/** The command was not executed, and repeating it does not help. */
const refusingReplies: ReadonlySet<string> = new Set([
  'ASK',
  'CROSSSLOT',
  'CUTOFF',
  'DENIED',
  // All commands have to be sent again.
  'EXECABORT',
  'MOVED',
  'NOAUTH',
  'NOPERM',
  'NOPROTO',
  'NOSCRIPT',
  'REDIRECT',
  'WRONGPASS',
]);
