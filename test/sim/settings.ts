/**
 * What a seed determines: hosts, network, disks, and the kinds and frequency of faults. Each seed has only some kinds of
 * faults, but many of each, since a run with all kinds never reaches rare states.
 *
 * Source: A. Groce et al., Swarm Testing (2012).
 */

import { AIMED_KINDS, FAULT_KINDS, type FaultKind, type PlanShape } from './faults.js';
import type { Range } from './program.js';
import { between, chance, pick, some, spread, stream } from './random-streams.js';

export interface Settings extends PlanShape {
  readonly nodes: number;
  readonly clients: number;
  /** 0: none. */
  readonly zones: number;
  /** The number of machines that the nodes share; 0 if each node has its own. See machines.ts. */
  readonly machines: number;
  /** The duration of the write lease. */
  readonly leaseMs: number;
  /** The share of the exits of nodes that a supervisor sees and reports. */
  readonly noticePermille: number;
  /**
   * Delay of a message: one to two times `delayUs`, and for `tailPermille` of them up to `tailFactor` times as much.
   */
  readonly delayUs: number;
  readonly tailPermille: number;
  readonly tailFactor: number;
  readonly lossPermille: number;
  readonly twicePermille: number;
  /** On each link. */
  readonly keepsOrder: boolean;
  /** A cut also loses messages on their way. */
  readonly cutsInFlight: boolean;
  /** Duration of a write; a tenth of them take up to ten times as long. */
  readonly diskUs: number;
  /** Largest drift of the clocks. */
  readonly driftPermille: number;
  /** Share of ticks that are late, by up to `lateMs`. */
  readonly latePermille: number;
  readonly lateMs: number;
  /** Faults at a time. */
  readonly maxActive: number;
  /** Share of the mark names at which faults are aimed. */
  readonly aimPermille: number;
  readonly aimKinds: readonly FaultKind[];
}

export interface Overrides {
  readonly nodes?: number | undefined;
  /** Excluded kinds. */
  readonly without?: readonly FaultKind[] | undefined;
}

interface Ranges {
  readonly nodes: Range;
  readonly clients: Range;
  readonly driftPermille: number;
}

export function drawSettings(seed: number, ranges: Ranges, overrides: Overrides = {}): Settings {
  const random = stream(seed, 'settings');
  // With fewer nodes, faults coincide more often.
  const isSmall = chance(random, 0.3);
  const nodes = between(random, ranges.nodes.least, isSmall ? ranges.nodes.least : ranges.nodes.most);
  const clients = between(random, ranges.clients.least, ranges.clients.most);
  const isCalm = chance(random, 0.04);
  const kinds = some(random, FAULT_KINDS, pick(random, [0.2, 0.5, 0.8]));
  const isAllowed = (kind: FaultKind): boolean => !overrides.without?.includes(kind);
  const isLossy = chance(random, 0.5);
  const mostDurationMs = spread(random, 500, 20_000);
  const machines = pick(stream(seed, 'machines'), [0, 0, 0, 2, 3]);
  return {
    nodes: overrides.nodes ?? nodes,
    clients,
    delayUs: Math.round(spread(random, 50, 40_000)),
    tailPermille: chance(random, 0.5) ? 0 : between(random, 1, 50),
    tailFactor: between(random, 5, 50),
    lossPermille: isLossy ? between(random, 0, 100) : 0,
    twicePermille: isLossy ? between(random, 0, 50) : 0,
    keepsOrder: chance(random, 0.3),
    cutsInFlight: chance(random, 0.5),
    diskUs: pick(random, [300, 5_000, 60_000, 300_000]),
    driftPermille: pick(random, [0, 1, ranges.driftPermille, ranges.driftPermille]),
    latePermille: chance(random, 0.5) ? 0 : between(random, 1, 20),
    lateMs: Math.round(spread(random, 50, 3000)),
    kinds: isCalm ? [] : kinds.filter(isAllowed),
    everyMs: Math.round(spread(random, 200, 6000)),
    leastDurationMs: Math.round(spread(random, 20, 500)),
    mostDurationMs: Math.round(mostDurationMs),
    maxActive: between(random, 1, 5),
    aimPermille: isCalm || chance(random, 0.3) ? 0 : 500,
    aimKinds: some(random, AIMED_KINDS, 0.5).filter(isAllowed),
    // A machine is in one zone.
    zones: pick(random, machines === 0 ? [0, 2, 3] : [0, 0, machines]),
    machines,
    leaseMs: pick(random, [500, 500, 1500, 1500, 1500, 2500]),
    noticePermille: pick(random, [0, 500, 1000]),
  };
}

/** For people. What does not happen is left out. */
export function describeSettings(settings: Settings): string[] {
  const { nodes, clients, zones, delayUs, kinds, aimPermille, aimKinds } = settings;
  const share = (permille: number, what: string): string =>
    permille > 0 ? `, ${permille / 10} % ${what}` : '';
  return [
    `hosts: ${nodes} nodes on ${settings.machines || nodes} machines in ${zones || 'no'} zones, ${clients} clients`,
    `write lease: ${settings.leaseMs} ms${share(settings.noticePermille, 'of exits are reported by supervisors')}`,
    `messages: delay ${delayUs} to ${2 * delayUs} us` +
      share(settings.tailPermille, `up to ${settings.tailFactor} times as long`) +
      share(settings.lossPermille, 'lost') +
      share(settings.twicePermille, 'duplicated') +
      (settings.keepsOrder ? ', in order' : ', in any order'),
    `disks: ${settings.diskUs} us per write`,
    `clocks: ${settings.driftPermille > 0 ? `drift up to ${settings.driftPermille / 10} %` : 'no drift'}` +
      share(settings.latePermille, `of ticks up to ${settings.lateMs} ms late`),
    kinds.length === 0
      ? 'planned faults: none'
      : `planned faults: one every ${settings.everyMs} ms, each for ${settings.leastDurationMs} to ` +
        `${settings.mostDurationMs} ms, at most ${settings.maxActive} at a time: ${kinds.join(' ')}`,
    aimPermille === 0 || aimKinds.length === 0
      ? 'faults at marks: none'
      : `faults at marks: at ${aimPermille / 10} % of their names: ${aimKinds.join(' ')}`,
  ];
}
