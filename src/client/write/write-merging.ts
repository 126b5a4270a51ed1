/**
 * The queue that keeps the writes of one key in order (key-order-dispatcher.ts explains why). The first write is in flight, and
 * the others wait. Waiting writes are merged where possible, so that a delete never waits long, even if the key is
 * written very often:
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
 * counters.ts adds up consecutive increments. Merging is not always possible when different kinds of write alternate,
 * so the queue also has a maximum length.
 */
import { ClientError } from '../errors.js';

/**
 * `begin` starts a `writeThrough`, `fill` stores a value under a load lease, and `retry` is another attempt at a pending
 * invalidation. `set`, `delete` and `expire` resolve to a boolean. For `delete` and `expire`, the boolean says whether
 * the key had an entry. A write that is replaced by a later write resolves to true.
 */
export type WriteKind = 'set' | 'delete' | 'expire' | 'begin' | 'fill' | 'increment' | 'retry' | 'other';

/**
 * If a read is waiting for a write, that write is protected from being replaced. The protection applies only while the
 * queue has at most this many writes. In a longer queue the write may be replaced, and the read then sees the later
 * write.
 */
const MAX_PROTECTED_WRITES = 8;
/**
 * The length at which a queue is full. Further increments are then rejected, and `writeThrough` continues without a
 * load lease.
 */
const MAX_WRITES = 128;

/**
 * A new write can be merged with an earlier write of the same kind, even if certain other writes are queued between
 * them. For each kind of write, this table lists the kinds that it may skip over.
 */
const MAY_PASS: Partial<Record<WriteKind, readonly WriteKind[]>> = {
  delete: ['fill'],
  expire: [],
  begin: ['fill', 'delete'],
  fill: ['set', 'delete', 'expire', 'begin', 'increment', 'retry', 'other'],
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
  // A delete reports whether the key had an entry, and merging must not change that result. If this delete replaced a
  // queued write, the result is true, because that write would have created an entry. If it was only merged with an
  // earlier delete, the result is false.
  return outcome.then(() => dropped.length > 0);
}

/** Returns true if the write at this position must stay as it is, because a read is waiting for its result. */
export function isProtectedForRead(queue: readonly Write[], at: number): boolean {
  return queue[at].isAwaitedByRead && queue.length <= MAX_PROTECTED_WRITES;
}

/** Removes and returns the last writes in the queue if a new `set` or `delete` makes them unnecessary. */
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
  // If `first` fails without being sent, the writes that were merged with it must fail too. If `first` is sent, those
  // writes settle before `first` does, so this handler has no effect.
  first.outcome.catch(write.reject);
  return write.outcome;
}

function tooMany(): ClientError {
  const message = `${MAX_WRITES} writes of the key are waiting for their turn. Await the calls that change this key, or make fewer of them.`;
  return new ClientError('OVERLOADED', message);
}
