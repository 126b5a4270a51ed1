/** Words the problems of a follower for `nuthatch postgres status`, the doctor and the dashboard. The callers escape them. */
import type { ProcessSummary } from '../../postgres/summary/summary.pure.js';
import { type FollowerStatus, MIN_JUDGED_STATEMENTS } from '../../postgres/summary/totals.pure.js';
import { counted, listed } from './wording.js';

/** A start or a takeover leaves a few writes unconfirmed. They are a problem from this number on, and this share of the statements that are no reads. */
const [MIN_UNCONFIRMED, MIN_UNCONFIRMED_SHARE] = [10, 0.02];

/** Returns the problems that the processes report, and those that follow from their summaries. */
export function findingsOf(status: FollowerStatus): string[] {
  const { processes, hasReader, problems, recent, passedBy, isLosing } = status;
  const inSome = (message: string, isAffected: (process: ProcessSummary) => boolean): string[] => {
    const names = processes.filter(isAffected).map(processName);
    return names.length === 0 ? [] : [`In ${listed(names)}: ${message}`];
  };
  const unpublished = passedBy.find(({ name }) => name === 'unpublished')?.count ?? 0;
  const keepsMissing =
    recent.unconfirmedWrites >= Math.max(MIN_UNCONFIRMED, recent.others * MIN_UNCONFIRMED_SHARE);
  return [
    hasReader || processes.length === 0 ? [] : 'No process is reading the log.',
    problems.flatMap(({ message, processes: ids }) => inSome(message, ({ id }) => ids.includes(id))),
    inSome('The cache is behind PostgreSQL, so all queries go to the database.', ({ current }) => !current),
    inSome(
      'The channel for announcing writes is down, so all queries go to the database.',
      ({ cachesQueries, channel }) => cachesQueries && channel === 'down',
    ),
    inSome(
      `${counted(recent.unconfirmedWrites, 'statement')} that may have written resolved before the cache had caught up, so reads may have missed them. Look for a process or a server that is overloaded or has paused.`,
      (process) => keepsMissing && process.recent.unconfirmedWrites > 0,
    ),
    // A smaller share may come from tables that were excluded on purpose.
    2 * unpublished > Math.max(recent.statements, MIN_JUDGED_STATEMENTS)
      ? 'Most statements read tables that are not published. Run nuthatch postgres setup again.'
      : [],
    isLosing ? 'The cache does not pay, because it sends more statements than it saves.' : [],
  ].flat();
}

export function processName({
  host,
  pid,
  program,
}: Pick<ProcessSummary, 'host' | 'pid' | 'program'>): string {
  return `${program} (pid ${pid} on ${host})`;
}
