/** Runs the subcommands of `nuthatch cluster`. Each reads its flags, prints its result, and returns the exit code. */

import {
  type NodeAddress,
  nodeAddressText,
  parseNodeAddress,
  reachableHost,
} from '../../admin/connection/node-address.js';
import { RefusedError } from '../../admin/connection/node-client.js';
import {
  type ClusterView,
  type DoctorFinding,
  examine,
  findingAlerts,
  handOver,
  init,
  mergeTimelines,
  missForecast,
  NODE_SECTIONS,
  type NodeEviction,
  nodeFindings,
  primariesOf,
  problemsFirst,
  summarize,
  viewCluster,
  viewStandalone,
} from '../../admin/index.js';
import { shownValue } from '../../admin/text/safe-text.js';
import { isRefusal, MAX_REPLICAS, MAX_SHARDS, writeLeaseRangeMs } from '../../topology/index.js';
import { ExitCode } from '../exit-codes.js';
import { FlagReader, type TextFlags } from '../settings/flag-reader.js';
import { duration, integer, type Kind } from '../settings/option-kinds.js';
import { columns, type Output, paint, printResult } from '../terminal/print-result.js';
import { doctorText, forecastText } from './doctor-text.js';
import { ringText } from './ring-text.js';
import { statusText } from './status-text.js';

export async function runView(what: 'status' | 'ring' | 'doctor', flags: TextFlags): Promise<ExitCode> {
  const reader = new FlagReader(flags, process.env);
  const asked = reader.askedNode();
  const details =
    what === 'doctor' ? { maxMemory: true, users: true, eviction: true, sections: NODE_SECTIONS } : {};
  return printResult(flags, reader.problems, async () => {
    try {
      return views[what](await viewCluster(asked, details));
    } catch (error) {
      const isStandalone = error instanceof RefusedError && error.message.includes('is in no cluster');
      if (what !== 'doctor' || !isStandalone) throw error;
      const report = await viewStandalone(asked, NODE_SECTIONS);
      return doctorOutput(problemsFirst(nodeFindings([report])), 1, [report.eviction]);
    }
  });
}

/** The usual examples of a duration are too long for a write lease. */
function writeLease(): Kind<number> {
  const kind = duration('ms', writeLeaseRangeMs);
  const form = `a duration from ${kind.format(writeLeaseRangeMs.min)} to ${kind.format(writeLeaseRangeMs.max)}`;
  return {
    ...kind,
    parse(text) {
      const parsed = kind.parse(text);
      return 'value' in parsed ? parsed : { problem: parsed.problem.replace(kind.form, form) };
    },
  };
}

export async function runInit(names: readonly string[], flags: TextFlags): Promise<ExitCode> {
  const reader = new FlagReader(flags, process.env);
  const shards = reader.read(integer({ min: 1, max: MAX_SHARDS }), 'shards', undefined as number | undefined);
  const replicas = reader.read(integer({ min: 0, max: MAX_REPLICAS }), 'replicas', 1);
  const writeLeaseMs = reader.read<number | undefined>(writeLease(), 'write-lease', undefined);
  const access = reader.access();
  const nodes: NodeAddress[] = [];
  for (const name of names) {
    const node = parseNodeAddress(name);
    if ('problem' in node) reader.problems.push(`${shownValue(name)} ${node.problem}`);
    else if (nodes.some((one) => nodeAddressText(one) === nodeAddressText(node)))
      reader.problems.push(`${shownValue(name)} is listed twice. List each node only once.`);
    else nodes.push(node);
  }
  return printResult(flags, reader.problems, async () => {
    const done = await init({ nodes, shards, replicas, writeLeaseMs, access });
    if (isRefusal(done)) return done.refused;
    const [{ host, port }] = nodes;
    const status = views.status(await viewCluster({ host: reachableHost(host), port, ...access }));
    return { ...status, text: `The cluster was created.\n\n${status.text}` };
  });
}

export async function runFailover(shardText: string, flags: TextFlags): Promise<ExitCode> {
  const reader = new FlagReader(flags, process.env);
  const asked = reader.askedNode();
  const shard = integer({ min: 1, max: 1_000_000 }).parse(shardText);
  const to = typeof flags['to'] === 'string' ? flags['to'] : undefined;
  if ('problem' in shard) reader.problems.push(`The shard number ${shownValue(shardText)} ${shard.problem}`);
  return printResult(flags, reader.problems, async () => {
    const done = await handOver(asked, 'value' in shard ? shard.value : 0, to);
    if (isRefusal(done)) return done.refused;
    const text = `Shard ${done.shard} was handed over from ${done.from} to ${done.to} in ${done.tookMs} ms (epoch ${done.epoch}).\n`;
    return { text, data: done };
  });
}

function withAlert(finding: DoctorFinding): DoctorFinding & { readonly alert?: string } {
  const alert = findingAlerts[finding.kind];
  return typeof alert === 'string' ? { ...finding, alert } : finding;
}

const views: Readonly<Record<'status' | 'ring' | 'doctor', (view: ClusterView) => Output>> = {
  status(view) {
    const summary = summarize(view);
    return { text: statusText(summary, columns(), paint()), data: summary };
  },
  ring(view) {
    const summary = summarize(view);
    const history = mergeTimelines(view.nodes);
    return {
      text: ringText({ summary, history, nowMs: Date.now() }, columns(), paint()),
      data: { shards: summary.shards, history },
    };
  },
  doctor(view) {
    const evictions = primariesOf(view).map((report) => report?.eviction);
    return doctorOutput(examine(view, summarize(view)), view.nodes.length, evictions);
  },
};

function doctorOutput(
  findings: readonly DoctorFinding[],
  nodeCount: number,
  evictions: readonly (NodeEviction | undefined)[],
): Output {
  const isWrong = findings.some(({ level }) => level === 'wrong');
  const misses = missForecast(evictions);
  return {
    text: doctorText(findings, nodeCount, columns(), paint()) + forecastText(misses, columns()),
    data: { findings: findings.map(withAlert), misses },
    code: isWrong ? ExitCode.ERROR_REPLY : ExitCode.OK,
  };
}
