/**
 * The queue of writes of one key (write-order.ts). The first is in flight. The others wait, and are merged so that a
 * delete does not wait long, however often the key is written:
 *
 *   waiting             a new write      becomes
 *   set                 set, delete      the new write, with which the `set` settles
 *   set, expire         set, delete      the same
 *   delete, increment   set, delete      the delete and the new write. The increment has counted from 0
 *   delete              delete, expire   one delete
 *   expire              expire           one expiry
 *   begin ...           begin            both are sent together. Writers that overlap store nothing in any order
 *   fill ...            fill             both are sent together. The server refuses a fill that a write has overtaken
 *
 * Increments are added up by counters.ts. Some writes cannot be merged if they alternate, so the queue also has a limit.
 */
import { ClientError } from '../errors.js';

/**
 * `begin` starts a `writeThrough`, and `fill` stores a value under a load lease. Writes of the first three kinds resolve
 * to a boolean. For an invalidation it says whether there was an entry. A write that is dropped resolves to true.
 */
export type WriteKind = 'set' | 'delete' | 'expire' | 'begin' | 'fill' | 'increment' | 'other';

/** In a longer queue, writes are merged even if a read waits for them. That read may then see a later write. */
const MAX_KEPT_FOR_READS = 8;
/** A queue of this length takes no more increments, and `writeThrough` goes on without a load lease. */
const MAX_WRITES = 128;

/** The kinds that a write may pass to join an earlier one of its own kind. */
const MAY_PASS: Partial<Record<WriteKind, readonly WriteKind[]>> = {
  delete: ['fill'],
  expire: [],
  begin: ['fill', 'delete'],
  fill: ['set', 'delete', 'expire', 'begin', 'increment', 'other'],
};

export class Write {
  readonly kind: WriteKind;
  readonly send: () => Promise<unknown>;
  readonly outcome: Promise<unknown>;
  resolve!: (result: unknown) => void;
  reject!: (error: unknown) => void;
  isAwaitedByRead = false;
  /** The writes that are sent together with this one. */
  companions: Write[] | undefined;

  constructor(kind: WriteKind, send: () => Promise<unknown>) {
    this.kind = kind;
    this.send = send;
    this.outcome = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }
}

/** Adds a write to a queue that is not empty, and returns its outcome. */
export function enqueue(queue: Write[], write: Write): Promise<unknown> {
  const { kind } = write;
  if (queue.length >= MAX_WRITES && (kind === 'increment' || kind === 'begin'))
    return Promise.reject(tooMany());
  const last = queue[queue.length - 1];
  if (kind === 'expire' && queue.length > 1 && last.kind === 'delete') return last.outcome.then(() => false);
  const dropped = kind === 'set' || kind === 'delete' ? takeOverwritten(queue) : [];
  const same = waitingToJoin(queue, kind);
  if (same === undefined) queue.push(write);
  else if (kind === 'begin' || kind === 'fill') return accompany(same, write);
  const { outcome } = same ?? write;
  for (const { resolve, reject } of dropped) outcome.then(() => resolve(true), reject);
  if (kind !== 'delete' || (same === undefined && dropped.length === 0)) return outcome;
  // The delete would have found the value of the dropped write, or else nothing after the earlier delete.
  return outcome.then(() => dropped.length > 0);
}

export function isKeptForRead(queue: readonly Write[], at: number): boolean {
  return queue[at].isAwaitedByRead && queue.length <= MAX_KEPT_FOR_READS;
}

/** Removes the last waiting writes if their results are known without sending them. */
function takeOverwritten(queue: Write[]): Write[] {
  const last = queue.length - 1;
  const { kind } = queue[last];
  const before = last > 1 ? queue[last - 1].kind : undefined;
  const at = kind === 'expire' && before === 'set' ? last - 1 : last;
  const isKnown = at > 0 && (queue[at].kind === 'set' || (kind === 'increment' && before === 'delete'));
  return isKnown && !isKeptForRead(queue, at) && !isKeptForRead(queue, last) ? queue.splice(at) : [];
}

function waitingToJoin(queue: readonly Write[], kind: WriteKind): Write | undefined {
  const mayPass = MAY_PASS[kind];
  if (mayPass === undefined) return undefined;
  let at = queue.length - 1;
  while (at > 0 && mayPass.includes(queue[at].kind)) at--;
  return at > 0 && queue[at].kind === kind ? queue[at] : undefined;
}

function accompany(first: Write, write: Write): Promise<unknown> {
  first.companions ??= [];
  first.companions.push(write);
  // This matters if the first fails without being sent. Otherwise its companions settle before it.
  first.outcome.catch(write.reject);
  return write.outcome;
}

function tooMany(): ClientError {
  const message = `${MAX_WRITES} writes of the key are waiting for their turn. Await the calls that change this key, or make fewer of them.`;
  return new ClientError('OVERLOADED', message);
}
