/**
 * Scenario `stalls`: how long requests wait while a server removes expired keys.
 *
 *   each round, for each server:   sample stalls (the control) -> write keys with TTLs -> sample stalls while they expire
 *
 * The keys are written beforehand, so that no write counts as a stall.
 */
import { AdminClient } from '../load/admin-client.js';
import { LoadConnections } from '../load/connections.js';
import { sleep } from '../processes.js';
import { type Spread, spread } from '../statistics.js';
import { HEADLINE_BYTES, MAX_MEMORY_BYTES } from './cpu.js';
import type { NodeBenchOptions } from './options.js';
import type { Progress } from './progress.js';
import { type Contender, type RunningServer, startServer } from './servers.js';
import { sampleStalls } from './stall-sampler.js';

export interface StallFigures {
  readonly server: string;
  readonly p99Ms: Spread;
  readonly p999Ms: Spread;
  /** The 99th percentile while no key expires. */
  readonly controlP99Ms: Spread;
  readonly removedPerSecond: Spread;
}

type Round = Record<Exclude<keyof StallFigures, 'server'>, number>;

const ROUNDS = 5;
const MEASURED_S = 4;
const EXPIRIES_PER_MS = 35;
/** Keys expire for this long before the sampling begins, because a server lets some accumulate before it removes them. */
const LEAD_MS = 1000;
/** Keys expire for this much longer than stalls are sampled, which covers the start of the sampler. */
const SPARE_MS = 1000;
/** The time to write the keys, as a share of the time in which they expire. */
const WRITING_SHARE = 0.2;

export async function runStalls(
  contenders: readonly Contender[],
  options: NodeBenchOptions,
  progress: Progress,
): Promise<StallFigures[]> {
  const measured = new Map<RunningServer, Round[]>();
  for (const contender of contenders.filter(({ dialect }) => dialect === 'resp')) {
    const server = await startServer(contender, {
      core: options.serverCore,
      maxMemoryBytes: MAX_MEMORY_BYTES,
    });
    measured.set(server, []);
  }
  for (let round = 1; round <= (options.rounds ?? ROUNDS); round++) {
    for (const [server, rounds] of measured) {
      const one = await runRound(server, options);
      rounds.push(one);
      progress.line(
        `stalls ${server.contender.name}: p99 ${one.p99Ms.toFixed(2)} ms (${one.controlP99Ms.toFixed(2)} ms without expiry), ` +
          `p99.9 ${one.p999Ms.toFixed(2)} ms, ${Math.round(one.removedPerSecond)} keys removed per second`,
      );
    }
  }
  for (const server of measured.keys()) await server.stop();
  return [...measured].map(([{ contender }, rounds]) => {
    const of = (field: keyof Round): Spread => spread(rounds.map((round) => round[field]));
    return {
      server: contender.name,
      p99Ms: of('p99Ms'),
      p999Ms: of('p999Ms'),
      controlP99Ms: of('controlP99Ms'),
      removedPerSecond: of('removedPerSecond'),
    };
  });
}

async function runRound(server: RunningServer, options: NodeBenchOptions): Promise<Round> {
  const seconds = options.seconds ?? MEASURED_S;
  const { port, pid } = server;
  const admin = await AdminClient.connect(port);
  const control = await sampleStalls(options.loadCore, { port, pid, seconds: seconds / 4 });
  const firstExpiryMs = await writeExpiringKeys(server, LEAD_MS + seconds * 1000 + SPARE_MS);
  await sleep(firstExpiryMs + LEAD_MS - Date.now());
  const keysBefore = await admin.integer('DBSIZE');
  const startMs = performance.now();
  const waits = await sampleStalls(options.loadCore, { port, pid, seconds });
  const removed = keysBefore - (await admin.integer('DBSIZE'));
  const removedPerSecond = (1000 * removed) / (performance.now() - startMs);
  // The servers share a core, so this one must be idle before the next one is measured.
  while ((await admin.integer('DBSIZE')) > 0) await sleep(50);
  admin.close();
  return { ...waits, controlP99Ms: control.p99Ms, removedPerSecond };
}

/** Writes keys that expire evenly over `durationMs`. Returns the time at which the first ones expire. */
async function writeExpiringKeys({ contender, port }: RunningServer, durationMs: number): Promise<number> {
  const connections = await LoadConnections.open('resp', port, 8);
  const value = 'v'.repeat(HEADLINE_BYTES);
  const firstMs = Date.now() + Math.ceil(WRITING_SHARE * durationMs);
  let ms = 0;
  await connections.run(() => {
    if (++ms > durationMs) return undefined;
    let text = '';
    for (let i = 0; i < EXPIRIES_PER_MS; i++) text += `SET ttl:${ms}:${i} ${value} PXAT ${firstMs + ms}\r\n`;
    return { bytes: Buffer.from(text), requests: EXPIRIES_PER_MS };
  });
  const { errors, firstError } = connections.faults;
  connections.close();
  if (errors > 0) throw new Error(`${contender.name}, stalls: ${firstError}`);
  if (Date.now() > firstMs + LEAD_MS)
    throw new Error(`${contender.name} took too long to store the keys, so the result is invalid.`);
  return firstMs;
}
