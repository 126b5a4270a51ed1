/**
 * The change stream of a connection to a Nuthatch node. Each confirmation of a hit also asks for a read lease (base/read-lease.ts):
 *
 *   process                                        node                            writer
 *     │ LEASE.PUSHES read 100 ─────────────────────> │
 *     │ <─────────── all pushes, their count, 100 ms │
 *     │ hits, without a round trip.                  │ <────────────────────────── DEL
 *     │ They renew the lease ahead of time.          │
 *     │ <──────────────────────────────── invalidate │ holds the reply
 *     │ LEASE.PUSHES read 0 ───────────────────────> │ ──────────────────────────> reply
 *
 * Only hits ask, so an idle process holds no lease and sends nothing. The count shows that no push was lost. A node without
 * a write lease answers nil, because another node may be changing its keys. A slow process is granted 0 ms, and each hit of that
 * process then waits for its own confirmation.
 *
 * With the acknowledgement, a process can ask the node to push the key's next value (server/keyspace/next-values.ts).
 *
 * Tracking is turned on together with the first probe (hit-confirmer.ts), so a process that keeps no value pays nothing for it.
 */
import { ReadLease } from '../../base/index.js';
import type { Reply } from '../../resp/index.js';
import type { Connection } from '../connection/connection.js';
import { skipBulk } from '../connection/string-decoders.js';
import { ClientError, ReplyFailure } from '../errors/errors.js';
import { leaseClock, type TimeSource } from '../time/time-source.js';
import {
  type ChangeSink,
  type ChangeStream,
  forEachInvalidatedKey,
  type Interest,
  type Usage,
} from './change-stream.js';
import { type ConfirmProtocol, callSoon, HitConfirmer, type StreamParts } from './hit-confirmer.js';

const UNAWAITED = Object.freeze({ decode: skipBulk, canWait: true });
const RESOLVED = Promise.resolve();

/** A read that is about to be sent. `stream` is set once the node has been asked to track its key. */
export interface TrackedRead {
  readonly key: string;
  readonly deadlineMs: number;
  stream: NuthatchStream | undefined;
}

export class NuthatchStream implements ChangeStream, ConfirmProtocol {
  readonly isPerKey = false;
  readonly confirmer: HitConfirmer;
  readonly #connection: Connection;
  readonly #sink: ChangeSink;
  readonly #interest: Interest;
  readonly #node: number;
  readonly #time: TimeSource;
  readonly #leaseNow: () => number;
  #lease = new ReadLease();
  /** It is 'on' once the node has answered a probe, and so has shown that it tracks keys and understands KEEP. */
  #tracking: 'off' | 'requested' | 'on' = 'off';
  #hasReportedRefusal = false;
  #isAckPlanned = false;
  /** The key or tag whose invalidation by this client the node has just answered. Its push comes next. */
  #ownName: string | undefined;
  /** True if another client may be waiting for the planned acknowledgement. */
  #isAckAwaited = false;
  /** The keys whose next values will be requested together with that acknowledgement. */
  readonly #awaited: string[] = [];

  constructor(parts: StreamParts) {
    this.confirmer = new HitConfirmer(parts, this);
    this.#connection = parts.connection;
    this.#sink = parts.sink;
    this.#interest = parts.interest;
    this.#node = parts.node;
    this.#time = parts.time;
    this.#leaseNow = leaseClock(parts.time);
  }

  /** True if the node reports the next change of each key that it is asked to track. */
  get isTracking(): boolean {
    return this.#tracking === 'on';
  }

  /** Call this immediately before each read whose value could be kept. Returns true if its command needs the option KEEP. */
  track(read: TrackedRead): boolean {
    if (!this.#interest.wants(read.key, true)) return false;
    const isProven = this.confirmer.prove(read.key, read.deadlineMs);
    if (isProven) read.stream = this;
    else if (this.confirmer.isProbing) this.#announce(read);
    return isProven;
  }

  /** Tracks a read without KEEP, which would fail on a node that lacks that option. The probe has not been answered yet. */
  #announce(read: TrackedRead): void {
    const take = (): void => {
      read.stream = this;
    };
    this.#connection.call(['CLIENT', 'CACHING', 'YES'], { ...UNAWAITED, take }).catch(ignore);
  }

  connected(): void {
    this.#lease = new ReadLease();
  }

  /** Even a closed connection makes its node untrusted, because the `farewell` promises that no value is served any more. */
  disconnected(): void {
    this.#tracking = 'off';
    this.confirmer.reset();
  }

  /** Returns the command that ends the read lease. Without it, a delete would have to wait until that lease has expired. */
  get farewell(): readonly string[] | undefined {
    return this.#tracking === 'off' ? undefined : ['CLIENT', 'TRACKING', 'OFF'];
  }

  /** Call this when the node has replied to this client's invalidation of a key or a tag. */
  invalidated(name: string): void {
    this.#ownName = name;
  }

