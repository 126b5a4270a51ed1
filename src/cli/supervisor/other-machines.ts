/** Tells the nodes of `nuthatch start --processes` whether the cluster extends beyond their own supervisor. */
import { addressText, readableSeconds } from '../../base/index.js';
import type { ClusterControl, Log } from '../../server/index.js';
import { announcedHost } from '../settings/cluster-settings.js';
import type { Assignment } from './messages.js';

/** The other machines get this long to start. */
const ALONE_WARNING_MS = 10_000;

type Cluster = Pick<ClusterControl, 'status'>;

/** Returns true if a node is running that does not belong to the same supervisor. */
export async function hasOtherNodes(cluster: Cluster, { settings, ports }: Assignment): Promise<boolean> {
  const siblings = ports.map((port) => addressText(announcedHost(settings), port));
  const { members } = await cluster.status();
  return members.some(
    ({ address, state }) => (state === 'alive' || state === 'suspect') && !siblings.includes(address),
  );
}

/**
 * Makes the first node warn if no address in `join` answers. A single node does that by itself, but a node that has
 * found its siblings does not consider itself alone.
 */
export function warnIfAlone(
  cluster: Cluster,
  assignment: Assignment,
  log: Pick<Log, 'warn'>,
  afterMs = ALONE_WARNING_MS,
): void {
  const { settings, ports } = assignment;
  const others = settings.join.filter(
    ({ host, port }) => host !== announcedHost(settings) || !ports.includes(port),
  );
  if (ports.length === 1 || settings.port !== ports[0] || others.length === 0) return;
  setTimeout(async () => {
    // The status is no longer available if the node is stopping.
    if (await hasOtherNodes(cluster, assignment).catch(() => true)) return;
    const addresses = others.map(({ host, busPort }) => addressText(host, busPort)).join(', ');
    log.warn(
      `No other machine has answered at ${addresses} within ${readableSeconds(afterMs)}. The nodes keep trying. ` +
        'Check that nodes are running there with the same cluster secret, and that their bus ports are open.',
    );
  }, afterMs).unref();
}
