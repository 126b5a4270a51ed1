/** Orders the findings so that causes come before their symptoms, and removes advice that needs working voters. */
import { type Finding, type FindingKind, findingAlerts } from './finding.js';

/** The kinds in each row can cause those in later rows. Other kinds come after these, and lasting advice comes last. */
const CAUSES: readonly (readonly FindingKind[])[] = [
  ['certificate-expired', 'certificate-unusable', 'certificate-untrusted'],
  ['not-created', 'no-majority-since-start', 'no-majority', 'disks-prevent-failover'],
  ['node-down', 'node-cut-off', 'node-refuses-command', 'disk-not-writable'],
  ['no-leader'],
  ['no-primary', 'primary-failed', 'no-write-lease'],
  ['replica-missing'],
];

/** The remedies of these kinds rely on a decision of the voters, as do those for the layout. */
const REPAIRED_BY_VOTERS: readonly FindingKind[] = [
  'no-primary',
  'primary-failed',
  'no-write-lease',
  'replica-missing',
  'resize-held-up',
  'resize-in-progress',
  'voters-changing',
  'topology-not-committed',
  'topology-behind',
];

export function causesFirst(findings: readonly Finding[]): Finding[] {
  return withoutFutileAdvice(findings).toSorted(
    (a, b) => Number(a.level === 'risky') - Number(b.level === 'risky') || rankOf(a) - rankOf(b),
  );
}

function withoutFutileAdvice(findings: readonly Finding[]): readonly Finding[] {
  const has = (wanted: FindingKind): boolean => findings.some(({ kind }) => kind === wanted);
  const needsVoters = (finding: Finding): boolean =>
    REPAIRED_BY_VOTERS.includes(finding.kind) || isAboutLayout(finding);
  // That finding already says that no shard works.
  if (has('no-majority')) return findings.filter((finding) => !needsVoters(finding));
  if (!has('disks-prevent-failover') && !has('no-leader')) return findings;
  const remedy = 'Solve the problem with the voters first. Until then, the cluster cannot change this';
  return findings.map((finding) => (needsVoters(finding) ? { ...finding, remedy } : finding));
}

function rankOf(finding: Finding): number {
  const row = CAUSES.findIndex((kinds) => kinds.includes(finding.kind));
  return row === -1 ? CAUSES.length + Number(isAboutLayout(finding)) : row;
}

function isAboutLayout({ kind }: Finding): boolean {
  return findingAlerts[kind] === 'NuthatchLayoutAtRisk';
}
