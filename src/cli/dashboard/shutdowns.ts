/** Tells a planned stop from a crash. A node that shuts down announces that to the others, and one that crashes cannot. */
import type { NodeId } from '../../topology/index.js';
import { type ClusterView, silentReport } from '../cluster/cluster-view.js';
import { NOTHING_LISTENS } from '../connection/node-connection.js';

/** Returns the nodes that have announced their shutdown, and have not been started since. */
export function shutDownNodes({ topology, nodes }: ClusterView): Set<NodeId> {
  const incarnations = new Map(topology?.nodes.map(({ node, incarnation }) => [node, incarnation]));
  for (const { node, status } of nodes) if (status !== undefined) incarnations.set(node, status.incarnation);
  const shutDown = new Set<NodeId>();
  for (const { status } of nodes)
    for (const { node, state, incarnation } of status?.members ?? [])
      if (state === 'left' && incarnation === incarnations.get(node)) shutDown.add(node);
  return shutDown;
}

/** A node still answers for a moment after its announcement. The doctor would take it for one that is cut off. */
export function withoutAnswersOf(shutDown: ReadonlySet<NodeId>, view: ClusterView): ClusterView {
  const nodes = view.nodes.map((report) =>
    shutDown.has(report.node) ? silentReport(report.node, report.address, NOTHING_LISTENS) : report,
  );
  return { ...view, nodes };
}
