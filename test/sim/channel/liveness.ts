/** The calm phase at the end of a run, which checks that the cache recovers from all faults and costs no more than it promises. */
import { HELD_MS } from '#src/postgres/channel/deliveries.pure.js';
import { COLLECT_MS } from '#src/postgres/channel/protocol.pure.js';
import { check } from './checkers.js';
import { DRIFT } from './host.js';
import type { World } from './world.js';

/** A write takes less than this if it waits for no lease. */
const QUICK_WRITE_MS = 60;

export function checkLiveness(world: World): void {
  const { counts, processes } = world;
  const slowestWriteWithin = (durationMs: number): number => {
    world.slowestWriteMs = 0;
    world.reader?.process.write();
    world.runFor(durationMs);
    return world.slowestWriteMs;
  };

  // The last faults end, and then the reader has to forget the outsiders.
  for (const process of processes) process.isIdle = true;
  world.writeIntervalMs = 3_000;
  world.runFor(30_000);
  for (const process of processes) process.isIdle = false;
  world.runFor(500);
  const before = { ...counts };
  check(slowestWriteWithin(2_000) < QUICK_WRITE_MS, world, 'A write was slow');
  check(counts.hits - before.hits > 0.8 * (counts.reads - before.reads), world, 'Too few reads were hits');

  const [frozen, idle] = [...processes].filter((process) => process.reader === undefined);
  frozen.isIdle = idle.isIdle = true;
  world.runFor(100);
  frozen.freeze(1_000);
  const maxMs = (COLLECT_MS + HELD_MS) / (1 - DRIFT) + QUICK_WRITE_MS;
  check(slowestWriteWithin(3_000) < maxMs, world, 'A frozen process has delayed a write beyond its lease');

  check(idle.nowMs > (idle.protocol?.leasedUntilMs ?? 0), world, 'An idle process holds a lease');
  idle.freeze(1_000);
  check(slowestWriteWithin(1_000) < QUICK_WRITE_MS, world, 'An idle process has delayed a write');

  for (const process of processes) process.isIdle = true;
  world.runFor(3_000);
  for (const { protocol, nowMs, id } of processes) {
    check(protocol?.flags.up.length === 0, world, `A flag is still up in ${id}`);
    check(!Number.isFinite(protocol?.dueMs(nowMs)), world, `${id} still needs its timers`);
    let isApplied = false;
    protocol?.afterApplied(() => {
      isApplied = true;
    });
    check(isApplied, world, `${id} still waits for its tags`);
  }
}
