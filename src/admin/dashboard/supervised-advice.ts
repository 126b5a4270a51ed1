/**
 * The doctor advises restarting a node that is down, or starting another one. That is wrong if the program that serves
 * the dashboard also runs the nodes, as `nuthatch up` does, because that program restarts them by itself.
 */
import type { FailureKind } from '../connection/node-errors.js';
import type { Finding } from '../doctor/finding.js';
import { listed } from '../text/wording.js';
import type { ClusterSummary } from '../view/cluster-summary.js';

/** These are the ways in which a node fails while it exits, starts or hangs. A restart would not cure the others. */
const CURED_BY_RESTART: readonly (FailureKind | undefined)[] = [
  undefined,
  'nothing-listens',
  'out-of-reach',
  'no-answer',
  'may-need-tls',
  'broken',
];

/** Replaces the remedies that the supervisor makes unnecessary. `supervised` lists the addresses of its nodes. */
export function withSupervisedAdvice<F extends Finding>(
  findings: readonly F[],
  { nodes, shards }: ClusterSummary,
  supervised: readonly string[],
): F[] {
  const missing = nodes.filter(({ isHere }) => !isHere);
  const returning = missing.filter(
    ({ address, problemKind }) => supervised.includes(address) && CURED_BY_RESTART.includes(problemKind),
  );
  const waitFor = (some: typeof nodes): string | undefined => {
    if (some.length === 0) return undefined;
    const hang = some.some(({ problemKind }) => problemKind === 'no-answer')
      ? '. A node that hangs is restarted after 30 seconds'
      : '';
    return `You do not need to do anything. ${listed(some.map(({ address }) => address))} will be restarted automatically, and will rejoin the cluster${hang}`;
  };
  const forAll = returning.length === missing.length ? waitFor(returning) : undefined;

  const remedyOf = (finding: Finding): string | undefined => {
    switch (finding.kind) {
      case 'node-down':
      case 'node-refuses-command':
        return waitFor(returning.filter(({ node }) => node === finding.node));
      case 'no-majority':
      case 'no-majority-since-start':
      case 'no-primary':
      case 'primary-failed':
      case 'resize-held-up':
        return forAll;
      case 'replica-missing': {
        // A node that has just been restarted answers, but is not a replica again yet.
        const isCatchingUp = shards
          .find(({ id }) => id === finding.shard)
          ?.replicas.some(({ isHere, isInSync }) => isHere && !isInSync);
        if (isCatchingUp) return undefined;
        const isBack = missing.length === 0 && findings.some(isSupervisedRestart);
        return isBack ? 'Wait for the restarted node to become a replica again' : forAll;
      }
      default:
        return isSupervisedRestart(finding)
          ? 'This is expected if you have killed a node. Otherwise, look for the cause in the terminal'
          : undefined;
    }
  };
  function isSupervisedRestart({ kind, nodes }: Finding): boolean {
    return kind === 'restarted' && nodes?.addresses.every((one) => supervised.includes(one)) === true;
  }
  return findings.map((finding) => ({ ...finding, remedy: remedyOf(finding) ?? finding.remedy }));
}
