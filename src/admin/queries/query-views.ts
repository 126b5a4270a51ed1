/** Turns the summaries of cached queries into a finding of the doctor, and into the section of the dashboard. */
import type { FollowerView, ProcessView, QueriesPanel, SavingView } from '../../dashboard/index.js';
import type { ProcessSummary } from '../../postgres/summary/summary.pure.js';
import { type FollowerStatus, type Saving, savingOf } from '../../postgres/summary/totals.pure.js';
import type { Finding } from '../doctor/finding.js';
import { shortened } from '../text/bytes-text.js';
import { findingsOf, processName } from '../text/follower-findings.js';
import { escaped } from '../text/safe-text.js';
import { counted } from '../text/wording.js';
import type { Summaries } from './summary-watch.js';

/** These limits keep the message to each page small. `nuthatch postgres status --json` has everything. */
const MAX_FOLLOWERS = 5;
const MAX_PROBLEMS = 5;
const MAX_STATEMENTS = 10;
const MAX_PROCESSES = 50;
const MAX_NAME_LENGTH = 100;
const MAX_TEXT_LENGTH = 1_000;

/** The cluster itself is fine, so this is never a finding that makes the doctor fail. */
export function queryFindings({ followers }: Summaries): Finding[] {
  const count = followers.flatMap(findingsOf).length;
  if (count === 0) return [];
  const what = `The applications that follow PostgreSQL have ${counted(count, 'problem')}`;
  return [
    {
      kind: 'postgres-problems',
      level: 'risky',
      what,
      remedy: 'The details are below, and in the output of `nuthatch postgres status`',
    },
  ];
}

export function queriesPanel({ followers, gap }: Summaries): QueriesPanel {
  const views = followers.map(followerView).sort((a, b) => b.problems.length - a.problems.length);
  const more = `Only ${MAX_FOLLOWERS} of ${views.length} applications are shown. \`nuthatch postgres status\` lists all.`;
  return { followers: views.slice(0, MAX_FOLLOWERS), gap: views.length > MAX_FOLLOWERS ? more : gap };
}

function followerView(status: FollowerStatus): FollowerView {
  const { follower, reader, hasReader, processes, statements } = status;
  const problems = findingsOf(status);
  const more = `The command nuthatch postgres status lists ${problems.length - MAX_PROBLEMS} more.`;
  const rank = ({ role, note }: ProcessView): number => (role !== '' ? 0 : note !== '' ? 1 : 2);
  return {
    name: shown(follower, MAX_NAME_LENGTH),
    reader: reader ? nameOf(reader) : hasReader ? 'a process without a summary' : null,
    lagMs: status.lagMs,
    periodMs: status.recentMs,
    cachesQueries: processes.some(({ cachesQueries }) => cachesQueries),
    counts: savingView(status.recent),
    problems: problems.slice(0, MAX_PROBLEMS + 1).map((text, at) => (at < MAX_PROBLEMS ? shown(text) : more)),
    statements: statements.slice(0, MAX_STATEMENTS).map(({ query, served, missed, passed, reason }) => ({
      query: shown(query),
      served,
      missed,
      passed,
      reason: shown(reason),
    })),
    processCount: processes.length,
    processes: processes
      .map(processView)
      .sort((a, b) => rank(a) - rank(b))
      .slice(0, MAX_PROCESSES),
  };
}

function processView(process: ProcessSummary): ProcessView {
  const { role, lagMs, current, problems, recent } = process;
  return {
    name: nameOf(process),
    role: role === 'waiting' ? '' : role,
    lagMs,
    note: !current ? 'behind' : problems.length > 0 ? counted(problems.length, 'problem') : '',
    counts: savingView(savingOf([recent])),
  };
}

function savingView({ statements, served, missed, passed, others, own, netSaved }: Saving): SavingView {
  return { statements, served, missed, passed, others, own, netSaved };
}

function nameOf(process: ProcessSummary): string {
  return shown(processName(process), MAX_NAME_LENGTH);
}

function shown(text: string, maxLength = MAX_TEXT_LENGTH): string {
  return shortened(escaped(text), maxLength);
}
