/**
 * The queue that keeps the writes of one key in order (dispatcher.ts explains why). The first write is in flight. The
 * others wait, and are merged where possible, so that a delete never waits long, however often the key is written:
 *
 *   already waiting     new write        result
 *   set                 set, delete      The new write replaces the `set`, which settles together with it.
 *   set, expire         set, delete      The new write replaces both.
 *   delete, increment   set, delete      The new write replaces the increment, which is known to count from 0.
 *   delete              delete, expire   Only one delete is sent.
 *   expire              expire           Only one expire is sent.
 *   begin ...           begin            Both are sent together. Overlapping writers store nothing, in either order.
 *   fill ...            fill             Both are sent together. The server refuses a fill that a write has overtaken.
 *
 * counters.ts adds up consecutive increments. Some kinds of write cannot be merged when they alternate, so the length
 * of the queue is also limited.
 */
import { ClientError } from '../errors.js';

/**
 * `begin` starts a `writeThrough`, and `fill` stores a value under a load lease. A `set`, `delete` or `expire` resolves
 * to a boolean; for the last two, it says whether the key had an entry. A write that is replaced resolves to true.
 */
export type WriteKind = 'set' | 'delete' | 'expire' | 'begin' | 'fill' | 'increment' | 'other';

/**
 * A write that a read is waiting for is not replaced, as long as the queue is no longer than this. In a longer queue it
 * may be replaced, and the read then sees the later write.
 */
const MAX_PROTECTED_WRITES = 8;
/** A queue of this length rejects further increments, and `writeThrough` continues without a load lease. */
const MAX_WRITES = 128;

/** For each kind of write, the kinds that it may overtake in order to join an earlier write of its own kind. */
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

/** Adds a write to a queue that is not empty, and returns a promise for the result of the write. */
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
  // A delete reports whether it found an entry. It would have found one after a replaced write, but not after a delete.
  return outcome.then(() => dropped.length > 0);
}

/** Returns true if the write at this position must stay as it is, because a read is waiting for its result. */
export function isProtectedForRead(queue: readonly Write[], at: number): boolean {
  return queue[at].isAwaitedByRead && queue.length <= MAX_PROTECTED_WRITES;
}

/** Removes and returns the writes at the end of the queue that a new `set` or `delete` makes unnecessary. */
function takeOverwritten(queue: Write[]): Write[] {
  const last = queue.length - 1;
  const { kind } = queue[last];
  const before = last > 1 ? queue[last - 1].kind : undefined;
  const at = kind === 'expire' && before === 'set' ? last - 1 : last;
  const isKnown = at > 0 && (queue[at].kind === 'set' || (kind === 'increment' && before === 'delete'));
  return isKnown && !isProtectedForRead(queue, at) && !isProtectedForRead(queue, last)
    ? queue.splice(at)
    : [];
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
  // If `first` fails without being sent, its companions must fail too. If it is sent, they settle before it does.
  first.outcome.catch(write.reject);
  return write.outcome;
}

function tooMany(): ClientError {
  const message = `${MAX_WRITES} writes of the key are waiting for their turn. Await the calls that change this key, or make fewer of them.`;
  return new ClientError('OVERLOADED', message);
}
