/** Writes the status line of the page, and chooses which findings of the doctor it shows. */
import type { FindingView, Health, Tone } from '../../dashboard/index.js';
import { ConnectionError, ForeignError, isLoginFailure, type NodeError } from '../connection/node-errors.js';
import type { Finding } from '../doctor/finding.js';
import { counted, shardsAre } from '../text/wording.js';
import type { ClusterSummary, Fault } from '../view/cluster-summary.js';
import type { ClusterView } from '../view/cluster-view.js';
import { resizeSentence } from '../view/resize-summary.js';
import { isOngoingFault } from './causes.js';
import { isFailingOver } from './layout.js';
import { NO_STOPS, type Stops } from './stop-watcher.js';

/** Many risks pass by themselves, such as a node that is one version behind. A risk shows once it has lasted this long. */
const LASTING_MS = 2000;
const MAX_FINDINGS = 100;
const MAX_REASONS = 2;
const LOGIN_REMEDY =
  "The node is running, but rejects the dashboard's login. If you have changed a password, update the dashboard's password file. Otherwise, check that all nodes have the same users and passwords";

export function clusterHealth(
  view: ClusterView,
  summary: ClusterSummary,
  all: readonly Finding[],
  { shutDown }: Stops = NO_STOPS,
): Health {
  const { state, shards, resize, replicasPerShard, nodes } = summary;
  const explained = (fault: Fault): string => {
    const silent = fault.kind === 'node-silent' && nodes.find(({ node }) => node === fault.node);
    return silent && shutDown.has(silent.node) ? `${silent.address} was shut down` : fault.text;
  };
  // The faults of nodes are the causes of those of shards, so they come first unless a shard is down.
  const isEffect = ({ kind }: Fault): number => Number(state !== 'down' && kind === 'replica-missing');
  const reasons = summary.faults.toSorted((a, b) => isEffect(a) - isEffect(b)).map(explained);
  // The status line already describes a move that is going well.
  const findings = all.filter(({ kind }) => kind !== 'resize-in-progress');
  const health = (tone: Tone, title: string, sentence: string): Health => ({
    tone,
    title,
    sentence: `${sentence}.`,
    findings: findingViews(findings),
    isCutOff: false,
  });
  if (state === 'not begun')
    return health(
      'warning',
      'No cluster yet',
      `${counted(nodes.length, 'node')} can be reached, but no cluster has been created`,
    );
  const serving = shards.filter(({ slotCount }) => slotCount > 0);
  const failing = serving.filter((shard) => isFailingOver(shard, view)).map(({ id }) => id);
  const stopped = serving.filter(({ writes }) => writes === 'no');
  if (failing.length > 0 && stopped.every(({ id }) => failing.includes(id)))
    return health(
      'bad',
      'Failing over',
      `${shardsAre(failing, 'has lost its primary', 'have lost their primaries')}, and a replica is about to take over`,
    );
  const more = reasons.length - MAX_REASONS;
  const shown = more > 1 ? [...reasons.slice(0, MAX_REASONS), `there are ${more} more problems`] : reasons;
  const why = shown.map(capitalized).join('. ');
  if (state === 'down') return health('bad', stopped.length < serving.length ? 'Partly down' : 'Down', why);
  if (state === 'degraded') return health('warning', 'Degraded', why);
  if (resize !== undefined) {
    // The ring shows the progress of the whole move, and a second percentage for its step would only confuse.
    const waitingFor = resize.step?.progress ? undefined : resize.waitingFor;
    return health('neutral', 'Moving slots', resizeSentence({ ...resize, step: undefined, waitingFor }));
  }
  const writes =
    shards.length === 1 ? 'The shard accepts writes' : `All ${shards.length} shards accept writes`;
  const sentence = replicasPerShard === 0 ? writes : `${writes}, and every replica is in sync`;
  return findings.some(needsAttention)
    ? health('warning', 'Needs attention', sentence)
    : health('good', 'Healthy', sentence);
}

export function standaloneHealth(address: string, found: readonly Finding[]): Health {
  const risk: FindingView = {
    level: 'risky',
    what: 'This node has no replica. If it stops, the cache is unavailable, and it restarts empty.',
    remedy: 'If your database could not take the extra traffic, run a cluster. Try one with `nuthatch up`.',
  };
  const sentence = `The standalone node ${address} is answering.`;
  const rest = { sentence, findings: [...findingViews(found), risk], isCutOff: false };
  return found.some(needsAttention)
    ? { tone: 'warning', title: 'Needs attention', ...rest }
    : { tone: 'good', title: 'Healthy', ...rest };
}

function needsAttention(finding: Finding): boolean {
  return finding.level === 'wrong' || isOngoingFault(finding);
}

/** The state when no node answers. `reason` is the failure of the node that the user named, and `advice` its remedy. */
export function cutOffHealth(reason: NodeError, nodeCount: number, advice = reason.advice): Health {
  const isUnreachable = reason instanceof ConnectionError;
  // The message may end with the reply of a node.
  const what = reason.message.endsWith('.') ? reason.message : `${reason.message}.`;
  if (reason instanceof ForeignError)
    return {
      tone: 'bad',
      title: 'Not a Nuthatch node',
      sentence: 'The server answers, but the dashboard can show only Nuthatch nodes.',
      findings: [{ level: 'wrong', what, remedy: advice ?? 'Check the address of the node.' }],
      isCutOff: true,
    };
  const usual = isUnreachable
    ? 'Check that the nodes are running, and that this machine can reach them.'
    : 'Check the user and the password of the dashboard.';
  const nodes = nodeCount === 1 ? 'the node' : 'any node';
  return {
    tone: 'bad',
    title: isUnreachable ? 'No connection' : 'No access',
    sentence: `The dashboard cannot ${isUnreachable ? 'reach' : 'query'} ${nodes}, and keeps trying.`,
    findings: [{ level: 'wrong', what, remedy: (nodeCount === 1 && advice) || usual }],
    isCutOff: true,
  };
}

export class LastingFindings {
  #sinceMs: Map<string, number> | undefined;

  /** Returns all problems, and the risks that have lasted or that were there from the beginning. */
  of(findings: readonly Finding[], nowMs: number): Finding[] {
    const before = this.#sinceMs;
    const idOf = ({ kind, level, shard, node }: Finding): string => `${kind} ${level} ${shard} ${node}`;
    const sinceOf = (finding: Finding): number =>
      before ? (before.get(idOf(finding)) ?? nowMs) : nowMs - LASTING_MS;
    this.#sinceMs = new Map(findings.map((finding) => [idOf(finding), sinceOf(finding)]));
    // A node that has just started is cut off until it has connected to the others.
    const isUrgent = ({ level, kind }: Finding): boolean => level === 'wrong' && kind !== 'node-cut-off';
    return findings.filter((finding) => isUrgent(finding) || sinceOf(finding) <= nowMs - LASTING_MS);
  }
}

function findingViews(findings: readonly Finding[]): FindingView[] {
  return findings.slice(0, MAX_FINDINGS).map(findingView);
}

function findingView({ kind, level, what, remedy, problemKind }: Finding): FindingView {
  // Connections outlive a change of the password, so the dashboard may be refused by only one node at first.
  const rejectsLogin = kind === 'node-refuses-command' && isLoginFailure(problemKind);
  return { level, what: `${what}.`, remedy: `${rejectsLogin ? LOGIN_REMEDY : remedy}.` };
}

/** A host name at the start of a clause keeps its case. */
function capitalized(clause: string): string {
  return clause.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());
}
