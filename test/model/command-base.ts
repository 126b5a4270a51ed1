/** What the commands of the model test have in common. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { KeysFailed, type LoadOptions } from '#layers/client';
import { CACHES, SHORT_TTL_MS, type Storing } from './options.js';
import type { Call, View, World } from './world.js';

export type Command = fc.AsyncCommand<object, World>;

/** Who makes a call, and whether the next command waits for it. */
export interface Caller {
  readonly cache: number;
  /** 0 is the cache itself, 1 its part, and 2 the part of that part. */
  readonly depth: number;
  readonly isAwaited: boolean;
}

const callers = fc.record({
  cache: fc.constantFrom(0, ...CACHES),
  depth: fc.nat(2),
  isAwaited: fc.boolean(),
});

/** `run` makes the call before its first `await`, and records it in the histories of its keys. */
export function command<T extends object>(
  name: string,
  shape: { [K in keyof T]: fc.Arbitrary<T[K]> },
  run: (world: World, drawn: T & Caller) => Promise<void>,
): fc.Arbitrary<Command> {
  return fc.tuple(callers, fc.record(shape)).map(([caller, args]) => ({
    check: () => true,
    async run(_model, world) {
      const running = run(world, { ...(args as T), ...caller });
      if (caller.isAwaited) await running;
      else world.leaveRunning(running);
    },
    toString: () => `\n${name} ${JSON.stringify({ ...caller, ...args })}`,
  }));
}

/** A command that the next one always waits for. */
export function awaitedCommand(
  name: string,
  run: (world: World, cache: number) => Promise<void>,
): fc.Arbitrary<Command> {
  return fc.constantFrom(...CACHES).map((cache) => ({
    check: () => true,
    run: (_model, world) => run(world, cache),
    toString: () => `\n${name} ${cache}`,
  }));
}

/** A loader calls this function after its query, and returns once the promise has resolved. */
export type Hold = () => Promise<void>;

/**
 * Starts a read, and keeps its loader from returning until `meanwhile` has finished. The order is therefore the same
 * however busy the machine is. If the read needs no loader, `meanwhile` runs after it.
 */
export async function duringLoad(
  read: (hold: Hold) => Promise<void>,
  meanwhile: () => Promise<void>,
): Promise<void> {
  let onBegun!: () => void;
  const begun = new Promise<void>((resolve) => {
    onBegun = resolve;
  });
  const finished = begun.then(meanwhile);
  const hold = (): Promise<void> => {
    onBegun();
    return finished.catch(() => {});
  };
  await Promise.all([read(hold).finally(onBegun), finished]);
}

/** The key as it is passed to a view. A key that consists of digits is passed as a number. */
export function keyIn({ part }: View, key: string): string | number {
  const rest = key.slice(part.length);
  return /^\d+$/.test(rest) ? Number(rest) : rest;
}

export function optionsOf({ tags, isShortLived, zeroTtl }: Storing): LoadOptions {
  return {
    ...(tags.length > 0 && { tags }),
    ...(isShortLived && { ttl: SHORT_TTL_MS }),
    ...(zeroTtl && { ttl: 0, ...(zeroTtl !== 'alone' && { [zeroTtl]: '1h' }) }),
  };
}

/** The error of one key of a batch. */
export function errorOf(error: unknown, key: string | number): unknown {
  return error instanceof KeysFailed ? error.errors.get(String(key)) : error;
}

/** A call may only reject if the cache has reported trouble. */
export function assertExcused(call: Call, name: string, error: unknown): void {
  assert.ok(error === undefined || call.isTroubled, `${name} rejected without a reported failure: ${error}`);
}
