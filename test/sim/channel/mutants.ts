/** Each mutant leaves out one rule of the channel, and names the faults under which that breaks a promise. */
import { CLOCK_MARGIN, Deliveries, LEASE_MS } from '#src/postgres/channel/deliveries.pure.js';
import { Flags } from '#src/postgres/channel/flags.pure.js';
import { Grants } from '#src/postgres/channel/grants.pure.js';
import { Protocol } from '#src/postgres/channel/protocol.pure.js';
import { checkRead } from './checkers.js';
import type { Fault } from './faults.js';
import { LogReader } from './log-reader.js';
import { Process } from './process.js';
import { Memory, Read } from './read.js';
import { Write } from './write.js';

/** Applies a change to the whole process, and returns a function that undoes it. */
type Mutant = () => () => void;
type Method = (...parameters: unknown[]) => unknown;
type Replacement<T, M> = M extends (...parameters: infer P) => infer R
  ? (self: T, original: M, ...parameters: P) => R
  : never;

/** Replaces a method. The replacement receives the object and its original method before the arguments. */
function replace<T, K extends keyof T>(owner: { prototype: T }, name: K, by: Replacement<T, T[K]>): Mutant {
  return () => {
    const original = owner.prototype[name];
    owner.prototype[name] = function (this: T, ...parameters: unknown[]) {
      return (by as Method)(this, (original as Method).bind(this), ...parameters);
    } as T[K];
    return () => {
      owner.prototype[name] = original;
    };
  };
}

function skip<T, K extends keyof T>(owner: { prototype: T }, name: K, result?: boolean): Mutant {
  return replace(owner, name, (() => result) as unknown as Replacement<T, T[K]>);
}

function withoutPause({ grants }: Protocol, action: () => void): void {
  grants.pause = () => {};
  action();
  Reflect.deleteProperty(grants, 'pause');
}

/** These carry a value from one replaced method to another. */
const connectingMs = new WeakMap<object, number>();
let subscriberMs = 0;

/** A mutant has to fail with one of the seeds up to this one. The long test runs the same ones without mutants. */
export const MUTANT_SEEDS = 20;

