/**
 * What can go wrong, as data. A fault has a start and a duration.
 *
 *   links    cut, clog (messages arrive when it ends), lossy, slow
 *   hosts    crash, term (SIGTERM, then SIGKILL), wipe (crash with loss of the disk), restart-many, pause, suspend (the
 *            monotonic clock stands still), late (ticks are late), hang (of the main thread)
 *   clocks   jump (of the wall clock), rate
 *   disks    disk-slow, disk-full, disk-error (one write), flip (a damaged bit, and a crash)
 *
 * A link has the number from * hosts + to, so cuts can be one-way or partial.
 */
import type { Random } from '#layers/base';
import { between, chance, pick, spread } from './random-streams.js';

export const LINK_FAULTS = ['cut', 'clog', 'lossy', 'slow'] as const;
export const HOST_FAULTS = [
  'crash',
  'term',
  'wipe',
  'restart-many',
  'pause',
  'suspend',
  'late',
  'hang',
  'jump',
  'rate',
  'disk-slow',
  'disk-full',
  'disk-error',
  'flip',
] as const;
export const FAULT_KINDS = [...LINK_FAULTS, ...HOST_FAULTS] as const;

/** Kinds that make sense at a mark. */
export const AIMED_KINDS: readonly FaultKind[] = [
  'crash',
  'term',
  'pause',
  'suspend',
  'disk-slow',
  'disk-error',
  'late',
  'hang',
  'jump',
  'cut',
  'clog',
  'slow',
];

export type LinkFault = (typeof LINK_FAULTS)[number];
export type HostFault = (typeof HOST_FAULTS)[number];
export type FaultKind = LinkFault | HostFault;

interface FaultTime {
  /** '12' of the plan, 'accept@3' at a mark, 's2' of a scenario. */
  readonly id: string;
  readonly atMs: number;
  readonly durationMs: number;
}

export interface LinkFaultEvent extends FaultTime {
  readonly kind: LinkFault;
  readonly links: readonly number[];
  /** The hosts, for people: 'n1 n2 | n3 c1'. */
  readonly words: string;
}

export interface HostFaultEvent extends FaultTime {
  readonly kind: HostFault;
  readonly hosts: readonly number[];
  /** For a jump. */
  readonly byMs: number;
}

export type Fault = LinkFaultEvent | HostFaultEvent;

export function isLinkFault(fault: Fault): fault is LinkFaultEvent {
  return (LINK_FAULTS as readonly string[]).includes(fault.kind);
}

/** The faults that can concern clients. */
const CLIENT_FAULTS: readonly FaultKind[] = ['crash', 'pause', 'suspend', 'late', 'jump', 'rate'];

/** Nodes are the hosts from 0 to nodes - 1, clients follow. */
export interface HostList {
  readonly nodes: number;
  readonly hosts: number;
  readonly clientsFail?: boolean;
  readonly nameOf: (host: number) => string;
}

/** Which links a link fault concerns, in one or both directions. */
export type LinkShape = 'split' | 'isolate' | 'inbound' | 'outbound' | 'pair' | 'some';
const SHAPES: readonly LinkShape[] = [
  'split',
  'split',
  'isolate',
  'isolate',
  'inbound',
  'outbound',
  'pair',
  'some',
];

export function drawFault(random: Random, kind: FaultKind, hostList: HostList, time: FaultTime): Fault {
  if (!isLinkKind(kind)) {
    const mostHosts = concernsClients(kind, hostList) ? hostList.hosts : hostList.nodes;
    const hosts = kind === 'restart-many' ? drawMany(random, hostList) : [random.below(mostHosts)];
    return { ...time, kind, hosts, byMs: kind === 'jump' ? drawJumpMs(random) : 0 };
  }
  return linkFault(
    random,
    kind,
    pick(random, SHAPES),
    random.below(hostList.nodes),
    undefined,
    hostList,
    time,
  );
}

export function concernsClients(kind: FaultKind, { clientsFail }: HostList): boolean {
  return clientsFail === true && CLIENT_FAULTS.includes(kind);
}

/** All nodes, or some. */
function drawMany(random: Random, hostList: HostList): number[] {
  const all = Array.from({ length: hostList.nodes }, (_, host) => host);
  if (chance(random, 0.4)) return all;
  const spared = random.below(hostList.nodes);
  const many = all.filter((host) => host !== spared && chance(random, 0.6));
  return many.length > 0 ? many : [(spared + 1) % hostList.nodes];
}

