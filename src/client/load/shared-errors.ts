/**
 * The errors of loaders that later callers get as LOAD_FAILED. The server keeps only their messages, so this process
 * keeps its own errors for as long, to pass them on as the `cause`.
 */
import type { ResolvedLoadOptions } from '../call-options.js';

const MAX_ERRORS = 1_000;
/** Servers shorten long messages, so only the beginning is compared. */
const COMPARED_CHARS = 200;

export class SharedErrors {
  /** By name of the key, oldest first. */
  readonly #errors = new Map<string, { readonly error: unknown; readonly untilMs: number }>();

  add(name: string, error: unknown, nowMs: number, errorTtlMs: number): void {
    this.#errors.delete(name);
    for (const [oldest, { untilMs }] of this.#errors) {
      if (untilMs > nowMs && this.#errors.size < MAX_ERRORS) break;
      this.#errors.delete(oldest);
    }
    this.#errors.set(name, { error, untilMs: nowMs + errorTtlMs });
  }

  /** The error of this process that has this message. Undefined if it came from another process. */
  causeOf(name: string, message: string): unknown {
    const error = this.#errors.get(name)?.error;
    return error !== undefined && messageOf(error).startsWith(message.slice(0, COMPARED_CHARS))
      ? error
      : undefined;
  }
}

/**
 * False for an error that says something about the request and not about the database, such as the 404 of a web
 * framework. It would lose its class and status if it were shared, and become a 500.
 */
export function isToBeShared(error: unknown, { errorTtlMs, unsharedErrors }: ResolvedLoadOptions): boolean {
  try {
    const { status, statusCode } = Object(error);
    const isClientError = [status, statusCode].some((code) => code >= 400 && code <= 499);
    return errorTtlMs > 0 && !isClientError && !unsharedErrors?.(error);
  } catch {
    // The callers get the error of the loader, and not that of the application's function.
    return true;
  }
}

/** The text for other processes. Loaders may throw anything. */
export function messageOf(error: unknown): string {
  let message: unknown;
  try {
    message = error instanceof Error ? error.message : String(error);
  } catch {
    // String() throws for some objects.
  }
  return typeof message === 'string' && message !== '' ? message : 'the loader failed without a message';
}
