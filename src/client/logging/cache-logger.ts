/** The `logger` option of `createCache`, and its validation. */
import { shown } from '../../engines/index.js';

type LogMethod = (message: string) => unknown;

/**
 * A logger, such as `console` or a logger of pino, winston, Fastify or NestJS. It must have the methods `warn` and
 * `error`, and either `info` or `log`. The cache calls them with a single string.
 *
 * @example
 * createCache({ url: 'redis://localhost', logger: pino().child({ cache: 'products' }) });
 */
export type CacheLogger = { warn: LogMethod; error: LogMethod } & ({ info: LogMethod } | { log: LogMethod });

export function checkLogger(logger: unknown, problems: string[]): void {
  if (logger === undefined || logger === false) return;
  const has = (method: string): boolean => typeof Object(logger)[method] === 'function';
  if (has('warn') && has('error') && (has('info') || has('log'))) return;
  // The message does not show the contents of an object, because it may include a password.
  const actual =
    typeof logger === 'function'
      ? 'a function'
      : typeof logger === 'object' && logger !== null
        ? 'an object without them'
        : shown(logger);
  problems.push(
    `logger must have the methods warn, error, and info or log, but is ${actual}. Pass the logger itself, such as console or pino().`,
  );
}
