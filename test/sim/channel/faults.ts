/** The faults of the channel's simulation. The aimed ones set up interleavings that the random ones would produce too rarely. */
import { chance, pick } from '../random-streams.js';
import { DRIFT } from './host.js';
import { elect } from './log-reader.js';
import { Process } from './process.js';
import { ROWS, type World } from './world.js';
import { commit } from './write.js';

/** The actors of a fault. `one` and `other` are different processes with a channel, and neither is the reader. */
export interface Scene {
  readonly world: World;
  readonly any: Process;
  readonly one: Process;
  readonly other: Process;
  /** Returns a random duration up to this limit. */
  upTo(mostMs: number): number;
}

export const FAULTS = {
  slowStatement: ({ any, upTo }) => any.write(500 + upTo(4_000)),
  untrackedWrite: ({ world }) => commit(world, pick(world.random, ROWS), false),
  // A known exception is left out: the reader forgets an outsider that is frozen for long, although that may be the spare.
  freeze: ({ any, upTo }) => any.freeze(upTo(any.kind === 'new' ? 7_000 : 100)),
  crash: ({ any, upTo }) => restart(any, upTo(1_000)),
  exit({ any, upTo }) {
    any.isIdle = true;
    any.after(200, () => {
      any.protocol?.onClose('down');
      any.connection?.send({ kind: 'leave' });
      // The process has closed its cache, so it receives nothing more.
      any.connection = undefined;
      any.after(5, () => restart(any, upTo(1_000)));
    });
  },
  stall: ({ world, any, upTo }) => any.connection?.stall(pick(world.random, ['up', 'down']), upTo(3_000)),
  lostConnection: ({ any, upTo }) => any.disconnect(upTo(3_000), upTo(1_000)),
  refusedChannel: ({ any, upTo }) => any.disconnect(upTo(100), upTo(4_000), 'absent'),
  stalledLog: ({ world, upTo }) => stallLog(world, upTo(7_000)),
  slowCalls({ world, any, upTo }) {
    any.slowUntilMs = world.nowMs + upTo(3_000);
  },
  failover({ world, upTo }) {
    world.cache.clear();
    for (const process of world.processes) process.disconnect(upTo(2_000), upTo(500));
  },
  replacedReader({ world, upTo }) {
    world.reader?.replace(upTo(5_000));
    if (chance(world.random, 0.2)) world.spare = undefined;
  },
  outsider: ({ world, upTo }) => startOutsider(world, 1_000 + upTo(7_000)),
  unreadTable: ({ one, upTo }) => leaveFlagStanding(one, 1_500 + upTo(4_000)),

  /** A write needs no mark, just as an outsider starts, or as reads ask for the end of its flag. The writer is slow to hear of that. */
  unmarkedWrite({ world, one }) {
    leaveFlagStanding(one, 1_500);
    world.after(1_500, () => {
      if (chance(world.random, 0.5)) startOutsider(world, 2_000);
      one.connection?.stall('down', 120);
    });
    world.after(1_515, () => stallLog(world, 1_200));
    world.after(1_530, () => one.write(pick(world.random, [0, 0, 300, 1_400]), ROWS[3]));
    world.after(1_900, () => one.write(0, ROWS[3]));
  },
  /** Reads ask for the end of a standing flag while one of its writes is still running, whose commit then stays in the log. */
  askedDuringWrite({ world, one }) {
    leaveFlagStanding(one, 1_500);
    world.after(1_490, () => one.write(250, ROWS[3]));
    world.after(1_720, () => stallLog(world, 500));
  },
  /** A flag begins to stand after a process was refused the channel, and before the reader has heard of that. */
  unnoticedOutsider({ world, one, other }) {
    other.disconnect(1, 2_000, 'absent');
    stallLog(world, 1_200);
    leaveFlagStanding(one, 500);
  },
  /** A writer subscribes just after the last request of a holder that has stopped receiving. */
  writerRejoins({ world, one, other }) {
    one.disconnect(1, 600);
    world.after(560, () => other.connection?.stall('down', 500));
    world.after(650, () => one.write());
  },
  /** A process misses a flag, and the answer to its last request before that arrives after it has subscribed again. */
  flagIsMissed({ world, one, other }) {
    stallLog(world, 1_500);
    world.reader?.process.connection?.stall('up', 400);
    world.after(170, () => {
      one.disconnect(1, 40);
      other.write();
    });
  },
  /** A statement outlasts its flag, and then its mark is not confirmed. The flags of other writes would hide that, so those are rare. */
  lateCommit({ world, one }) {
    world.writeIntervalMs = 3_000;
    one.write(2_500);
    world.after(2_490, () => stallLog(world, 1_500));
  },
  /** The reader advances its position, but dies before its tags have left. */
  tagsDieWithReader({ world, one }) {
    const reader = world.reader?.process;
    one.write(30);
    world.after(20, () => reader?.connection?.stall('up', 1_000));
    world.after(50, () => {
      if (reader !== undefined) restart(reader, 500);
      promoteSpare(world);
      one.run('timers', () => one.mark());
    });
  },
  /** A replaced reader goes on, while its successor cannot publish. The successor has the only fast clock, and writes are waiting for it. */
  successorIsCutOff({ world, one, upTo }) {
    const reader = world.reader;
    for (const process of world.processes)
      process.setRate(process === world.spare?.process ? 1 + DRIFT : 1 - DRIFT);
    for (let count = 0; count < 8; count++) world.after(1_400, () => one.write());
    world.spare?.process.disconnect(upTo(3_000), 4_000);
    reader?.process.run('timers', () =>
      reader.process.mark(() => {
        if (world.reader === reader) reader.replace(5_000);
        promoteSpare(world);
      }),
    );
  },
  /** A replaced reader goes on, while an outsider takes over from its successor. It may be slow, or miss the start of the next term. */
  twoTakeovers({ world }) {
    const reader = world.reader;
    const trouble = pick(world.random, ['none', 'slow', 'cut off']);
    if (trouble === 'slow') reader?.process.connection?.stall('up', 280);
    if (trouble === 'cut off') reader?.process.disconnect(1, 150);
    world.after(120, () => {
      if (world.reader === reader) reader?.replace(5_000);
      promoteSpare(world);
      const outsider = startOutsider(world, 2_000);
      outsider.mark(() => takeOver(outsider, 0));
    });
  },
  /** An outsider takes over as soon as it can, or later, or just after another takeover. */
  outsiderTakesOver({ world }) {
    const outsider = startOutsider(world, 5_000);
    const delayMs = pick(world.random, [50, 700, 1_900]);
    takeOver(outsider, delayMs);
    if (delayMs < 1_000) return;
    world.after(1_100, () => world.reader?.replace(5_000));
    world.after(1_250, () => world.reader?.process.mark());
  },
} satisfies Record<string, (scene: Scene) => unknown>;

