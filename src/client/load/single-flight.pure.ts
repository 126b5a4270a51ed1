/**
 * Single flight: concurrent callers that want the same key share one read, and one run of the loader. This table tracks
 * the reads that are in flight in this process, and makes sure that sharing never gives a caller a stale value.
 *
 *   join or begin ---> gathering ---asked---> asking the node, or loading ---filling---> filling ---> settled
 *                      first callers join      later callers join                         nobody can join
 *
 * "First callers" join before the request is sent to the node, and "later callers" join after that. The difference
 * matters because the node confirms a value only at one moment, when it returns or stores the value. A caller that
 * arrives after that moment must not receive the value, because the key may have been invalidated in between:
 *
 *   this process                                  another process
 *   misses k; the loader reads the old row
 *                                                 writes the new row and deletes k; the delete is acknowledged
 *   a new caller of k joins the load
 *   the loader returns the old row                <- valid for the first caller, but not for the new one
 *
 * The same is true of a result that is not stored, and of an error. A 404 error, for example, is as stale as the old row.
 * load-ending.pure.ts lists the ways in which a load can end, and which callers may use its result in each case.
 *
 * First callers receive the loaded value without waiting for the reply to the fill (see `takeFirst`). If a caller
 * arrives while the fill is in flight, it starts a new read. By then, the node may already have stored the value and
 * invalidated it again.
 *
 * Even while no node is reachable, only one loader runs per key at a time. New callers still ask the node first. If
 * they get no reply, they wait for the running loader to finish and then share the next run (see `unanswered`). The new
 * callers cannot use the running loader's result, because its data may have been invalidated before they arrived.
 *
 * A caller that has to read again joins the next load before its request is sent. The caller can therefore use that
 * load's result, unless that load is private or abandoned. After `invalidate`, nobody can join the current load of that key,
 * since its fill will be refused. Call it when this process begins to change the key.
 *
 * The table costs one Map lookup per read and one array per load. `leave` scans the callers of one load.
 */
import { assert, type ListEntry, ShortLivedMap } from '../../base/index.js';
import type { Lineage } from './lineage.pure.js';
import type { LoadEnding } from './load-ending.pure.js';

/** Limits the search for a load to join, in case every call has other options. */
const MAX_OTHER_LOADS = 8;

/** A caller that waits for a load. `SingleFlight` maintains the fields `load` and `isFirst`. */
export interface LoadCaller<Caller extends LoadCaller<Caller>> {
  load: Load<Caller> | undefined;
  /**
   * True if the caller arrived before the request was sent to the node. If the loader runs without a load lease, it is
   * true if the caller arrived before the loader started.
   */
  isFirst: boolean;
  readonly request?: unknown;
}

/** A shared read of one key. The code that runs it must eventually call `SingleFlight.settle`. */
export class Load<Caller extends LoadCaller<Caller>> {
  readonly key: string;
  /** The request of the owner, whose loader this load runs (load-owner.ts). */
  readonly request: Caller['request'];
  /** The callers that are waiting. Only `SingleFlight` may change this list. */
  callers: Caller[];
  stage: 'gathering' | 'asked' | 'filling' | 'settled' = 'gathering';
  /** True if the node did not reply to the read. The loader then runs without another attempt to reach a node. */
  isUnanswered = false;
  /** True if the owner has stopped waiting without a result, for example because its signal has aborted. */
  hasLostOwner = false;
  /** True if the result is only for the owner, so that nobody can join. */
  isPrivate = false;
  /** How the load enters its loader group. It is urgent if its callers have already waited for a turn or an abandoned load. An error sheds it. */
  admission: 'normal' | 'urgent' | 'unlimited' | Error = 'normal';
  /** True while the callers are waiting for a loader. The code that runs the load sets this field and the next four. */
  isLoading = false;
  /** True if a loader is among the first callers. */
  isNested = false;
  /** What a loader that reads the result inherits from it. */
  lineage: Lineage | undefined = undefined;
  /** How long the read had waited for one load of another process when it gave up (hung-loads.pure.ts). */
  awaitedMs = 0;
  /** The permit of the loader that has been started for this load. After an invalidation, one key can have several loads. */
  loader: unknown = undefined;
  /** Its place in the list of blocked-callers.ts. */
  watched: ListEntry<Load<Caller>> | undefined = undefined;
  /** The loads of callers that cannot share this one. They can be joined only while this one can. */
  others: Load<Caller>[] | undefined = undefined;

  constructor(key: string, request: Caller['request'], callers: Caller[]) {
    this.key = key;
    this.request = request;
    this.callers = callers;
  }

  get size(): number {
    return this.callers.length;
  }

  get isSettled(): boolean {
    return this.stage === 'settled';
  }
}

export interface Settled<Caller extends LoadCaller<Caller>> {
  readonly callers: Caller[];
  /**
   * A new load for the callers that have to read again. The code that has run the finished load must start it. It is undefined
   * if there are no such callers, or if they have joined an existing load.
   */
  readonly next: Load<Caller> | undefined;
}

