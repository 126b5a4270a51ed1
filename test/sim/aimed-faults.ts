/**
 * Faults at chosen moments. Programs mark the places that matter, such as 'accept' or 'release'. A seed picks some of
 * these names, with a probability for each. The fault at the third 'accept' depends on the seed alone, so a fault can
 * be left out without changing the others.
 */
import { Random } from '#layers/base';
import {
  drawJumpMs,
  type Fault,
  type FaultKind,
  type HostList,
  isLinkKind,
  type LinkShape,
  linkFault,
} from './faults.js';
import { chance, keyedFraction, mixed, pick, spread, stream, textHash } from './random-streams.js';
import type { Settings } from './settings.js';

/** If the fault does not come at once. */
const MAX_DELAY_MS = 1000;
/** Probability that a second fault comes with it: a cut and a crash together find more. */
const TWO_FAULTS = 0.4;
const NONE: readonly Fault[] = [];
/** For one name. */
interface Rule {
  readonly key: number;
  readonly probability: number;
}

const SHAPES: readonly LinkShape[] = ['isolate', 'inbound', 'outbound', 'pair'];

export interface FaultsAtMarks {
  /** The faults, mostly none, when `host` makes this mark for the `count`th time. */
  at(
    name: string,
    count: number,
    host: number,
    peer: number | undefined,
    nowMs: number,
    hostList: HostList,
  ): readonly Fault[];
}

/** For scenarios: faults whose id is a mark, such as 'won@3'. */
export class ScriptedFaults implements FaultsAtMarks {
  readonly #faults: ReadonlyMap<string, Fault>;

  constructor(faults: readonly Fault[]) {
    this.#faults = new Map(faults.map((fault) => [fault.id, fault]));
  }

  at(name: string, count: number): readonly Fault[] {
    const fault = this.#faults.get(`${name}@${count}`);
    return fault === undefined ? NONE : [fault];
  }
}

export class AimedFaults implements FaultsAtMarks {
  readonly #seed: number;
  readonly #settings: Settings;
  readonly #actions: readonly FaultKind[];
  readonly #names: readonly string[] | undefined;
  readonly #rules = new Map<string, Rule | undefined>();

  /** `names`: the marks at which faults may be aimed; by default all. */
  constructor(seed: number, settings: Settings, names?: readonly string[]) {
    this.#names = names;
    this.#seed = seed;
    this.#settings = settings;
    this.#actions = settings.aimKinds;
  }

  at(
    name: string,
    count: number,
    host: number,
    peer: number | undefined,
    nowMs: number,
    hostList: HostList,
  ): readonly Fault[] {
    const rule = this.#ruleFor(name);
    if (rule === undefined || keyedFraction(this.#seed, rule.key, count) >= rule.probability) return NONE;
    const random = new Random(mixed(mixed(this.#seed, rule.key), count + 0x51ed));
    const first = this.#draw(random, `${name}@${count}`, host, peer, nowMs, hostList);
    if (!chance(random, TWO_FAULTS)) return [first];
    return [first, this.#draw(random, `${name}@${count}+`, host, peer, nowMs, hostList)];
  }

  #draw(
    random: Random,
    id: string,
    host: number,
    peer: number | undefined,
    nowMs: number,
    hostList: HostList,
  ): Fault {
    const { leastDurationMs, mostDurationMs } = this.#settings;
    const isAtOnce = chance(random, 0.7);
    const time = {
      id,
      atMs: isAtOnce ? nowMs : nowMs + spread(random, 1, MAX_DELAY_MS),
      durationMs: Math.round(spread(random, leastDurationMs, mostDurationMs)),
    };
    const kind = pick(random, this.#actions);
    const target = peer !== undefined && chance(random, 0.3) ? peer : host;
    if (isLinkKind(kind)) {
      const other = target === host ? peer : host;
      return linkFault(random, kind, pick(random, SHAPES), target, other, hostList, time);
    }
    return { ...time, kind, hosts: [target], byMs: kind === 'jump' ? drawJumpMs(random) : 0 };
  }

  #ruleFor(name: string): Rule | undefined {
    if (this.#rules.has(name) || this.#names?.includes(name) === false) return this.#rules.get(name);
    const random = stream(this.#seed, `aim ${name}`);
    const isAimed = this.#actions.length > 0 && chance(random, this.#settings.aimPermille / 1000);
    const rule = isAimed ? { key: textHash(name), probability: spread(random, 0.003, 0.5) } : undefined;
    this.#rules.set(name, rule);
    return rule;
  }
}
