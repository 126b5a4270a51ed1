/**
 * The reads under way in this process: callers of one key share one (single flight), and no caller gets an outdated
 * value.
 *
 *   join or begin ---> gathering ---asked---> asking the node, or loading ---filling---> filling ---> settled
 *                      first callers join      later callers join                         no more callers
 *
 * A value is valid at the moment when the node returned it or accepted it as a fill. A caller that came later may have
 * come after an invalidation, and must not get it:
 *
 *   this process                                  another process
 *   asks for k, misses, loads: reads the old row
 *                                                 writes the new row, deletes k, is acknowledged
 *   a new caller of k joins the load
 *   the load ends with the old row                <- valid for the first caller, not for the new one
 *
 *   how a load ends                                            first callers   later callers
 *   hit       the node had the value                           value           read again
 *   accepted  the node stored the fill                         value           value
 *   refused   the node refused it: the key was invalidated     value           read again
 *   unfilled  the node granted no lease                        value           read again
 *   unfenced  no node answered; the value is not stored        value           load again
 *   failed    the loader threw                                 error           error
 *   abandoned the loader failed after its caller had aborted  read again      read again
 *
 * First callers get the loaded value before the fill is answered (`takeFirst`). A caller that comes during the fill
 * starts a new read: the node may already have accepted the fill and then an invalidation.
 *
 * While no node answers, a key has one loader at a time. New callers still ask the node first. Without an answer they
 * wait for the running loader to end, and then share the next one (`unanswered`): what the running loader has read may
 * have been deleted before they came.
 *
 * Callers that read again are first callers of the next load, so none waits forever. `invalidate` ends joining,
 * because the fill will be refused. Call it when an invalidation is sent, and again when it is acknowledged.
 *
 * Cost: one Map lookup per read, one array per load. `leave` searches the callers of its load.
 */
import { assert } from '../../base/index.js';
import { ShortLivedMap } from './short-lived-map.pure.js';

/** The table sets `load` and `isFirst`. */
export interface LoadCaller<Caller extends LoadCaller<Caller>> {
  load: Load<Caller> | undefined;
  /** Whether it came before the node was asked, or before a loader without a lease began. */
  isFirst: boolean;
  readonly request?: unknown;
}

export type LoadEnding = 'hit' | 'accepted' | 'refused' | 'unfilled' | 'unfenced' | 'failed' | 'abandoned';

/** Its owner has to call `settle` in the end. */
export class Load<Caller extends LoadCaller<Caller>> {
  readonly key: string;
  readonly request: Caller['request'];
  /** Changed by the table only. */
  callers: Caller[];
  stage: 'gathering' | 'asked' | 'filling' | 'settled' = 'gathering';
  /** No node has answered: the loader runs without asking again. */
  isUnanswered = false;
  /** Whether its callers wait for a loader. Set by the owner. */
  isLoading = false;

  constructor(key: string, request: Caller['request'], callers: Caller[]) {
    this.key = key;
    this.request = request;
    this.callers = callers;
  }

  get size(): number {
    return this.callers.length;
  }
}

export interface Settled<Caller extends LoadCaller<Caller>> {
  readonly callers: Caller[];
  /** The load of callers that read again; its owner starts it. Undefined: none do, or another load has them. */
  readonly next: Load<Caller> | undefined;
}

export class SingleFlight<Caller extends LoadCaller<Caller>> {
  readonly #joinable = new ShortLivedMap<Load<Caller>>();
  /** Loads that no node has answered. */
  readonly #unanswered = new Map<string, Load<Caller>>();
  #underWay = 0;

  get size(): number {
    return this.#underWay;
  }

  /** False: there is no load that the caller may join, and it has to `begin` one. */
  join(key: string, caller: Caller): boolean {
    const load = this.#joinable.get(key);
    if (load === undefined) return false;
    addCaller(load, caller);
    return true;
  }