export class SingleFlight<Caller extends LoadCaller<Caller>> {
  readonly #joinable = new ShortLivedMap<string, Load<Caller>>();
  /** Maps each key to the load that got no reply from a node and is now running its loader. */
  readonly #unanswered = new Map<string, Load<Caller>>();
  readonly #canShare: (first: Caller['request'], other: Caller['request']) => boolean;
  #inFlight = 0;

  /** @param canShare Returns whether a load for the first request may also answer the other one. */
  constructor(canShare: (first: Caller['request'], other: Caller['request']) => boolean = () => true) {
    this.#canShare = canShare;
  }

  get size(): number {
    return this.#inFlight;
  }

  /**
   * Adds the caller to the current load of the key. If the key has no load that can be joined, this method returns
   * false, and you must call `begin`.
   */
  join(key: string, caller: Caller): boolean {
    const load = this.#joinableFor(key, caller.request);
    if (load === undefined) return false;
    addCaller(load, caller);
    return true;
  }

  begin(key: string, caller: Caller): Load<Caller> {
    assert(
      this.#joinableFor(key, caller.request) === undefined,
      'The key already has a load that the caller could have joined.',
    );
    // The array is created with its first element, because `push` on an empty array would allocate 17 slots.
    const load = this.#newLoad(key, caller.request, [caller]);
    this.#offer(load);
    caller.load = load;
    caller.isFirst = true;
    return load;
  }

  /** Begins a load that nobody can join, and that is in the stage 'asked'. */
  beginAlone(key: string, caller: Caller): Load<Caller> {
    const load = this.#newLoad(key, caller.request);
    addCaller(load, caller);
    load.stage = 'asked';
    return load;
  }

  /** Moves the callers of one request to a load of their own, which nobody can join, and which is in the stage 'asked'. */
  separate(load: Load<Caller>, request: Caller['request']): Load<Caller> {
    const own = this.#newLoad(load.key, request);
    for (const caller of load.callers.filter((one) => one.request === request)) {
      this.leave(caller);
      addCaller(own, caller);
    }
    own.stage = 'asked';
    return own;
  }

  /** Ends the gathering stage. Call this method just before you send the request to the node or start the loader. */
  asked(load: Load<Caller>): void {
    assertStage(load, 'gathering', 'ask the node for');
    load.stage = 'asked';
  }

  /**
   * Records that a loader is starting without a load lease. All current callers become first callers, because they
   * arrived before the loader read anything. Callers that join from now on are later callers, because they may arrive
   * after an invalidation. This process would not notice such an invalidation, because the result is never sent to the
   * node for confirmation.
   */
  loading(load: Load<Caller>): void {
    assertStage(load, 'asked', 'run the loader for');
    for (const caller of load.callers) caller.isFirst = true;
  }

  /**
   * Records that no node has replied. Returns true if the loader should run. Returns false if another load of
   * the key also got no reply and is already running its loader. In that case, the callers have been moved to the other
   * load.
   */
  unanswered(load: Load<Caller>): boolean {
    assertStage(load, 'asked', 'report a missing answer for');
    this.#close(load);
    const other = this.#unanswered.get(load.key);
    if (other === undefined) {
      load.isUnanswered = true;
      this.#unanswered.set(load.key, load);
      return true;
    }
    load.stage = 'settled';
    this.#inFlight--;
    for (const caller of load.callers.splice(0)) {
      caller.load = undefined;
      addCaller(other, caller);
    }
    return false;
  }

  /**
   * Removes and returns the callers that have `isFirst` set. They receive the value even if the node refuses to store
   * it.
   */
  takeFirst(load: Load<Caller>): Caller[] {
    const all = load.callers;
    const first = all.every(isFirst) ? all : all.filter(isFirst);
    load.callers = first === all ? [] : all.filter((caller) => !caller.isFirst);
    for (const caller of first) caller.load = undefined;
    return first;
  }

  /**
   * Records that the result of a running loader is only for its owner. The other callers do not wait for it, but move on at
   * once. If they need a new load, it is returned, and has to be started.
   */
  keepPrivate(load: Load<Caller>): Load<Caller> | undefined {
    assertStage(load, 'asked', 'keep private');
    load.isPrivate = true;
    this.#close(load);
    const others = load.callers.filter(({ request }) => request !== load.request);
    if (others.length === 0) return undefined;
    load.callers = load.callers.filter(({ request }) => request === load.request);
    for (const caller of others) caller.load = undefined;
    return load.isUnanswered ? this.#loadAgain(load.key, others) : this.#readAgain(load.key, others);
  }

  /** Stops further callers from joining. Call this just before the fill is sent. */
  filling(load: Load<Caller>): void {
    assertStage(load, 'asked', 'fill');
    load.stage = 'filling';
    this.#close(load);
  }

