/**
 * The queue that keeps the writes of one key in order (write-queues.ts explains why). The first write is in flight, and
 * the others wait. Waiting writes are merged where possible, so that a delete never waits long, even if the key is
 * written very often:
 *
 *   already waiting     new write        result
 *   set                 set              The new write replaces the `set`, which settles together with it.
 *   set, expire         delete           The delete replaces the expire, and both have the same result.
 *   delete, increment   set, delete      The new write replaces the increment, which is known to count from 0.
 *   delete              delete, expire   Only one delete is sent.
 *   expire              expire           Only one expire is sent.
 *   begin ...           begin            Both are sent together. Overlapping writers store nothing, in either order.
 *   fill ...            fill             Both are sent together. The server refuses a fill that a write has overtaken.
 *
 * A delete or an expire reports whether the key had an entry. Behind a `set`, that depends on whether the server accepts
 * the value, so such a `set` cannot simply be dropped. Instead, two pairs of a `set` and an invalidation are merged into
 * one pair. The invalidation that is not sent reports whether the server has accepted the value of that pair:
 *
 *   set, delete or expire, set, delete     ──>   the larger set, delete
 *   set, expire, set, expire, set          ──>   the larger set, expire, set
 *
 * counters.ts adds up consecutive increments. Merging is not always possible when different kinds of write alternate,
 * so the queue also has a maximum length.
 */
import { ClientError, type Engine } from '../../engines/index.js';

/**
 * `begin` starts a `writeThrough`, `fill` stores a value under a load lease, and `retry` is another attempt at a pending
 * invalidation. `set`, `delete` and `expire` resolve to a boolean. For `delete` and `expire`, the boolean says whether
 * the key had an entry. A `set` or an increment that is replaced by a later write resolves to true.
 */
export type WriteKind =
  | 'set'
  | 'delete'
  | 'expire'
  | 'begin'
  | 'fill'
  | 'increment'
  | 'increment if present'
  | 'retry'
  | 'other';

/**
 * If a read is waiting for a write, that write is protected from being replaced. The protection applies only while the
 * queue has at most this many writes. In a longer queue the write may be replaced, and the read then sees the later
 * write.
 */
const MAX_PROTECTED_WRITES = 8;
/**
 * No server refuses a value of this size because it is too large. A larger value may be refused although a small one
 * would be stored, so its `set` is protected from `mergePairs` in the same way as a write that a read is waiting for.
 */
const SMALL_VALUE_BYTES = 16 * 1024;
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
  fill: ['set', 'delete', 'expire', 'begin', 'increment', 'increment if present', 'retry', 'other'],
};

export class Write {
  readonly kind: WriteKind;
  readonly send: (engine: Engine, deadlineMs: number) => Promise<unknown>;
  /** The size of the value of a `set`, and 0 for other writes. */
  readonly valueBytes: number;
  readonly outcome: Promise<unknown>;
  resolve!: (result: unknown) => void;
  reject!: (error: unknown) => void;
  isAwaitedByRead = false;
  /** False if it replaces no value that this process may still serve. */
  readonly isChange: boolean;
  /** The writes that are sent together with this one. */
  companions: Write[] | undefined;

  constructor(kind: WriteKind, send: Write['send'], valueBytes: number, isChange: boolean) {
    this.kind = kind;
    this.send = send;
    this.isChange = isChange;
    this.valueBytes = valueBytes;
    this.outcome = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }
}

/** Adds a write to a queue that is not empty, and returns a promise for the result of the write. */
export function enqueue(queue: Write[], write: Write): Promise<unknown> {
  const { kind } = write;
  if (queue.length >= MAX_WRITES && (kind.startsWith('increment') || kind === 'begin'))
    return Promise.reject(tooMany());
  const last = queue[queue.length - 1];
  if (kind === 'expire' && queue.length > 1 && last.kind === 'delete') return last.outcome.then(() => false);
  const replaced = takeReplaced(queue, kind);
  const same = waitingToJoin(queue, kind);
  if (same === undefined) queue.push(write);
  else if (kind === 'begin' || kind === 'fill') return accompany(same, write);
  const { outcome } = same ?? write;
  // A replaced expire finds an entry exactly if the delete that replaces it does.
  if (replaced !== undefined) settleAfter(replaced, outcome, replaced.kind === 'expire' ? outcome : true);
  if (same === undefined) mergePairs(queue);
  // Behind an earlier delete, the key has an entry only if an increment has created it since.
  return kind === 'delete' && same !== undefined ? outcome.then(() => replaced !== undefined) : outcome;
}

