/** Tells a planned stop from a crash. A node that shuts down announces that to the others, and one that crashes cannot. */
import type { NodeId } from '../../topology/index.js';
import { NOTHING_LISTENS } from '../connection/node-errors.js';
import { shutDownNodes } from '../view/cluster-summary.js';
import { type ClusterView, silentReport } from '../view/cluster-view.js';
import type { NodeProbe, Silence } from './node-probe.js';

/** A node closes its connections before it announces its shutdown. The announcement is awaited for this long. */
const ANNOUNCEMENT_MS = 5000;

export interface Stops {
  readonly shutDown: ReadonlySet<NodeId | undefined>;
  /** The nodes that have just closed their connections, and may still announce a shutdown. */
  readonly undecided: ReadonlySet<NodeId | undefined>;
}

export const NO_STOPS: Stops = { shutDown: new Set(), undecided: new Set() };

export class StopWatcher {
  readonly #crashes = new WeakSet<Silence>();

  /** A node that shuts down first gives up its role. The loss of a primary or an in-sync replica is therefore a crash. */
  update(view: ClusterView, probes: readonly Pick<NodeProbe, 'node' | 'silence'>[], nowMs: number): Stops {
    const copies = view.topology?.shards.flatMap(({ primary, replicas }) => [
      primary,
      ...replicas.filter(({ isInSync }) => isInSync),
    ]);
    const undecided = new Set<NodeId | undefined>();
    for (const { node, silence } of probes) {
      if (!silence?.isExact || silence.untilMs !== undefined) continue;
      if (copies?.some((copy) => copy?.node === node)) this.#crashes.add(silence);
      if (!this.#crashes.has(silence) && nowMs - silence.fromMs < ANNOUNCEMENT_MS) undecided.add(node);
    }
    return { shutDown: shutDownNodes(view), undecided };
  }
}

/** A node still answers for a moment after its announcement. The doctor would take it for one that is cut off. */
export function withoutAnswersOf({ shutDown }: Stops, view: ClusterView): ClusterView {
  const nodes = view.nodes.map((report) =>
    shutDown.has(report.node)
      ? silentReport(report.node, report.address, { kind: 'nothing-listens', brief: NOTHING_LISTENS })
      : report,
  );
  return { ...view, nodes };
}
