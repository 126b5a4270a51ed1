/**
 * Turns the timelines of the nodes into plain sentences, such as "Shard 2 failed over to 10.0.0.4:6379 in 1.9 s."
 *
 * It reads the lines of `describeChanges`, which all releases word alike. The notes of single nodes only add detail:
 * why a primary was replaced, and when its successor began to accept writes.
 */
import { readableSeconds } from '../../base/index.js';
import type { EventView, Tone } from '../../dashboard/index.js';
import type { NodeId } from '../../topology/index.js';
import { listed, slotsCounted } from '../text/wording.js';
import type { NodeReport } from '../view/cluster-view.js';
import { type HistoryEntry, localMs, mergeTimelines } from '../view/timeline.js';
import type { Silence } from './node-probe.js';

/** Notes that are further from a change than this belong to something else. */
const RELATED_MS = 5000;
/** A cause may seem to come this long after its effect, because clocks differ and the dashboard may be busy. */
const SLACK_MS = 100;

/** The text still contains the ids of the nodes. */
export interface ChangeEvent extends EventView {
  /** The shard that has failed over, if that is what happened. */
  readonly failedOver?: number;
  /** The number of slots that have moved. It is 0 for the event with which a resize begins. */
  readonly movedSlots?: number;
  /** True if later notes may change the sentence, such as that of a new primary about its write lease. */
  readonly isProvisional?: boolean;
}

type Sentence = Pick<ChangeEvent, 'tone' | 'text' | 'failedOver' | 'movedSlots' | 'isProvisional'>;

interface Change {
  readonly atMs: number;
  readonly lines: readonly string[];
  /** The notes of all nodes, oldest first. */
  readonly notes: () => readonly HistoryEntry[];
  readonly silenceOf: (node: NodeId) => Silence | undefined;
}

