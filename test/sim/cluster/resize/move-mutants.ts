/** The mutants of the rules for moving slots. The world `resize` runs them. */
import type { Topology, TopologyChange } from '#layers/topology';
import { IncomingMove } from '#src/cluster/move/incoming-move.js';
import { isSameAttempt, type MoveAttempt } from '#src/cluster/move/messages.js';
import { MoveSource } from '#src/cluster/move/move-source.js';
import { MoveTarget } from '#src/cluster/move/move-target.js';
import {
  AdoptedTags,
  type TagChange,
  type TagChangeKind,
  type TagState,
  UncheckedTags,
} from '#src/cluster/move/moving-tags.js';
import { OutgoingMove } from '#src/cluster/move/outgoing-move.js';
import { SlotMover } from '#src/cluster/move/slot-mover.js';
import { topologyKind } from '#src/cluster/topology-kind.js';
import { FanOut } from '#src/engines/routing/cluster/fan-out.pure.js';
import { always, type Mutants, mutant } from '../../mutants/mutants.js';
import { hasSlot, type StoredTag, type Write } from '../map-store.js';
import { NodeService } from '../node-service.js';
import { MapMoveStore } from './map-move-store.js';
import { NodeMoves } from './node-moves.js';

type Apply = (change: TopologyChange) => Topology;

/** The changes of the topology are functions, so their mutants wrap the method through which the register calls them. */
function changing(wrong: (before: Topology, change: TopologyChange, apply: Apply) => Topology) {
  const original = topologyKind.apply;
  const apply: typeof original = (before, changes) => {
    if (changes.length !== 1) return original(before, changes);
    let refused: string | undefined;
    const value = wrong(before, changes[0], (change) => {
      const result = original(before, [change]);
      refused = result.refused;
      return result.value;
    });
    return refused === undefined ? { value, refused } : { value: before, refused };
  };
  return { prototype: Object.assign(Object.create(topologyKind) as object, { apply }) };
}

function withEpoch(topology: Topology, isChanged: (id: number) => boolean, epochs: object): Topology {
  return {
    ...topology,
    shards: topology.shards.map((one) => (isChanged(one.id) ? { ...one, ...epochs } : one)),
  };
}

/** The attempt that each target has accepted last. */
const lastAttempts = new WeakMap<object, MoveAttempt>();
/** True while a mover passes a flush on. */
let isFlushing = false;

