/**
 * The log of a cache that has a `logger`. It listens to the events that matter to an operator, and describes each in a
 * sentence. A cache without a logger has no CacheLog, and so pays nothing for logging.
 *
 * It must not listen to `invalidate`, because that would open a connection to each server and subscribe to every change.
 */
import { ClientError, hostTime, isTemporary, ReplyFailure } from '../../engines/index.js';
import type { Events } from '../observe/events.js';
import { sentenceOf } from '../values/stored-value.js';
import { ValueProblem } from '../values/unstorable.js';
import type { CacheLogger } from './cache-logger.js';
import { LimitedLog, type LogLevel, shortened } from './limited-log.js';
import { logWarnings } from './log-warnings.js';

const MAX_KEY_LENGTH = 200;

export class CacheLog {
  readonly #log: LimitedLog;
  readonly #stopLoggingWarnings: () => void;

  constructor(logger: CacheLogger, events: Events) {
    this.#log = new LimitedLog(logger, hostTime);
    for (const listen of [logReachability, logInvalidations, logFailures, logAdvice])
      listen(events, this.#log);
    this.#stopLoggingWarnings = logWarnings(this.#log, logger);
  }

  /** Writes a message that belongs to no event. Messages with the same topic share a rate limit. */
  add(topic: string, level: LogLevel, text: string): void {
    this.#log.add(topic, level, () => text);
  }

  /** Writes the last messages, once the cache has been closed. */
  close(): void {
    this.#stopLoggingWarnings();
    this.#log.flush();
  }
}

function logReachability(events: Events, log: LimitedLog): void {
  events.on('reachable', ({ node, problem }) => {
    const subject = node === undefined ? 'The cache' : `The cache server ${node}`;
    if (problem === undefined) log.add(subject, 'info', () => `${subject} is reachable again.`);
    else log.add(subject, levelOf(problem), () => `${subject} is unreachable. ${reasonOf(problem)}`);
  });
  events.on('regionReachable', ({ region, node, problem }) => {
    const target = node === undefined ? region : `${region} (server ${node})`;
    if (problem === undefined) log.add(target, 'info', () => `Invalidations are reaching ${target} again.`);
    else
      log.add(
        target,
        levelOf(problem),
        () => `Invalidations are not reaching ${target}. ${reasonOf(problem)}`,
      );
  });
}

function logInvalidations(events: Events, log: LimitedLog): void {
  // `invalidationsDone` is also emitted after a quick retry, for which no `invalidationPending` was emitted.
  let isPending = false;
  events.on('invalidationPending', ({ key }) => {
    isPending = true;
    const text = (): string =>
      `The invalidation of ${quoted(key)} is pending, so other processes may read a stale value.`;
    log.add('pending', 'warn', text);
  });
  events.on('invalidationsDone', () => {
    if (isPending) log.add('pending', 'info', () => 'All pending invalidations have been acknowledged.');
    isPending = false;
  });
  events.on('invalidationsLost', ({ region, keys, prefixes }) => {
    const text = `The cache was closed before ${region} acknowledged all invalidations (${keys.length + prefixes.length} lost, such as ${quoted(keys[0] ?? prefixes[0])}). Stale values may be read there until they expire.`;
    log.add(`lost ${region}`, 'error', () => text);
  });
}

function logFailures(events: Events, log: LimitedLog): void {
  events.on('cacheError', ({ operation, key, error }) => {
    const text = (): string =>
      `The cache operation '${operation}' failed${key === undefined ? '' : ` for ${quoted(key)}`}. ${reasonOf(error)}`;
    log.add(`failed ${kindOf(error)}`, 'warn', text);
  });
  events.on('loadError', ({ key, error, background }) => {
    if (background)
      log.add(
        'refresh',
        'error',
        () => `The background refresh of ${quoted(key)} failed. ${reasonOf(error)}`,
      );
  });
  events.on('shed', ({ key, group }) => {
    const text = (): string =>
      `The load of ${quoted(key)} was rejected, because the loader group ${quoted(group)} is overloaded.`;
    log.add(`shed ${group}`, 'warn', text);
  });
}

function logAdvice(events: Events, log: LimitedLog): void {
  events.on('lossyValue', ({ key, path, kind, becomes }) => {
    const text = `JSON changes the value of ${quoted(key)}: ${path || 'the value'} (${kind}) becomes ${becomes}. Store plain data, or use the default serializer.`;
    log.add(`lossy ${kind}`, 'warn', () => text);
  });
  events.on('busyKey', ({ key, by, node }) => {
    const text = `The ${by} of ${quoted(key)} put a high load on the cache server ${node}.`;
    log.add('busy', 'warn', () => text);
  });
}

/** A problem that a retry cannot solve, such as a wrong password, needs an operator. */
function levelOf(problem: Error): 'warn' | 'error' {
  return isTemporary(problem) ? 'warn' : 'error';
}

/** Each kind of error has its own rate limit, so that the errors of an outage do not hide a different problem. */
function kindOf(error: unknown): string {
  if (error instanceof ReplyFailure) return error.replyCode;
  return error instanceof ClientError ? error.code : '';
}

/** Returns the message of an error, without the parts that are known to quote values or passwords. */
function reasonOf(error: unknown): string {
  if (error instanceof ClientError && error.code === 'VALUE') return withoutValue(error);
  // An error from another realm is not an instance of Error, and a loader can throw anything.
  const { message } = Object(error);
  if (typeof message !== 'string') return `The error is of type ${typeof error}, and has no message.`;
  // Redis appends the arguments of an unknown command, and Drizzle appends the parameters of a failed query.
  return message
    .replace(/(, with args beginning with|\nparams):.*/s, '')
    .replace(/(:\/\/[^\s:/@]{0,256}:)\S{1,2048}@/g, '$1***@');
}

/** The errors of serializers, such as those of JSON.parse, quote the value. */
function withoutValue({ message, cause }: ClientError): string {
  if (cause === undefined || cause instanceof ValueProblem) return message;
  const [summary] = message.split(sentenceOf(cause));
  return `${summary}Its error may quote the value, so only the cacheError event has it.`;
}

function quoted(key: string): string {
  return JSON.stringify(shortened(key, MAX_KEY_LENGTH));
}