  begin(key: string, caller: Caller): Load<Caller> {
    assert(this.#joinable.get(key) === undefined, 'there is a load that the caller could have joined');
    // An array that grows by `push` takes room for 17 callers at once.
    const load = this.#newLoad(key, caller.request, [caller]);
    this.#joinable.set(key, load);
    caller.load = load;
    caller.isFirst = true;
    return load;
  }

  /** Begins a load without callers; undefined if there is one that can be joined. */
  refresh(key: string, request?: Caller['request']): Load<Caller> | undefined {
    if (this.#joinable.get(key) !== undefined) return undefined;
    const load = this.#newLoad(key, request);
    this.#joinable.set(key, load);
    return load;
  }

  /** Call it before the node is asked, or before the loader starts. */
  asked(load: Load<Caller>): void {
    assertStage(load, 'gathering', 'it is asked twice');
    load.stage = 'asked';
  }

  /**
   * A loader without a lease begins. All present callers came before it reads anything, so they are first callers.
   * Later ones may come after an invalidation, and no fill would be refused.
   */
  loading(load: Load<Caller>): void {
    assertStage(load, 'asked', 'it cannot be loaded');
    for (const caller of load.callers) caller.isFirst = true;
  }

  /** No node has answered. True: run the loader. False: another such load has taken over the callers. */
  unanswered(load: Load<Caller>): boolean {
    assertStage(load, 'asked', 'it was not asked for');
    this.#close(load);
    const other = this.#unanswered.get(load.key);
    if (other === undefined) {
      load.isUnanswered = true;
      this.#unanswered.set(load.key, load);
      return true;
    }
    load.stage = 'settled';
    this.#underWay--;
    for (const caller of load.callers.splice(0)) {
      caller.load = undefined;
      addCaller(other, caller);
    }
    return false;
  }

  /** Removes the first callers: they get the value whatever becomes of the fill. */
  takeFirst(load: Load<Caller>): Caller[] {
    const all = load.callers;
    const first = all.filter(isFirst);
    load.callers = all.filter((caller) => !caller.isFirst);
    for (const caller of first) caller.load = undefined;
    return first;
  }

  /** Call it before the fill is sent. */
  filling(load: Load<Caller>): void {
    assertStage(load, 'asked', 'it cannot be filled');
    load.stage = 'filling';
    this.#close(load);
  }

  /** Returns the callers to be settled; the others are moved to another load. */
  settle(load: Load<Caller>, ending: LoadEnding): Settled<Caller> {
    assert(load.stage !== 'settled', 'a load ends once');
    assert(ending !== 'accepted' || load.stage === 'filling', 'a fill is accepted after it was sent');
    load.stage = 'settled';
    this.#close(load);
    this.#underWay--;
    const all = load.callers;
    load.callers = [];
    for (const caller of all) caller.load = undefined;
    const isForAll = ending === 'accepted' || ending === 'failed';
    if (isForAll || all.length === 0 || (ending !== 'abandoned' && all.every(isFirst))) {
      return { callers: all, next: undefined };
    }
    const isGiven = ending === 'abandoned' ? () => false : isFirst;
    const callers = all.filter(isGiven);
    const later = all.filter((caller) => !isGiven(caller));
    const isUnanswered = ending === 'unfenced' || (ending === 'abandoned' && load.isUnanswered);
    const next = isUnanswered ? this.#loadAgain(load.key, later) : this.#readAgain(load.key, later);
    return { callers, next };
  }

  leave(caller: Caller): void {
    const { load } = caller;
    if (load === undefined) return;
    caller.load = undefined;
    load.callers.splice(load.callers.indexOf(caller), 1);
  }

  invalidate(key: string): void {
    this.#joinable.delete(key);
  }

  invalidateWhere(isInvalid: (key: string) => boolean): void {
    for (const key of this.#joinable.keys()) if (isInvalid(key)) this.#joinable.delete(key);
  }

  /** No node has answered these callers. If they asked again, they might wait behind newer callers forever. */
  #loadAgain(key: string, callers: readonly Caller[]): Load<Caller> {
    const load = this.#newLoad(key, callers[0].request);
    for (const caller of callers) addCaller(load, caller);
    load.stage = 'asked';
    load.isUnanswered = true;
    this.#unanswered.set(key, load);
    return load;
  }

  #readAgain(key: string, callers: readonly Caller[]): Load<Caller> | undefined {
    const newer = this.#joinable.get(key);
    const isTakenIn = newer?.stage === 'gathering';
    const load = isTakenIn ? newer : this.#newLoad(key, callers[0].request);
    if (newer === undefined) this.#joinable.set(key, load);
    for (const caller of callers) addCaller(load, caller);
    return isTakenIn ? undefined : load;
  }

  #newLoad(key: string, request: Caller['request'], callers: Caller[] = []): Load<Caller> {
    this.#underWay++;
    return new Load<Caller>(key, request, callers);
  }

  #close(load: Load<Caller>): void {
    const { key } = load;
    this.#joinable.delete(key, load);
    if (this.#unanswered.size > 0 && this.#unanswered.get(key) === load) this.#unanswered.delete(key);
  }
}

function addCaller<Caller extends LoadCaller<Caller>>(load: Load<Caller>, caller: Caller): void {
  assert(caller.load === undefined, 'a caller waits for one load at a time');
  caller.load = load;
  caller.isFirst = load.stage === 'gathering';
  load.callers.push(caller);
}

/** Builds the message only when it is needed, since it runs for each read. */
function assertStage<Caller extends LoadCaller<Caller>>(
  { key, stage }: Load<Caller>,
  wanted: Load<Caller>['stage'],
  problem: string,
): void {
  if (stage !== wanted) assert(false, `the load of '${key}' is ${stage}: ${problem}`);
}

function isFirst(caller: { readonly isFirst: boolean }): boolean {
  return caller.isFirst;
}