export type Fault = keyof typeof FAULTS;

function restart(process: Process, downMs: number): void {
  if (!process.isAlive) return;
  process.stop();
  if (process.kind === 'new') process.world.after(downMs, () => new Process(process.world, 'new'));
}

/** Until it takes over, the outsider sends no marks but the regular ones. */
function takeOver(outsider: Process, delayMs: number): void {
  const { world } = outsider;
  outsider.isIdle = true;
  outsider.after(delayMs, () => {
    outsider.isIdle = false;
    if (outsider.reader !== undefined) return;
    world.spare = undefined;
    elect(outsider);
    world.reader?.replace(5_000);
    elect(outsider);
    outsider.write();
  });
}

/** The process keeps writing one row of the second table, which nobody reads. */
function leaveFlagStanding(process: Process, durationMs: number): void {
  const { world } = process;
  world.unreadUntilMs = world.nowMs + durationMs;
  for (let ms = 0; ms < durationMs; ms += ms < 500 ? 5 : 700 * world.random.fraction())
    world.after(ms, () => process.write(0, ROWS[2]));
}

function promoteSpare({ spare }: World): void {
  spare?.process.after(0, () => elect(spare.process));
}

function stallLog(world: World, durationMs: number): void {
  world.logStalledUntilMs = Math.max(world.logStalledUntilMs, world.nowMs + durationMs);
}

function startOutsider(world: World, lifeMs: number): Process {
  const outsider = new Process(world, pick(world.random, ['old', 'absent']));
  world.after(lifeMs, () => outsider.stop());
  return outsider;
}