/** These break src/cluster/move, src/topology and the client's `FanOut`. */
const productMoveMutants: Mutants = {
  'move-without-pause': mutant(
    'the source executes no writes while it hands slots over',
    always(SlotMover, 'pausesWrites', false),
  ),
  'move-before-copied': mutant(
    'the source proposes a move only when the target has everything',
    always(OutgoingMove, 'hasTargetEverything', true),
  ),
  'move-before-replicated': mutant(
    'the target confirms only what its in-sync set has',
    always(IncomingMove, 'isReplicated', true),
  ),
  'move-to-full-target': mutant(
    'a key that does not fit, and that must not be evicted, ends the attempt',
    always(IncomingMove, 'isIncomplete', false),
  ),
  'move-over-gap': mutant(
    'a missing batch ends the attempt',
    class extends IncomingMove<Write> {
      override apply(...[batch, ...rest]: Parameters<IncomingMove<Write>['apply']>) {
        for (let number = 0; number < batch.number; number++)
          super.apply({ ...batch, number, writes: [] }, ...rest);
        return super.apply(batch, ...rest);
      }
    },
  ),
  'old-attempt-returns': mutant(
    'a target does not go back to an older attempt',
    class extends MoveTarget<Write> {
      protected override isNew(attempt: MoveAttempt) {
        const last = lastAttempts.get(this);
        lastAttempts.set(this, attempt);
        return last === undefined || !isSameAttempt(last, attempt);
      }
    },
  ),
  'copy-before-clean': mutant(
    'the source sends keys only when the target has swept',
    always(OutgoingMove, 'isTargetClean', true),
  ),
  'no-sweep': mutant(
    'a primary removes the keys of other slots',
    always(MoveTarget, 'beginSweep', undefined),
  ),
  'copy-survives-source-flush': mutant(
    'a flush of the source ends the attempt',
    always(MoveSource, 'flushed', undefined),
  ),
  'copy-survives-target-flush': mutant(
    'a flush of the target ends the attempt',
    class extends SlotMover<Write> {
      override flushed() {
        isFlushing = true;
        super.flushed();
        isFlushing = false;
      }
    },
    class extends MoveTarget<Write> {
      override endIncoming() {
        if (!isFlushing) super.endIncoming();
      }
    },
  ),
  'tag-deletes-kept-back': mutant(
    'the source passes on the deletes of tags',
    class extends OutgoingMove<Write> {
      override tagChanged(change: TagChange) {
        if (change.kind !== 'delete') super.tagChanged(change);
      }
    },
  ),
  'tag-expiries-kept-back': mutant(
    'the source passes on the expiries of tags',
    class extends OutgoingMove<Write> {
      override tagChanged(change: TagChange) {
        if (change.kind !== 'expire') super.tagChanged(change);
      }
    },
  ),
  'stale-copies-spared': mutant(
    'a delete that is passed on also reaches the copies that are stale',
    class extends AdoptedTags {
      override needs(_kind: TagChangeKind, state: TagState) {
        return super.needs('expire', state);
      }
    },
  ),
  'unchecked-tags-forgotten': mutant(
    'the target refuses the values of a tag after an unchecked change',
    always(UncheckedTags, 'add', undefined),
  ),
  'new-primary-accepts-at-once': mutant(
    'a new primary waits for the unchecked changes that its predecessor has seen',
    always(MoveTarget, 'knowsUncheckedTags', true),
  ),
  'move-keeps-epoch': mutant(
    'a move raises the epoch of its source',
    changing((_, change, apply) =>
      change.kind === 'move-slots'
        ? withEpoch(apply(change), (id) => id === change.shard, { epoch: change.epoch })
        : apply(change),
    ),
  ),
  'any-target-epoch': mutant(
    'a move is refused if its target has a new epoch',
    changing(({ shards }, change, apply) => {
      if (change.kind !== 'move-slots') return apply(change);
      return apply({ ...change, targetEpoch: shards.find(({ id }) => id === change.target)?.epoch ?? 0 });
    }),
  ),
  'new-shard-at-epoch-1': mutant(
    'the epochs of a new shard start at the version of the topology',
    changing((_, change, apply) =>
      change.kind === 'add-shards'
        ? withEpoch(apply(change), (id) => id >= change.firstId, { epoch: 1, beganEpoch: 1 })
        : apply(change),
    ),
  ),
  'fan-out-unchecked': mutant('a fan-out checks the topology afterwards', always(FanOut, 'counts', true)),
  'fan-out-to-unaware-target': mutant(
    'a reply to a fan-out counts only if the primary knew of its slots',
    class extends FanOut {
      override counts(...[reply, round, latest]: Parameters<FanOut['counts']>) {
        return super.counts({ ...reply, versionBefore: round.slotsVersion }, round, latest);
      }
    },
  ),
};

/** These break only the model of a node or client. */
const modelMoveMutants: Mutants = {
  'move-keeps-lease': mutant(
    'the source releases its write lease for a move',
    always(NodeMoves, 'release', undefined),
  ),
  'gain-without-wait': mutant(
    'a primary that gains slots waits for the read leases of the source',
    always(NodeService, 'awaitSourceLeases', undefined),
  ),
  'foreign-keys-listed': mutant(
    'a scan hides the keys of other slots',
    class extends NodeService {
      protected override isListed(key: string) {
        return hasSlot(key);
      }
    },
  ),
  'tags-swept': mutant('the entries of tags are not swept', always(MapMoveStore, 'isSwept', true)),
  'tags-copied': mutant('the entries of tags are not copied', always(MapMoveStore, 'isCopied', true)),
  'tags-not-adopted': mutant(
    'a copied value adopts the state of its tags at the target',
    class extends MapMoveStore {
      protected override adopt(tag: StoredTag) {
        return tag;
      }
    },
  ),
  'deleted-values-copied': mutant(
    'a value is not copied if one of its tags was deleted',
    class extends MapMoveStore {
      protected override exported(write: Write) {
        return this.store.judge(write) === 'gone' ? [write] : super.exported(write);
      }
    },
  ),
  'stale-values-refreshed': mutant(
    'a value that a tag has made stale arrives as stale',
    class extends MapMoveStore {
      protected override import(write: Write) {
        super.import({ ...write, isStale: false });
      }
    },
  ),
  'skipped-values-stay': mutant(
    'the source deletes the copies of the values that a scan skips',
    class extends MapMoveStore {
      override scanned() {}
    },
  ),
  'target-keeps-members': mutant(
    'the target removes the members that the source removes during the copy',
    class extends MapMoveStore {
      protected override import(write: Write) {
        super.import(write.change ? { ...write, change: { ...write.change, removed: undefined } } : write);
      }
    },
  ),
};

export const moveMutants: Mutants = { ...productMoveMutants, ...modelMoveMutants };
