/**
 * Creates an OpenTelemetry span for each read of a cache. The application passes the tracer, so nothing is imported.
 */
import { setTracer } from '../client/adapter-api.js';
import { ClientOptionsError, type TracedRead } from '../client/index.js';
import { checkOptions, type MetricsOptions } from './reported-caches.js';

type Attributes = Record<string, string | number | string[]>;

interface Span {
  isRecording(): boolean;
  setAttributes(attributes: Attributes): unknown;
  setStatus(status: { code: number; message?: string }): unknown;
  end(): void;
}

/**
 * A `Tracer` from `@opentelemetry/api`. This interface lists only the method that Nuthatch uses, so any `Tracer`
 * satisfies it.
 */
export interface OpenTelemetryTracer {
  /** Starts a span, and calls `run` with that span as the active one. */
  startActiveSpan(name: string, options: { attributes: Attributes }, run: (span: Span) => unknown): unknown;
}

/** The options of `openTelemetryTracing`. */
export interface OpenTelemetryTracingOptions extends MetricsOptions {
  /** The tracer that creates the spans, such as `trace.getTracer('nuthatch')`. */
  readonly tracer: OpenTelemetryTracer;
  /**
   * If true, spans include the keys of a call and the messages of its errors. Both may contain personal data, such as
   * an email address or a session ID. A span lists at most 20 keys, and the first 256 characters of each. Default:
   * `false`.
   */
  readonly includeKeys?: boolean;
}

/** `SpanStatusCode.ERROR` of `@opentelemetry/api`. */
const STATUS_ERROR = 2;
/** The number of keys that the span of a batch lists. */
const MAX_KEYS = 20;
const MAX_KEY_CHARS = 256;

/**
 * Creates a span for each read of a cache and its parts. The span shows the outcome of the read, and is the parent of
 * the spans that the loader creates. If you call this function again for a cache, the new options replace the previous
 * ones.
 *
 * @param options The cache, the tracer, and optionally a name for the cache.
 * @returns A function that stops the tracing.
 * @throws {ClientOptionsError} If an option is invalid.
 * @example
 * import { trace } from '@opentelemetry/api';
 * import { openTelemetryTracing } from 'nuthatch/metrics';
 *
 * openTelemetryTracing({ cache, tracer: trace.getTracer('nuthatch') });
 */
export function openTelemetryTracing(options: OpenTelemetryTracingOptions): () => void {
  checkOptions(options, 'tracer', 'startActiveSpan', 'a Tracer from @opentelemetry/api');
  const { cache, tracer, name = cache.prefix, includeKeys = false } = options;
  if (typeof includeKeys !== 'boolean')
    throw new ClientOptionsError([`includeKeys must be a boolean, but is ${String(includeKeys)}.`]);

  const inSpan = <T>(read: TracedRead, run: () => Promise<T>): Promise<T> => {
    const { operation, part } = read;
    const attributes: Attributes = { 'nuthatch.cache.name': name, 'nuthatch.cache.operation': operation };
    if (part !== undefined) attributes['nuthatch.cache.part'] = part;
    if (includeKeys) attributes['nuthatch.cache.keys'] = keysOf(read);
    const spanName = part === undefined ? `cache.${operation}` : `cache.${operation} ${part}`;
    return tracer.startActiveSpan(spanName, { attributes }, async (span) => {
      try {
        return await run();
      } catch (error) {
        recordError(span, error, includeKeys);
        throw error;
      } finally {
        if (span.isRecording()) span.setAttributes(outcomeAttributes(read));
        span.end();
      }
    }) as Promise<T>;
  };
  const stop = setTracer(cache, inSpan);
  if (stop === undefined)
    throw new ClientOptionsError(['cache must be created by the same version of nuthatch as this function.']);
  return stop;
}

/** The keys have not been validated yet, so those that are neither strings nor numbers are left out. */
function keysOf({ prefix, keys }: TracedRead): string[] {
  return keys
    .slice(0, MAX_KEYS)
    .filter((key) => typeof key === 'string' || typeof key === 'number')
    .map((key) => (prefix + key).slice(0, MAX_KEY_CHARS));
}

function outcomeAttributes({ operation, outcome, outcomes }: TracedRead): Attributes {
  const attributes: Attributes = outcome === undefined ? {} : { 'nuthatch.cache.outcome': outcome };
  if (operation !== 'getMany' && operation !== 'getOrLoadMany') return attributes;
  for (const [one, count] of Object.entries(outcomes))
    if (count > 0) attributes[`nuthatch.cache.outcomes.${one}`] = count;
  return attributes;
}

function recordError(span: Span, error: unknown, includesMessage: boolean): void {
  const { code, name, message } = Object(error) as Record<string, unknown>;
  const type = [code, name].find((one) => typeof one === 'string') ?? '_OTHER';
  span.setAttributes({ 'error.type': type });
  span.setStatus({ code: STATUS_ERROR, ...(includesMessage && typeof message === 'string' && { message }) });
}
