/** `npm run bench -- values`: the cost of serializers, and of the check for values that JSON would change. */
import { parseArgs } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import { jsonSerializer, type Serializer, structuredSerializer } from '#layers/client';
import { type OptionChecks, type Parsed, resolved } from '../options.js';
import { median } from '../statistics.js';

export interface ValuesBenchOptions {
  readonly rounds: number;
  /** Per turn. */
  readonly ms: number;
}

export const help = `npm run bench -- values: the cost of serializers

For objects of 200 bytes, 2 KB and 20 KB, the benchmark measures the CPU time of:
  1. the check for values that JSON would change, which a cache with the default serializer runs on some values
  2. serializing and deserializing with JSON, structuredSerializer and node:v8, also for objects that contain dates

Options
  --rounds N     The number of rounds (default: 9).
  --ms N         The length of one measurement in milliseconds (default: 200).`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<ValuesBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  return parseArgs({
    args: given,
    options: { help: { type: 'boolean', short: 'h' }, rounds: text, ms: text },
  }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): ValuesBenchOptions {
  return {
    rounds: checks.number('rounds', values.rounds ?? '9', 1),
    ms: checks.number('ms', values.ms ?? '200', 1),
  };
}

/** Rows of 200 bytes, as from a database. */
const rowCounts = [1, 10, 100] as const;

function rows(count: number, at: (ms: number) => unknown): unknown {
  return Array.from({ length: count }, (_, id) => ({
    id,
    name: `Customer ${id}`,
    email: `customer${id}@example.com`,
    city: 'Nuthatch Springs',
    createdAt: at(1_700_000_000_000 + id),
    updatedAt: at(1_710_000_000_000 + id),
    balance: id * 1.25,
    active: true,
    tags: ['a', 'b'],
  }));
}

export async function run(options: ValuesBenchOptions): Promise<number> {
  const asText = (ms: number): string => new Date(ms).toISOString();
  for (const count of rowCounts) await reportLook(rows(count, asText), options);
  for (const count of rowCounts) {
    reportSerializers('', rows(count, asText), options);
    reportSerializers(
      ' with dates',
      rows(count, (ms) => new Date(ms)),
      options,
    );
  }
  return 0;
}

/** Imported by path, because the client does not export it. */
interface LookModule {
  readonly ValueLosses: new (
    events: object,
    options: { isJson: boolean },
  ) => { stored(key: string, value: unknown): void };
}

/** Caches check this many first values. */
const FIRST_VALUES = 100;

async function reportLook(value: unknown, { rounds, ms }: ValuesBenchOptions): Promise<void> {
  const { href } = new URL('../../client/values/value-losses.js', import.meta.url);
  const { ValueLosses } = (await import(href)) as LookModule;
  const us = { json: [] as number[], first: [] as number[], later: [] as number[] };
  const old = new ValueLosses({}, { isJson: true });
  for (let round = 0; round <= rounds; round++) {
    const json = time(() => jsonSerializer.decode(jsonSerializer.encode(value)), ms);
    let young = new ValueLosses({}, { isJson: true });
    let looks = 0;
    const first = time(() => {
      if (looks++ % FIRST_VALUES === 0) young = new ValueLosses({}, { isJson: true });
      young.stored('key', value);
    }, ms);
    const later = time(() => old.stored('key', value), ms);
    // The first round is the warm-up.
    if (round === 0) continue;
    us.json.push(json);
    us.first.push(first);
    us.later.push(later);
  }
  console.log(
    `${bytesOf(value)} bytes: JSON both ways ${median(us.json).toFixed(1)} us; the look takes ${median(us.first).toFixed(2)} us ` +
      `for each of the first ${FIRST_VALUES} values of a cache, then ${median(us.later).toFixed(3)} us on average`,
  );
}

const v8Serializer: Serializer = {
  name: 'node:v8',
  reads: 'bytes',
  encode: serialize,
  decode: (data) => deserialize(data as Uint8Array),
};

function reportSerializers(what: string, value: unknown, { rounds, ms }: ValuesBenchOptions): void {
  const all = [jsonSerializer, structuredSerializer, v8Serializer];
  const encodes: number[][] = all.map(() => []);
  const decodes: number[][] = all.map(() => []);
  const stored = all.map((serializer) => serializer.encode(value));
  for (let round = 0; round <= rounds; round++) {
    for (const [i, serializer] of all.entries()) {
      const data = stored[i] as string;
      const us = [
        time(() => serializer.encode(value), ms / 4),
        time(() => serializer.decode(data), ms / 4),
      ] as const;
      if (round === 0) continue;
      encodes[i]?.push(us[0]);
      decodes[i]?.push(us[1]);
    }
  }
  const parts = all.map(({ name }, i) => {
    const [encode, decode] = [median(encodes[i] ?? []), median(decodes[i] ?? [])];
    return `${name} ${encode.toFixed(1)} + ${decode.toFixed(1)} us, ${(stored[i] as string).length} bytes`;
  });
  console.log(`${bytesOf(value)} bytes${what}, to write + to read: ${parts.join('; ')}`);
}

function time(work: () => unknown, ms: number): number {
  let runs = 0;
  const startMs = cpuMs();
  while (cpuMs() - startMs < ms) {
    for (let i = 0; i < 100; i++) work();
    runs += 100;
  }
  return ((cpuMs() - startMs) * 1_000) / runs;
}

/** CPU time of this process: elapsed time depends on the load of the machine. */
function cpuMs(): number {
  const { system, user } = process.cpuUsage();
  return (system + user) / 1_000;
}

function bytesOf(value: unknown): number {
  return JSON.stringify(value).length;
}