  /** Ends a load. Returns the callers that receive its result, and moves the other callers to another load. */
  settle(load: Load<Caller>, ending: LoadEnding): Settled<Caller> {
    assert(load.stage !== 'settled', 'The load has already been settled.');
    assert(ending !== 'accepted' || load.stage === 'filling', 'A fill cannot be accepted before it is sent.');
    load.stage = 'settled';
    this.#close(load);
    this.#inFlight--;
    const all = load.callers;
    load.callers = [];
    for (const caller of all) caller.load = undefined;
    const isForAll = ending === 'accepted' || ending === 'failed';
    if (isForAll || all.length === 0 || (ending !== 'abandoned' && all.every(isFirst))) {
      return { callers: all, next: undefined };
    }
    const receivesResult = ending === 'abandoned' ? () => false : isFirst;
    const callers = all.filter(receivesResult);
    const later = all.filter((caller) => !receivesResult(caller));
    const isUnanswered = ending === 'unanswered' || (ending === 'abandoned' && load.isUnanswered);
    const next = isUnanswered ? this.#loadAgain(load.key, later) : this.#readAgain(load.key, later);
    if (ending === 'abandoned' && next !== undefined) next.admission = 'urgent';
    return { callers, next };
  }

  leave(caller: Caller): void {
    const { load } = caller;
    if (load === undefined) return;
    caller.load = undefined;
    load.callers.splice(load.callers.indexOf(caller), 1);
    load.hasLostOwner ||= caller.request === load.request;
  }

  invalidate(key: string): void {
    this.#joinable.delete(key);
  }

  /**
   * Call this when the server reports a change. A read in flight is answered after that report, so its load lease will be valid.
   * If callers could not join it, they would ask again, and wait for a load lease of their own process.
   */
  invalidateIfLoading(key: string): void {
    const load = this.#joinable.get(key);
    if (load?.isLoading || load?.others !== undefined) this.invalidate(key);
  }

  invalidateWhere(isInvalid: (key: string) => boolean): void {
    for (const key of this.#joinable.keys()) if (isInvalid(key)) this.#joinable.delete(key);
  }

  /**
   * Creates a load that runs the loader without asking a node. These callers have already asked once and received no
   * reply. If they asked again, newer callers could overtake them every time, and they might wait forever.
   */
  #loadAgain(key: string, callers: readonly Caller[]): Load<Caller> {
    const load = this.#newLoad(key, callers[0].request);
    for (const caller of callers) addCaller(load, caller);
    load.stage = 'asked';
    load.isUnanswered = true;
    this.#unanswered.set(key, load);
    return load;
  }

  #readAgain(key: string, callers: readonly Caller[]): Load<Caller> | undefined {
    const newer = this.#joinableFor(key, callers[0].request);
    const canJoinNewer = newer?.stage === 'gathering';
    const load = canJoinNewer ? newer : this.#newLoad(key, callers[0].request);
    if (newer === undefined) this.#offer(load);
    for (const caller of callers) addCaller(load, caller);
    return canJoinNewer ? undefined : load;
  }

  #joinableFor(key: string, request: Caller['request']): Load<Caller> | undefined {
    const first = this.#joinable.get(key);
    if (first === undefined || this.#canShare(first.request, request)) return first;
    for (const other of first.others ?? [])
      if (isOpen(other) && this.#canShare(other.request, request)) return other;
    return undefined;
  }

  /** Lets callers join a new load. */
  #offer(load: Load<Caller>): void {
    const first = this.#joinable.get(load.key);
    if (first === undefined) this.#joinable.set(load.key, load);
    else first.others = [load, ...(first.others ?? []).filter(isOpen)].slice(0, MAX_OTHER_LOADS);
  }

  #newLoad(key: string, request: Caller['request'], callers: Caller[] = []): Load<Caller> {
    this.#inFlight++;
    return new Load<Caller>(key, request, callers);
  }

  #close(load: Load<Caller>): void {
    const { key } = load;
    if (this.#joinable.get(key) === load) this.#joinable.delete(key);
    if (this.#unanswered.size > 0 && this.#unanswered.get(key) === load) this.#unanswered.delete(key);
  }
}

function addCaller<Caller extends LoadCaller<Caller>>(load: Load<Caller>, caller: Caller): void {
  assert(caller.load === undefined, 'A caller can only wait for one load at a time.');
  caller.load = load;
  caller.isFirst = load.stage === 'gathering';
  load.callers.push(caller);
}

/** Checks the stage of a load. This runs for every read, so it only builds the message if the check fails. */
function assertStage<Caller extends LoadCaller<Caller>>(
  { key, stage }: Load<Caller>,
  expected: Load<Caller>['stage'],
  action: string,
): void {
  if (stage !== expected) assert(false, `Cannot ${action} the key '${key}' in the stage '${stage}'.`);
}

function isFirst(caller: { readonly isFirst: boolean }): boolean {
  return caller.isFirst;
}

function isOpen(load: Pick<Load<never>, 'stage' | 'isUnanswered' | 'isPrivate'>): boolean {
  return (load.stage === 'gathering' || load.stage === 'asked') && !load.isUnanswered && !load.isPrivate;
}
