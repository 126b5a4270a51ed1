/** Reads traces. A trace is a file NAME.csv or NAME.csv.gz, with one line `key,size` for each request. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { MAX_VALUE_BYTES } from '#layers/store';

const TRACE_FILE = /\.csv(\.gz)?$/i;
/** The size of a request that has none. */
const DEFAULT_BYTES = 100;

export class TraceError extends Error {}

export interface Trace {
  readonly name: string;
  /** The key of each request. Keys are numbered from 0 in the order of their first use. */
  readonly keys: Int32Array;
  /** The size of each key's value, which is that of its first request. */
  readonly sizes: readonly number[];
}

/** Maps the name of each trace in a directory to its path. */
export function findTraces(directory: string): Map<string, string> {
  const files = readdirSync(directory).filter((file) => TRACE_FILE.test(file));
  return new Map(files.sort().map((file) => [file.replace(TRACE_FILE, ''), join(directory, file)]));
}

export function readTrace(name: string, path: string): Trace {
  return parseTrace(name, textOf(path));
}

function textOf(path: string): string {
  try {
    const bytes = readFileSync(path);
    return (/\.gz$/i.test(path) ? gunzipSync(bytes) : bytes).toString();
  } catch (error) {
    throw new TraceError(`The trace ${path} cannot be read: ${(error as Error).message}.`);
  }
}

/** Keys can be any text without a comma. Empty lines and a header are skipped. */
export function parseTrace(name: string, text: string): Trace {
  const numbers = new Map<string, number>();
  const keys: number[] = [];
  const sizes: number[] = [];
  for (const [i, line] of text.split(/\r\n?|\n/).entries()) {
    const [key, sizeText = ''] = line.split(',', 2).map((field) => field.trim());
    const size = sizeText === '' ? DEFAULT_BYTES : Number(sizeText);
    if (key === '' || (i === 0 && Number.isNaN(size))) continue;
    if (!Number.isSafeInteger(size) || size < 0 || size > MAX_VALUE_BYTES)
      throw new TraceError(
        `Line ${i + 1} of the trace ${name} must be "key,size" with a size of 0 to ${MAX_VALUE_BYTES} bytes, but is "${line}".`,
      );
    if (!numbers.has(key)) numbers.set(key, sizes.push(size) - 1);
    keys.push(numbers.get(key) as number);
  }
  if (keys.length === 0) throw new TraceError(`The trace ${name} has no requests.`);
  return { name, keys: Int32Array.from(keys), sizes };
}

export function totalBytes(sizes: readonly number[]): number {
  return sizes.reduce((sum, size) => sum + size, 0);
}
