/**
 * Adapts the findings of the doctor to the page, which shows only the first of them at a glance. A node that is missing
 * comes before the replica that its shard lacks as a result, and the finding says what has happened to the node.
 */

import { NO_ANSWER } from '../connection/node-connection.js';
import { type DoctorFinding, type Finding, findingAlerts } from '../doctor/finding.js';
import type { ClusterSummary, NodeSummary } from '../view/cluster-summary.js';
import type { ClusterView } from '../view/cluster-view.js';
import type { Stops } from './stop-watcher.js';

/** With fewer restarts than this, a node is not in a crash loop. */
const LOOP_RESTARTS = 3;
const RESTARTED = 'Restarted';

/** Returns false for an occasional restart, which is over. It marks only its machine, and not its shard or the cluster. */
export function isOngoingFault({ nodes }: Finding): boolean {
  return nodes !== undefined && nodes.label !== RESTARTED;
}

export function withCausesFirst(
  findings: readonly DoctorFinding[],
  view: ClusterView,
  { nodes }: ClusterSummary,
  { shutDown }: Stops,
): DoctorFinding[] {
  const restarts = findings.find(({ kind }) => kind === 'restarted');
  const explained = (finding: DoctorFinding, { node, address, problem }: NodeSummary): DoctorFinding => {
    if (shutDown.has(node)) return finding;
    if (problem?.startsWith(NO_ANSWER))
      return { ...finding, what: `${address} hangs, or is cut off (${problem})` };
    if (!restarts?.nodes?.addresses.includes(address)) return finding;
    const what = `${address} is down again, shortly after its supervisor had restarted it`;
    return { ...finding, what, remedy: restarts.remedy };
  };
  return findings
    .map((finding) => {
      if (finding === restarts) return labeledRestarts(finding, view);
      const words = finding.kind === 'node-down' ? finding.what.split(' ') : [];
      const node = nodes.find(({ address }) => words.includes(address));
      return node === undefined ? finding : explained(finding, node);
    })
    .sort((a, b) => rankOf(a) - rankOf(b));
}

function labeledRestarts(finding: DoctorFinding, { nodes }: ClusterView): DoctorFinding {
  const restarted = nodes.filter(({ address }) => finding.nodes?.addresses.includes(address));
  const looping = restarted.filter(
    ({ infoFields }) => Number(infoFields?.get('supervisor_restarts')) >= LOOP_RESTARTS,
  );
  const [marked, label] = looping.length > 0 ? [looping, 'Restarted repeatedly'] : [restarted, RESTARTED];
  return { ...finding, nodes: { addresses: marked.map(({ address }) => address), label } };
}

/** Lasting advice on the layout comes last, so that it does not hide what is new. */
function rankOf({ level, kind }: DoctorFinding): number {
  if (level === 'wrong') return kind === 'replica-missing' ? 1 : 0;
  return findingAlerts[kind] === 'NuthatchLayoutAtRisk' ? 3 : 2;
}
