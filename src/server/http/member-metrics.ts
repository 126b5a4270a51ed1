/** The metrics about a node's disk, its vote and its security settings in a cluster. */
import { createHash, createHmac } from 'node:crypto';
import { userLine } from '../acl/rules.js';
import type { User } from '../acl/user.js';
import type { ClusterStatus } from '../cluster/serving/cluster-status.js';
import type { CommandNode } from '../dispatch/command-node.js';
import { gauge, labelled, type Metric } from './exposition.js';

export interface MemberState {
  readonly node: CommandNode;
  readonly status: ClusterStatus;
}

export const memberMetrics: readonly Metric<MemberState>[] = [
  gauge(
    'nuthatch_node_id',
    'Always 1, with the id of the node as a label, which stays the same across restarts',
    ({ status }) => labelled('node_id', [[status.node, 1]]),
  ),
  gauge(
    'nuthatch_node_disk_writable',
    '1 if the node can write to its data directory, otherwise 0',
    ({ status }) => status.diskProblem === undefined,
  ),
  gauge('nuthatch_node_voter', '1 if the node is a voter, otherwise 0', ({ node, status }) =>
    node.gate?.view?.topology.voters.includes(status.node),
  ),
  gauge(
    'nuthatch_node_leader',
    '1 if the voters have elected this node as their leader, otherwise 0',
    ({ status }) => status.role === 'leader',
  ),
  gauge(
    'nuthatch_node_topology_change_pending',
    '1 while the voters are changing, or a topology that this node has proposed is not committed, otherwise 0',
    ({ node, status }) => {
      const topology = node.gate?.view?.topology;
      const isProposing = status.role === 'leader' && status.acceptedVersion > status.version;
      return isProposing || topology?.voters.join() !== topology?.previousVoters.join();
    },
  ),
  gauge(
    'nuthatch_node_secondary_cluster_secret',
    '1 if the node accepts a secondary cluster secret, otherwise 0',
    ({ status }) => status.bus?.hasSecondarySecret,
  ),
  gauge(
    'nuthatch_node_bus_tls',
    'Always 1, with the value of `--bus-tls` as a label',
    ({ status }) => status.bus && labelled('mode', [[status.bus.tls, 1]]),
  ),
  gauge(
    'nuthatch_node_certificate_authority',
    'With TLS between nodes, one series for each root in `--tls-ca`: 1 if the certificate of the node descends from it, otherwise 0',
    ({ status }) => {
      const { trustedRoots = [], ownRoots = [] } = status.bus?.certificate ?? {};
      return labelled('root', new Map(trustedRoots.map((root) => [root, Number(ownRoots.includes(root))])));
    },
  ),
  gauge(
    'nuthatch_node_users_fingerprint',
    'With a cluster secret, a number that is the same on nodes with the same users, passwords and secret',
    ({ node, status }) => (status.clusterId ? usersFingerprint(node, status.clusterId) : undefined),
  ),
  gauge(
    'nuthatch_cluster_fingerprint',
    'A number that is the same on all nodes of one cluster',
    ({ status: { clusterId } }) =>
      clusterId ? createHash('sha256').update(clusterId).digest().readUInt32BE() : undefined,
  ),
];

const FINGERPRINT_BITS = 12;
const fingerprints = new WeakMap<CommandNode, { users: readonly User[]; key: string; value: number }>();

/**
 * Anybody can read the metrics, so the fingerprint must not let them test guesses of a password. It is therefore keyed
 * with the cluster secret and with the random id of the cluster, neither of which the metrics show. INFO does show
 * the id, so there is no fingerprint without a secret. Somebody who also knows all passwords could test guesses of the
 * secret, so the fingerprint is too short to confirm one. In exchange, it misses one difference in 4,096.
 */
function usersFingerprint(node: CommandNode, clusterId: string): number | undefined {
  const secret = node.currentOptions.cluster?.secret;
  if (!secret) return undefined;
  const users = node.users.all();
  const key = `${clusterId} ${secret}`;
  const known = fingerprints.get(node);
  if (known?.key === key && known.users.length === users.length)
    if (known.users.every((user, i) => user === users[i])) return known.value;
  const hmac = createHmac('sha256', key);
  for (const { name, rules } of users) hmac.update(`${userLine(name, rules)}\n`);
  const value = hmac.digest().readUInt16BE() % 2 ** FINGERPRINT_BITS;
  fingerprints.set(node, { users, key, value });
  return value;
}