/** `peer` is for the shape 'pair'. */
export function linkFault(
  random: Random,
  kind: LinkFault,
  shape: LinkShape,
  host: number,
  peer: number | undefined,
  hostList: HostList,
  time: FaultTime,
): LinkFaultEvent {
  const other = peer ?? (host + 1 + random.below(Math.max(1, hostList.hosts - 1))) % hostList.hosts;
  const everyone = Array.from({ length: hostList.hosts }, (_, one) => one);
  const names = (hosts: readonly number[]): string => hosts.map((one) => hostList.nameOf(one)).join(' ');
  const fault = (links: number[], words: string): LinkFaultEvent => ({ ...time, kind, links, words });
  if (shape === 'some') {
    const links = everyone.flatMap((from) => everyone.map((to) => from * hostList.hosts + to));
    const chosen = links.filter(() => chance(random, 0.3));
    return fault(chosen, `${chosen.length} of ${links.length} links`);
  }
  const left = shape === 'split' ? everyone.filter(() => chance(random, 0.5)) : [host];
  const right = shape === 'pair' ? [other] : everyone.filter((one) => !left.includes(one));
  const links: number[] = [];
  for (const a of left) {
    for (const b of right) {
      if (shape !== 'inbound') links.push(a * hostList.hosts + b);
      if (shape !== 'outbound') links.push(b * hostList.hosts + a);
    }
  }
  const arrow = shape === 'inbound' ? '<-' : shape === 'outbound' ? '->' : '|';
  return fault(links, `${names(left)} ${arrow} ${names(right)}`);
}

/** From some ms to hours, in both directions. */
export function drawJumpMs(random: Random): number {
  const byMs = Math.round(spread(random, 5, 3_600_000));
  return chance(random, 0.5) ? byMs : -byMs;
}

export interface PlanShape {
  readonly kinds: readonly FaultKind[];
  /** Mean interval between faults. */
  readonly everyMs: number;
  readonly leastDurationMs: number;
  readonly mostDurationMs: number;
}

/** The faults up to `untilMs`. A longer run begins with the same ones. */
export function drawPlan(random: Random, shape: PlanShape, hostList: HostList, untilMs: number): Fault[] {
  const plan: Fault[] = [];
  if (shape.kinds.length === 0) return plan;
  let atMs = between(random, 0, shape.everyMs);
  while (atMs < untilMs) {
    const durationMs = Math.round(spread(random, shape.leastDurationMs, shape.mostDurationMs));
    plan.push(
      drawFault(random, pick(random, shape.kinds), hostList, {
        id: String(plan.length + 1),
        atMs,
        durationMs,
      }),
    );
    atMs += 1 + Math.round(-Math.log(1 - random.fraction()) * shape.everyMs);
  }
  return plan;
}

/** Faults that a cluster must survive for as long as they last, if nothing else is wrong. */
const LASTING_KINDS: readonly FaultKind[] = ['cut', 'crash', 'pause', 'suspend', 'hang', 'disk-full'];
const LASTING_SHAPES: readonly LinkShape[] = ['isolate', 'inbound', 'outbound', 'pair'];

export function drawLastingFault(
  random: Random,
  without: readonly FaultKind[],
  hostList: HostList,
  time: FaultTime,
): Fault | undefined {
  const kinds = LASTING_KINDS.filter((kind) => !without.includes(kind));
  if (kinds.length === 0) return undefined;
  const kind = chance(random, 0.5) ? kinds[0] : pick(random, kinds);
  const node = random.below(hostList.nodes);
  if (!isLinkKind(kind)) return { ...time, kind, hosts: [node], byMs: 0 };
  const peer = (node + 1 + random.below(hostList.nodes - 1)) % hostList.nodes;
  return linkFault(random, kind, pick(random, LASTING_SHAPES), node, peer, hostList, time);
}

export function isLinkKind(kind: FaultKind): kind is LinkFault {
  return (LINK_FAULTS as readonly string[]).includes(kind);
}

/** 'cut n1 | n2 n3', for people. */
export function describeFault(fault: Fault, hostList: HostList): string {
  if (isLinkFault(fault)) return `${fault.kind} ${fault.words} for ${fault.durationMs} ms`;
  const hosts = fault.hosts.map((host) => hostList.nameOf(host)).join(' ');
  const by = fault.kind === 'jump' ? ` by ${fault.byMs} ms` : '';
  return `${fault.kind} ${hosts}${by} for ${fault.durationMs} ms`;
}
