/** Adapts the findings of the doctor to the page, which knows from its earlier polls what has happened to a node. */
import type { Finding } from '../doctor/finding.js';
import type { ClusterSummary, NodeSummary } from '../view/cluster-summary.js';
import type { ClusterView } from '../view/cluster-view.js';
import type { Stops } from './stop-watcher.js';

/** With fewer restarts than this, a node is not in a crash loop. */
const LOOP_RESTARTS = 3;

export interface PageFinding extends Finding {
  /** True if the nodes of a finding of the kind 'restarted' keep crashing. */
  readonly isCrashLoop?: boolean;
}

/** Returns false for an occasional restart, which is over. It marks only its machine, and not its shard or the cluster. */
export function isOngoingFault({ kind, nodes, isCrashLoop }: PageFinding): boolean {
  return nodes !== undefined && (kind !== 'restarted' || isCrashLoop === true);
}

export function withKnownCauses(
  findings: readonly Finding[],
  view: ClusterView,
  { nodes }: ClusterSummary,
  { shutDown }: Stops,
): PageFinding[] {
  const restarts = findings.find(({ kind }) => kind === 'restarted');
  const explained = (finding: Finding, { node, address, problem, problemKind }: NodeSummary): Finding => {
    if (shutDown.has(node)) return finding;
    if (problemKind === 'no-answer')
      return { ...finding, what: `${address} hangs, or is cut off (${problem})` };
    if (!restarts?.nodes?.addresses.includes(address)) return finding;
    const what = `${address} is down again, shortly after its supervisor had restarted it`;
    return { ...finding, what, remedy: restarts.remedy };
  };
  return findings.map((finding) => {
    if (finding === restarts) return labeledRestarts(finding, view);
    const node = finding.kind === 'node-down' ? nodes.find((one) => one.node === finding.node) : undefined;
    return node === undefined ? finding : explained(finding, node);
  });
}

function labeledRestarts(finding: Finding, { nodes }: ClusterView): PageFinding {
  const restarted = nodes.filter(({ address }) => finding.nodes?.addresses.includes(address));
  const looping = restarted.filter(
    ({ infoFields }) => Number(infoFields?.get('supervisor_restarts')) >= LOOP_RESTARTS,
  );
  const isCrashLoop = looping.length > 0;
  const [marked, label] = isCrashLoop ? [looping, 'Restarted repeatedly'] : [restarted, 'Restarted'];
  return { ...finding, isCrashLoop, nodes: { addresses: marked.map(({ address }) => address), label } };
}
