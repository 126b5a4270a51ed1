/**
 * What the tests of confirmed hits have in common. In each scenario, a cache with default options keeps a value in its working
 * set, and a second cache stands for another process that changes it.
 */
import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, type CacheOptions, createCache, type Outcome } from '#layers/client';
import { confirmedHitsOf, keepEverything, withoutLeases } from '#src/client/near/working-set.testkit.js';
import { mutants } from '#src/client/near/working-set-mutants.testkit.js';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { decode, FrameScanner, type Plain, plain } from '../harness/frames.js';
import { installed, missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';

/** A mutant can get through one run, for example if the cache happens to notice a new topology before its next read. */
const MUTANT_RUNS = 10;

export type Scenario = (scene: Scene) => Promise<void>;

/** Runs a scenario, and then checks that it fails with the mutant, if there is one. */
export function testRule(mutant: keyof typeof mutants | undefined, title: string, scenario: Scenario): void {
  test(title, async () => {
    await Scene.play(scenario);
    if (mutant === undefined) return;
    const playRepeatedly = async (): Promise<void> => {
      for (let i = 0; i < MUTANT_RUNS; i++) {
        // Some mutants remember a key or a connection, which must not be that of an earlier run.
        const undo = mutants[mutant]();
        await Scene.play(scenario).finally(undo);
      }
    };
    await assert.rejects(playRepeatedly, isViolation, `the mutant ${mutant} is detected`);
  });
}

/** A mutant must fail an assertion of the scenario, instead of merely keeping it from getting that far. */
function isViolation(error: unknown): boolean {
  return error instanceof assert.AssertionError && !error.message.startsWith('Timed out');
}

export type Program = 'nuthatch' | 'redis-server' | 'valkey-server';

/** Defines the same tests for one server of each program. Valkey is tested only where it is installed. */
export function describeOn(
  programs: readonly Program[],
  define: (port: () => number, program: Program) => void,
): void {
  for (const program of programs.filter((each) => each !== 'valkey-server' || installed(each))) {
    describe(`on ${program}`, skipFor(program === 'redis-server' && missingRedis()), () => {
      let server: TestServer;
      beforeAll(async () => {
        server = (await (program === 'nuthatch'
          ? startNuthatch()
          : startRedis(['--enable-debug-command', 'local'], program))) as TestServer;
      });
      afterAll(() => server.stop());
      define(() => server.port, program);
    });
  }
}

let scenes = 0;

/** Owns the caches and servers of one run of a scenario, and gives it keys of its own. */
export class Scene {
  readonly prefix = `scene${++scenes}:`;
  /** The messages of the `cacheError` events of all caches. */
  readonly errors: string[] = [];
  /** Until this is called, every hit waits for a confirmation, also on Nuthatch. */
  readonly allowLeases = withoutLeases();
  readonly #cleanups: (() => unknown)[] = [keepEverything(), this.allowLeases];

  static async play(scenario: Scenario): Promise<void> {
    const scene = new Scene();
    try {
      await scenario(scene);
    } finally {
      for (const cleanup of scene.#cleanups.reverse()) await cleanup();
    }
  }

  /** The cleanups run in reverse order. */
  defer(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  async open(options: CacheOptions): Promise<Cache> {
    const patience = { deadline: '20s', invalidationDeadline: '30s' } as const;
    const connection = 'redis' in options ? {} : { connection: { maxSilenceMs: 60_000 } };
    const cache = createCache({ prefix: this.prefix, ttl: '1h', ...patience, ...connection, ...options });
    cache.on('cacheError', ({ error }) => this.errors.push(error.message));
    this.defer(() => cache.close());
    await cache.ready();
    return cache;
  }

  /** Opens a cache that reaches a server through a wire, and one that reaches it directly. */
  async pair(port: number, options: CacheOptions = {}): Promise<{ cache: Cache; wire: Wire; other: Cache }> {
    const wire = await this.wire(port);
    const cache = await this.open({ url: urlOf(wire.port), ...options });
    this.defer(() => wire.release());
    return { cache, wire, other: await this.open({ url: urlOf(port), near: false }) };
  }

  async wire(port: number): Promise<Wire> {
    const wire = new Wire();
    wire.proxy = await TcpProxy.start(port, { relay: (client, server) => wire.relay(client, server) });
    this.defer(() => wire.proxy.stop());
    return wire;
  }
}

/** A proxy that can hold back or change single replies and pushes. */
class Wire {
  proxy!: TcpProxy;
  /** Changes a reply or a push, which is passed as Latin-1. Return '' to drop it. */
  rewrite = (frame: string): string => frame;
  /** Receives each reply or push as the server sends it, even if it is held back. */
  onFrame: ((frame: Buffer) => unknown) | undefined;
  /** While this is set, the next script is sent only after the function has finished. */
  beforeScript: (() => Promise<unknown>) | undefined;
  #held: (() => void)[] | undefined;

  get port(): number {
    return this.proxy.port;
  }

  /** The number of replies and pushes that are held back. */
  get held(): number {
    return this.#held?.length ?? 0;
  }

  /** Holds back everything that the server sends, until `release` is called. */
  hold(): void {
    this.#held ??= [];
  }

  /** Delivers the oldest frames, and goes on holding the others. */
  deliver(count: number): void {
    for (const send of this.#held?.splice(0, count) ?? []) send();
  }

  release(): void {
    this.deliver(this.held);
    this.#held = undefined;
  }

  relay(client: Socket, server: Socket): Record<'onClientData' | 'onServerData', (chunk: Buffer) => void> {
    const [requests, replies] = [new FrameScanner(), new FrameScanner()];
    let sent: Promise<unknown> = Promise.resolve();
    return {
      onClientData: (chunk) => {
        for (const frame of requests.feed(chunk)) {
          const [command] = plain(decode(frame)) as string[];
          if (command.startsWith('EVAL') && this.beforeScript !== undefined) {
            sent = sent.then(this.beforeScript);
            this.beforeScript = undefined;
          }
          sent = sent.then(() => server.write(frame));
        }
      },
      onServerData: (chunk) => {
        for (const frame of replies.feed(chunk)) {
          this.onFrame?.(frame);
          const send = (): void => void client.write(this.rewrite(frame.toString('latin1')), 'latin1');
          if (this.#held === undefined) send();
          else this.#held.push(send);
        }
      },
    };
  }
}

/** For `Wire.rewrite`. */
export function withoutPushes(frame: string): string {
  return frame.startsWith('>') ? '' : frame;
}

/** Reads each key until it has had a confirmed hit. It makes few reads, so that no key becomes hot. */
export async function keep(cache: Cache, ...keys: string[]): Promise<void> {
  for (const key of keys) {
    const isKept = async (): Promise<boolean> => {
      const hits = confirmedHitsOf(cache);
      for (let i = 0; i < 4 && confirmedHitsOf(cache) === hits; i++) await cache.get(key);
      return confirmedHitsOf(cache) > hits;
    };
    await eventually(isKept, `${key} is in the working set`, { intervalMs: 200, timeoutMs: 20_000 });
  }
}

export async function outcomeOfGet(cache: Cache, key: string): Promise<Outcome | undefined> {
  let outcome: Outcome | undefined;
  await cache.get(key, { onOutcome: (reported) => (outcome = reported) });
  return outcome;
}

export async function call(port: number, ...words: string[]): Promise<Plain> {
  const connection = await RawConnection.open(port);
  const reply = await connection.call(...words).finally(() => connection.close());
  if (String(reply).startsWith('-')) throw new Error(`${words.join(' ')} failed: ${String(reply)}`);
  return reply;
}

export function urlOf(port: number, login = ''): string {
  return `redis://${login}127.0.0.1:${port}`;
}