/** Returns true if the write at this position must stay as it is, because a read is waiting for its result. */
export function isProtectedForRead(queue: readonly Write[], at: number): boolean {
  return queue[at].isAwaitedByRead && queue.length <= MAX_PROTECTED_WRITES;
}

/** Removes and returns the last write in the queue if a new write of this kind makes it unnecessary. */
function takeReplaced(queue: Write[], kind: WriteKind): Write | undefined {
  const last = queue.length - 1;
  const isReplaced =
    (kind === 'set' && areWaiting(queue, last, 'set')) ||
    (kind === 'delete' && areWaiting(queue, last - 1, 'set', 'expire')) ||
    ((kind === 'set' || kind === 'delete') && areWaiting(queue, last - 1, 'delete', 'increment'));
  return isReplaced && !isProtectedForRead(queue, last) ? queue.pop() : undefined;
}

/**
 * Merges the last two pairs of a `set` and an invalidation into one, if the new write at the end of the queue overwrites
 * both values. The remaining `set` is the larger one. If the server stores it, it would have stored the other one too.
 */
function mergePairs(queue: Write[]): void {
  const newest = queue[queue.length - 1];
  for (;;) {
    const at = queue.length - (newest.kind === 'set' ? 5 : 4);
    const mayMerge =
      areWaiting(queue, at, 'set', 'delete', 'set', 'delete') ||
      areWaiting(queue, at, 'set', 'expire', 'set', 'delete') ||
      areWaiting(queue, at, 'set', 'expire', 'set', 'expire', 'set');
    if (!mayMerge || [0, 1, 2, 3].some((offset) => isProtectedForRead(queue, at + offset))) return;
    const [firstSet, first, secondSet, second] = queue.slice(at);
    const keepsFirst = firstSet.valueBytes > secondSet.valueBytes;
    const [keptSet, mergedSet] = keepsFirst ? [firstSet, secondSet] : [secondSet, firstSet];
    if (keptSet.valueBytes > SMALL_VALUE_BYTES && queue.length <= MAX_PROTECTED_WRITES) return;
    const [kept, merged] = keepsFirst && second.kind === 'expire' ? [first, second] : [second, first];
    queue.splice(at, 4, keptSet, kept);
    for (const unsent of [mergedSet, merged]) settleAfter(unsent, newest.outcome, keptSet.outcome);
  }
}

/** Returns true if writes of these kinds are queued from this position on, and none of them is in flight. */
function areWaiting(queue: readonly Write[], at: number, ...kinds: WriteKind[]): boolean {
  return at > 0 && kinds.every((kind, offset) => queue[at + offset]?.kind === kind);
}

/** Settles a write that is never sent. It has not taken effect until the write that overwrites it has finished. */
function settleAfter(unsent: Write, overwritten: Promise<unknown>, result: Promise<unknown> | true): void {
  overwritten.then(() => result).then(unsent.resolve, unsent.reject);
}

function waitingToJoin(queue: readonly Write[], kind: WriteKind): Write | undefined {
  const mayPass = MAY_PASS[kind];
  if (mayPass === undefined) return undefined;
  let at = queue.length - 1;
  // A `set` that is deleted right away leaves nothing behind for `writeThrough` to delete.
  const passesDeletedSet = (): boolean => kind === 'begin' && areWaiting(queue, at, 'set', 'delete');
  while (at > 0 && (mayPass.includes(queue[at].kind) || passesDeletedSet())) at--;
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