/** Each entry is a pattern for a line, the tone of the sentence, and the sentence with the groups of the pattern. */
const plainChanges: readonly (readonly [RegExp, Tone, string])[] = [
  [/^node \S+: joined at (\S+)/, 'neutral', '$1 joined the cluster.'],
  [/^node (\S+): gone/, 'neutral', '$1 left the cluster.'],
  [/^node (\S+): restarted/, 'neutral', '$1 restarted and rejoined the cluster.'],
  [/^node \S+: .*address (\S+) -> ([^\s,]+)/, 'neutral', '$1 moved to the address $2.'],
  [/^shard (\d+): new, primary (\S+)/, 'neutral', 'Shard $1 was added, with $2 as its primary.'],
  [/^shard (\d+): .*will be removed/, 'neutral', 'Shard $1 began to give away its slots.'],
  [/^shard (\d+): gone/, 'neutral', 'Shard $1 was removed.'],
  [/^shard (\d+): replica (\S+) \(/, 'neutral', '$2 became a replica of shard $1.'],
  [/^shard (\d+): .*replica (\S+) is in sync/, 'good', '$2 is in sync as a replica of shard $1.'],
  [/^shard (\d+): replica (\S+) is gone/, 'neutral', '$2 is no longer a replica of shard $1.'],
];

const RESIZE_BEGINS = /^shard \d+: (new,|.*will be removed)/;

export function changeEvents(reports: readonly NodeReport[], silenceOf: Change['silenceOf']): ChangeEvent[] {
  let merged: readonly HistoryEntry[] | undefined;
  const notes = () => (merged ??= mergeTimelines(reports).filter(({ isAgreed }) => !isAgreed));
  const changes = [...changesByVersion(reports)].flatMap(([version, { atMs, lines }]) =>
    sentencesOf({ atMs, lines, notes, silenceOf }).map((sentence, i) => ({
      ...sentence,
      id: `${version} ${i}`,
      atMs,
    })),
  );
  const creation = reports.flatMap((report) => {
    const note = report.status?.timeline.find(({ text }) => text === 'This node is creating a cluster.');
    return note === undefined ? [] : [localMs(report, note.atMs)];
  });
  if (creation.length === 0) return changes;
  return [{ id: 'created', atMs: creation[0], tone: 'good', text: 'The cluster was created.' }, ...changes];
}

/** A node that has missed a version describes two changes as one, so the node that was first is believed. */
function changesByVersion(reports: readonly NodeReport[]): Map<number, Pick<Change, 'atMs' | 'lines'>> {
  const changes = new Map<number, { atMs: number; lines: string[]; report: NodeReport }>();
  for (const report of reports)
    for (const { atMs: nodeMs, text, version } of report.status?.timeline ?? []) {
      if (version === undefined) continue;
      const [known, atMs] = [changes.get(version), localMs(report, nodeMs)];
      if (known?.report === report) known.lines.push(text);
      else if (known === undefined || atMs < known.atMs)
        changes.set(version, { atMs, lines: [text], report });
    }
  return changes;
}

function sentencesOf(change: Change): Sentence[] {
  const sentences: Sentence[] = [];
  const slotsByShard = new Map<string, number>();
  const hasRestart = change.lines.some((line) => line.includes(': restarted'));
  for (const line of change.lines) {
    const [, first, last, target] = /^slots (\d+)-(\d+): now of shard (\d+)/.exec(line) ?? [];
    if (target) slotsByShard.set(target, (slotsByShard.get(target) ?? 0) + Number(last) - Number(first) + 1);
    const [, shard, from, to, epoch] =
      /^shard (\d+): primary ([\w-]+) -> ([\w-]+) \(epoch (\d+)/.exec(line) ?? [];
    if (shard) sentences.push(newPrimary({ shard: Number(shard), from, to, epoch }, change));
    const [, voters] = /^voters: .* -> (.*) \(/.exec(line) ?? [];
    if (voters)
      sentences.push({ tone: 'neutral', text: `The voters are now ${listed(voters.split(', '))}.` });
    // It goes without saying that a restarted node has lost its role.
    if (hasRestart && line.endsWith(' is gone')) continue;
    const [, ofShard, lagging] = /^shard (\d+): replica (\S+) is not in sync/.exec(line) ?? [];
    if (lagging) sentences.push(outOfSync(lagging, ofShard, change));
    const resize = RESIZE_BEGINS.test(line) && { movedSlots: 0 };
    for (const [pattern, tone, text] of plainChanges) {
      const [matched] = pattern.exec(line) ?? [];
      if (matched) sentences.push({ tone, text: matched.replace(pattern, text), ...resize });
    }
  }
  for (const [shard, count] of slotsByShard)
    sentences.push({
      tone: 'neutral',
      text: `${slotsCounted(count)} moved to shard ${shard}.`,
      movedSlots: count,
    });
  return sentences;
}

function outOfSync(node: NodeId, shard: string, change: Change): Sentence {
  const announcement = new RegExp(`${node} (is shutting down|has left)`);
  const isPlanned = change
    .notes()
    .some(({ atMs, text }) => Math.abs(atMs - change.atMs) < RELATED_MS && announcement.test(text));
  return isPlanned
    ? {
        tone: 'neutral',
        text: `${node} stopped replicating shard ${shard} to shut down.`,
        isProvisional: true,
      }
    : {
        tone: 'warning',
        text: `The replica ${node} of shard ${shard} fell out of sync.`,
        isProvisional: true,
      };
}

interface Succession {
  readonly shard: number;
  readonly from: string;
  readonly to: string;
  readonly epoch: string;
}

function newPrimary(succession: Succession, change: Change): Sentence {
  const { shard, from, to } = succession;
  if (to === 'nobody')
    return { tone: 'bad', text: `Shard ${shard} lost its primary ${from}, and no replica can take over.` };
  // Older releases write "wants promote: ..." and so on.
  const proposal = new RegExp(
    `^(?:Proposing to (promote|hand|restart) [^:]*${to}|wants (promote|hand-over|rehome):)`,
  );
  const note = change
    .notes()
    .findLast(
      ({ atMs, text }) =>
        atMs > change.atMs - RELATED_MS && atMs <= change.atMs + SLACK_MS && proposal.test(text),
    );
  const kind = proposal.exec(note?.text ?? '')?.findLast(Boolean) ?? '';
  if (kind.startsWith('hand') || (['promote', ''].includes(kind) && wasGivenUp(succession, change)))
    return { tone: 'neutral', text: `${from} handed shard ${shard} over to ${to}.` };
  if (kind === 'promote') {
    const text = `Shard ${shard} failed over to ${to}${durationOf(succession, change)}.`;
    return { tone: 'warning', text, failedOver: shard, isProvisional: true };
  }
  if (kind === '') return { tone: 'neutral', text: `${to} became the primary of shard ${shard}.` };
  return { tone: 'bad', text: `Shard ${shard} lost its keys, and restarted empty on ${to}.` };
}

/**
 * A primary releases its write lease before it proposes a hand-over, so the leader may be quicker and promote the replica
 * itself. The note of the old primary is lost when it restarts, but the others remember that it shut down only afterwards.
 */
function wasGivenUp({ shard, from }: Succession, change: Change): boolean {
  return change.notes().some(({ atMs, text, nodes }) => {
    if (Math.abs(atMs - change.atMs) >= RELATED_MS) return false;
    if (text.startsWith(`${from} has left`)) return atMs > change.atMs;
    return nodes.includes(from) && text.startsWith(`Proposing to hand shard ${shard} over`);
  });
}

/**
 * The failover lasted from the moment at which the dashboard lost contact with the old primary until the new one held
 * the write lease. If the dashboard did not see the primary fail, the duration is left out.
 */
function durationOf({ shard, from, epoch }: Succession, change: Change): string {
  const silence = change.silenceOf(from);
  const lease = new RegExp(`(holds|^has) the write lease of shard ${shard} at epoch ${epoch}\\b`);
  const endMs = change.notes().find(({ text }) => lease.test(text))?.atMs ?? change.atMs;
  if (silence === undefined || silence.fromMs > endMs + SLACK_MS) return '';
  if (silence.untilMs !== undefined && silence.untilMs < change.atMs - RELATED_MS) return '';
  const ms = endMs - silence.fromMs;
  // On average, a node hangs for half a second before it is polled.
  if (!silence.isExact) return ` in about ${Math.round(ms / 1000 + 0.5)} s`;
  return ms < 100 ? ' in less than 0.1 s' : ` in ${readableSeconds(ms)}`;
}