  pushed([, keys, note]: readonly Reply<string>[]): void {
    const key = Array.isArray(keys) ? String(keys[0]) : undefined;
    const isOwn = key !== undefined && key === this.#ownName;
    if (key !== undefined && !isOwn && note !== 'nolease' && this.#sink.awaitsNext(key))
      this.#awaited.push(key);
    forEachInvalidatedKey(keys, this.#invalidate);
    this.#lease.pushed();
    this.#ownName = undefined;
    if (note === 'nolease') return;
    // The client's own deletes do not wait for it, so their acknowledgements can share a later write.
    this.#isAckAwaited ||= !isOwn;
    this.#planAck();
  }

  probe(_key: string, deadlineMs: number): Promise<boolean> {
    if (this.#tracking !== 'on') {
      this.#tracking = 'requested';
      // If the node refuses this, it also refuses the command below.
      this.#connection.call(['CLIENT', 'TRACKING', 'ON', 'NOLOOP', 'OPTIN'], UNAWAITED).catch(ignore);
      // If the tags of a value are unknown, the near cache drops the value whenever any tag changes.
      this.#connection.call(['LEASE.TAGS', 'ON'], UNAWAITED).catch(ignore);
    }
    const probed = this.#ask(0, deadlineMs);
    // The result is not chained, because the confirmer has to see it before the callers of the reads behind it continue.
    probed.catch((error) => error instanceof ReplyFailure && !error.retryable && this.#reportRefusal(error));
    return probed;
  }

  /** Reports a refusal only if the user has set `near`, and therefore expects hits. */
  #reportRefusal(cause: ReplyFailure): void {
    if (this.#hasReportedRefusal || !this.#interest.trustsPushes) return;
    this.#hasReportedRefusal = true;
    const message = `The node grants no read leases, so the near cache stays empty. Upgrade it if it runs 0.1.0, or allow this user to call CLIENT TRACKING and LEASE.PUSHES. It has replied: ${cause.reply}`;
    this.#sink.onTrackingRefused?.(new ClientError('UNSUPPORTED_SERVER', message, { cause }), this.#node);
  }

  confirm(_key: string, deadlineMs: number): Promise<boolean> {
    return this.#ask(this.#interest.leaseMs, deadlineMs);
  }

  /** An empty key with a negative number stands for hits on any keys, and 0 marks a key as used without counting hits. */
  report({ hotKeys, otherHits, usedKeys }: Usage): Promise<unknown> {
    const used = usedKeys.flatMap(({ key }) => [key, 0]);
    return this.#connection.call(['LEASE.PUSHES', 'NOLEASE', '', -otherHits, ...hotKeys.flat(), ...used]);
  }

  #ask(leaseMs: number, deadlineMs: number): Promise<boolean> {
    const lease = this.#lease;
    const sentMs = this.#time.now();
    const sentLeaseMs = this.#leaseNow();
    return callSoon(this.#connection, ['LEASE.PUSHES', lease.pushes, leaseMs], deadlineMs, (reply) => {
      const [count, grantedMs] = Array.isArray(reply) ? reply : [];
      if (typeof count !== 'number' || typeof grantedMs !== 'number') return this.#distrust();
      this.#tracking = 'on';
      if (!lease.answered(sentLeaseMs, count, grantedMs)) {
        lease.resumeFrom(count);
        // Deletes wait for the lost pushes. Dropping all values makes up for those, and the next probe is a second away.
        this.#isAckAwaited = true;
        this.#planAck();
        return this.#distrust();
      }
      if (grantedMs > 0) this.#sink.onTrusted(sentMs, this.#node, lease.untilMs);
      return true;
    });
  }

  #planAck(): void {
    if (this.#isAckPlanned) return;
    this.#isAckPlanned = true;
    // This is cheaper than queueMicrotask, which creates an AsyncResource.
    void RESOLVED.then(this.#acknowledge);
  }

  readonly #invalidate = (key: string | undefined): void => this.#sink.onInvalidated(key, this.#node);

  readonly #distrust = (): false => {
    this.#lease.end();
    this.#sink.onUntrusted(this.#node);
    return false;
  };

  /** The node is asked not to reply, because that would wake this process while others still have to acknowledge the change. */
  readonly #acknowledge = (): void => {
    const canWait = !this.#isAckAwaited;
    this.#isAckPlanned = this.#isAckAwaited = false;
    const awaited = this.#awaited.splice(0);
    if (!this.isTracking) return;
    const commands = [
      ['LEASE.PUSHES', this.#lease.pushes, 0],
      ...awaited.map((key) => ['LEASE.GET', key, 'NEXT']),
    ];
    // The last command causes the write of all.
    for (const command of commands)
      this.#connection.sendUnanswered(command, { canWait: canWait || command !== commands.at(-1) });
  };
}

function ignore(): void {}