export const MUTANTS: Record<string, [Fault[], ...Mutant[]]> = {
  'a write waits for the acknowledgments of its flag': [
    ['stall'],
    replace(Protocol, 'receive', (_, receive, sender, message, nowMs) => {
      receive(sender, message, nowMs);
      if (message.kind !== 'flag') return;
      for (let id = 1; id <= 4; id++) receive(`p${id}`, { kind: 'ack', number: message.number }, nowMs);
    }),
  ],
  'a writer waits for the holders of renewed leases': [
    ['stall'],
    replace(Protocol, 'onRenewals', (_, onRenewals, reader, message, nowMs) => {
      const undo = skip(Deliveries, 'onLease')();
      onRenewals(reader, message, nowMs);
      undo();
    }),
  ],
  'a read needs a lease': [['stall'], replace(Protocol, 'use', (_, use, nowMs) => use(nowMs) || true)],
  'a process that subscribes assumes a flag': [['flagIsMissed'], skip(Protocol, 'assumeMissedFlags')],
  'the assumed flag stays while the reader has flags': [
    ['flagIsMissed'],
    replace(Protocol, 'receive', (_, receive, sender, message, nowMs) =>
      receive(sender, message.kind === 'grant' ? { ...message, hasFlags: false } : message, nowMs),
    ),
  ],
  'a grant from before the subscription is ignored': [
    ['flagIsMissed'],
    replace(Protocol, 'receive', (self, receive, sender, message, nowMs) => {
      receive(sender, message, nowMs);
      if (message.kind === 'grant' && !message.hasFlags) self.flags.lower('joined');
    }),
  ],
  'time alone ends no flag': [
    ['stalledLog'],
    replace(Protocol, 'tick', (self, tick, nowMs) => {
      self.flags.expire(nowMs, nowMs);
      tick(nowMs);
    }),
  ],
  'a flag that is not lowered ends with a later mark': [['lostConnection'], skip(Flags, 'expire')],
  'a flag is lowered only after the confirmation': [
    ['stalledLog'],
    replace(Write, 'onEnded', ({ flag, process }, onEnded, committed) => {
      onEnded(committed);
      if (flag !== undefined) process.protocol?.lower(flag);
    }),
  ],
  'the flag of a slow statement is renewed': [['slowStatement'], skip(Protocol, 'isDue', false)],
  'a write that has outlasted its flag raises it again': [
    ['lateCommit'],
    replace(Protocol, 'end', (_, end, write, nowMs, done) => {
      write.flag.coversUntilMs = Number.POSITIVE_INFINITY;
      end(write, nowMs, done);
    }),
  ],
  'a write needs a mark unless its flag still stands': [
    ['unmarkedWrite'],
    replace(Protocol, 'needsMark', (_, needsMark, write, nowMs) =>
      needsMark({ ...write, flag: { ...write.flag, stands: write.flag.entries[0] === '2' } }, nowMs),
    ),
  ],
  'a write needs a mark beside an outsider': [['unmarkedWrite'], skip(Protocol, 'mayHaveLoaders', false)],
  'a standing flag is lowered only after all its writes': [
    ['askedDuringWrite'],
    replace(Protocol, 'release', (_, release, flag) => release(flag.stands ? flag : { ...flag, users: 1 })),
  ],
  'the first mark of an outsider waits for the writes that had no marks': [
    ['unmarkedWrite'],
    skip(LogReader, 'coverUnmarkedWrites'),
  ],
  'a process that is refused the channel assumes a flag': [
    ['unnoticedOutsider'],
    replace(Protocol, 'onClose', (_, onClose, state) => onClose(state)),
  ],
  'a process that subscribes waits for unknown holders': [
    ['writerRejoins'],
    skip(Deliveries, 'onSubscribed'),
  ],
  'their leases count from the reply of the server': [
    ['writerRejoins'],
    replace(Process, 'connect', (self, connect, connectMs) => {
      connectingMs.set(self, self.nowMs);
      connect(connectMs);
    }),
    replace(Process, 'onSubscribed', (self, onSubscribed) => {
      subscriberMs = connectingMs.get(self) ?? 0;
      onSubscribed();
    }),
    replace(Deliveries, 'onSubscribed', (_, onSubscribed) => onSubscribed(subscriberMs)),
  ],
  'a gap in the counts drops all results': [
    ['lostConnection'],
    replace(Protocol, 'hasAllTags', (_, hasAllTags, grantor, count) =>
      Array.from({ length: count + 1 }).some((_, earlier) => hasAllTags(grantor, earlier)),
    ),
  ],
  'a reader stops granting when another one begins its term': [
    ['twoTakeovers'],
    replace(Protocol, 'endGrants', (self, endGrants, sender, nowMs) =>
      sender === undefined ? endGrants(sender, nowMs) : withoutPause(self, () => endGrants(sender, nowMs)),
    ),
  ],
  'a reader stops granting when it subscribes again': [
    ['twoTakeovers'],
    replace(Protocol, 'onOpen', (self, onOpen, isFirst, nowMs) =>
      withoutPause(self, () => onOpen(isFirst, nowMs)),
    ),
  ],
  'a grant is ignored if the grants have been ended since its request': [
    ['twoTakeovers'],
    replace(Protocol, 'receive', (self, receive, sender, message, nowMs) => {
      receive(sender, message, nowMs);
      if (message.kind === 'grant') self.grantedUntilMs = message.askedMs + LEASE_MS;
    }),
  ],
  'a reader that is refused the channel still waits for its grants': [
    ['refusedChannel'],
    replace(Protocol, 'afterApplied', (self, afterApplied, done, count) =>
      self.state === 'absent' ? done() : afterApplied(done, count),
    ),
  ],
  'the wait for a predecessor allows for the rates of the clocks': [
    ['successorIsCutOff'],
    replace(Grants, 'beginTerm', (self, beginTerm, isTakeover, nowMs) => {
      beginTerm(isTakeover, nowMs);
      self.endMs = nowMs + (self.endMs - nowMs) / CLOCK_MARGIN;
    }),
  ],
  'a reader grants only while it reads its own marks': [
    ['successorIsCutOff'],
    skip(Grants, 'isReading', true),
  ],
  'a reader that cannot publish waits for the grants of its predecessor': [
    ['successorIsCutOff'],
    replace(Grants, 'beginTerm', (self, beginTerm, isTakeover, nowMs) => {
      beginTerm(isTakeover, nowMs);
      self.endMs = nowMs;
    }),
  ],
  'there are no grants beside an outsider': [['outsiderTakesOver'], skip(Grants, 'hasOutsider', false)],
  'the grants end when an outsider appears': [
    ['outsiderTakesOver'],
    replace(Grants, 'onOutsider', (_, onOutsider, nowMs) => onOutsider(nowMs) && false),
  ],
  'there are no grants just after a takeover': [
    ['outsiderTakesOver'],
    replace(Grants, 'beginTerm', (_, beginTerm, _isTakeover, nowMs) => beginTerm(false, nowMs)),
  ],
  'a term begins by dropping all results': [
    ['tagsDieWithReader'],
    replace(Protocol, 'beginTerm', (self, _, isTakeover, nowMs) => self.grants.beginTerm(isTakeover, nowMs)),
  ],
  'a mark is confirmed only after the tags have been applied': [
    ['stall'],
    replace(Protocol, 'afterApplied', (_self, _original, done) => done()),
  ],
  'tags are deleted before they are published': [
    ['slowCalls'],
    replace(LogReader, 'invalidate', (self, _, tags, done) => {
      self.publish(tags);
      self.delete(tags, done);
    }),
  ],
  'a result is not kept if its tag arrived during its look-up': [
    ['slowCalls'],
    replace(Memory, 'keep', (self, _, read, result) => void self.results.set(read.query, result)),
  ],
  'a read that has waited for a flag looks again': [
    ['slowCalls'],
    replace(Read, 'afterWait', (self, _, earlierResult) => checkRead(self, earlierResult)),
  ],
};
