/**
 * The options that a running node can change. A change of the cluster secret or of `busTls` that skips a pass is refused,
 * because it would cut the node off from the nodes that still have its previous settings: see bus/bus-security.ts.
 */
import { busTlsModes, dialsTls } from '../bus/bus-security.js';
import type { ClusterOptions, ResolvedClusterOptions } from '../cluster/cluster-options.js';
import { certificateFacts, isIssuedByAuthority } from '../connection/tls-options.js';
import { type NodeOptions, OptionsError, type ResolvedNodeOptions, resolve } from './options.js';

/**
 * The argument of `RunningNode.updateSecurity`. An option that you omit keeps its value. To remove a password or a
 * secondary secret, pass an empty string.
 */
export interface SecurityUpdate
  extends Pick<NodeOptions, 'password' | 'secondaryPassword' | 'aclFile' | 'tls'> {
  /** The new cluster options. A standalone node accepts none. */
  readonly cluster?: Pick<ClusterOptions, 'secret' | 'secondarySecret' | 'busTls'> | undefined;
}

const changeable = ['password', 'secondaryPassword', 'aclFile', 'tls', 'cluster'];
const changeableInCluster = ['secret', 'secondarySecret', 'busTls'];

/** Returns the options after the update. Throws an OptionsError that names all problems. */
export function withSecurityUpdate(
  current: ResolvedNodeOptions,
  update: SecurityUpdate,
): ResolvedNodeOptions {
  const problems = [
    ...unchangeable(update, changeable, ''),
    ...unchangeable(update.cluster ?? {}, changeableInCluster, 'cluster.'),
  ];
  if (update.tls !== undefined && current.tls === undefined)
    problems.push(
      'The node was started without TLS, so there is no certificate to renew. Restart it with the tls option.',
    );
  if (update.cluster !== undefined && current.cluster === undefined)
    problems.push('The node was started as a standalone node, so it has no cluster options to change.');
  if (problems.length > 0) throw new OptionsError(problems);
  const cluster = current.cluster && { ...current.cluster, ...defined(update.cluster ?? {}) };
  const next = resolve({ ...current, ...defined(update), cluster });
  if (current.cluster !== undefined && next.cluster !== undefined)
    problems.push(...skippedPasses(current.cluster, next.cluster), ...certificateProblems(current, next));
  if (problems.length > 0) throw new OptionsError(problems);
  return next;
}

function unchangeable(given: object, names: readonly string[], prefix: string): string[] {
  const others = Object.keys(given).filter((name) => !names.includes(name));
  const known = names.map((name) => prefix + name).join(', ');
  return others.map((name) => `${prefix}${name} cannot be changed while the node runs. Only ${known} can.`);
}

function defined(options: object): object {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}

function* skippedPasses(before: ResolvedClusterOptions, after: ResolvedClusterOptions): Generator<string> {
  const cutOff = 'would cut this node off from the other nodes';
  const isSwap = after.secret === before.secondarySecret && after.secondarySecret === before.secret;
  if (after.secret !== before.secret && !isSwap)
    yield before.secret === '' || after.secret === ''
      ? `Adding or removing the cluster secret ${cutOff}. To do that, stop all nodes and start them again.`
      : `Replacing the cluster secret in this way ${cutOff}. Use three passes, and finish each on all nodes: set the new secret as the secondary one, swap the two secrets, and then remove the secondary one.`;
  const [from, to] = [before, after].map(({ busTls }) => busTlsModes.indexOf(busTls));
  if (Math.abs(to - from) > 1)
    yield `Changing TLS between nodes from ${before.busTls} to ${after.busTls} in one pass ${cutOff}. Set it to ${busTlsModes[from + Math.sign(to - from)]} on all nodes first.`;
}

/** Open connections outlive a certificate, so without these checks a mistake would show only at the next reconnect. */
function* certificateProblems(
  { tls: before, cluster }: ResolvedNodeOptions,
  { tls: after, clock }: ResolvedNodeOptions,
): Generator<string> {
  if (before === undefined || after === undefined || cluster === undefined || !dialsTls(cluster.busTls))
    return;
  const { expiresAtMs } = certificateFacts(after);
  if (after.cert !== before.cert && expiresAtMs < clock.wallMs())
    yield `The new certificate expired on ${new Date(expiresAtMs).toISOString()}, so the other nodes would refuse it.`;
  if (
    !isIssuedByAuthority({ ...before, cert: after.cert }) ||
    !isIssuedByAuthority({ ...after, cert: before.cert })
  )
    yield 'Replacing the certificate authority in this way would cut this node off from the other nodes. Use three passes, and finish each on all nodes: add the new authority to tls.ca (--tls-ca), replace the certificate, and then remove the old authority.';
}
