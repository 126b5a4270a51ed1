import type { ValueCodec } from './cache-context.js';

export function noteCacheError(codec: ValueCodec, operation: string, key: string, error: unknown): void {
  codec.reporter.cacheError(operation, key, error);
}
