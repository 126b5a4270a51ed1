/** Runs the subcommands of `nuthatch cluster`. Each reads its flags, prints its result, and returns the exit code. */

import {
  type NodeAddress,
  nodeAddressText,
  parseNodeAddress,
  reachableHost,
} from '../../admin/connection/node-address.js';
import { RefusedError } from '../../admin/connection/node-errors.js';
import {
  type ClusterView,
  causesFirst,
  examine,
  type Finding,
  findingAlerts,
  handOver,
  init,
  mergeTimelines,
  missForecast,
  NODE_SECTIONS,
  type NodeEviction,
  nodeFindings,
  primariesOf,
  queryFindings,
  readSummaries,
  recover,
  type Summaries,
  summarize,
  viewCluster,
  viewStandalone,
} from '../../admin/index.js';
import { shownValue } from '../../admin/text/safe-text.js';
import { isRefusal, MAX_REPLICAS, MAX_SHARDS, writeLeaseRangeMs } from '../../topology/index.js';
import { ExitCode } from '../exit-codes.js';
import { statusText as followersText, reportOf } from '../postgres/status-text.js';
import { FlagReader, type TextFlags } from '../settings/flag-reader.js';
import { integer, shortDuration } from '../settings/option-kinds.js';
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
      const view = await viewCluster(asked, details);
      if (what !== 'doctor') return views[what](view);
      const primaries = primariesOf(view);
      const answering = primaries.flatMap((report) => (report?.status ? report : []));
      const summaries = await readSummaries(asked, answering, view.topology);
      const evictions = primaries.map((report) => report?.eviction);
      return doctorOutput(examine(view, summarize(view)), view.nodes.length, evictions, summaries);
    } catch (error) {
      if (what !== 'doctor' || !isRejection(error)) throw error;
      // A standalone node rejects CLUSTER STATUS. If the server also rejects INFO, the first error says more.
      const report = await viewStandalone(asked, NODE_SECTIONS).catch((second: unknown) => {
        throw isRejection(second) ? error : second;
      });
      if (report === undefined) throw error;
      const summaries = await readSummaries(asked, [report], undefined);
      return doctorOutput(causesFirst(nodeFindings([report])), 1, [report.eviction], summaries);
    }
  });
}

function isRejection(error: unknown): boolean {
  return error instanceof RefusedError && error.kind === 'rejected';
}

export async function runInit(names: readonly string[], flags: TextFlags): Promise<ExitCode> {
  const reader = new FlagReader(flags, process.env);
  const shards = reader.read(integer({ min: 1, max: MAX_SHARDS }), 'shards', undefined as number | undefined);
  const replicas = reader.read(integer({ min: 0, max: MAX_REPLICAS }), 'replicas', 1);
  const writeLeaseMs = reader.read<number | undefined>(
    shortDuration(writeLeaseRangeMs),
    'write-lease',
    undefined,
  );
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
    if (isRefusal(done)) return done;
    const [{ host, port }] = nodes;
    const status = views.status(await viewCluster({ host: reachableHost(host), port, ...access }));
    return { ...status, text: `The cluster was created.\n\n${status.text}` };
  });
}

export async function runRecover(flags: TextFlags): Promise<ExitCode> {
  const reader = new FlagReader(flags, process.env);
  const asked = reader.askedNode();
  return printResult(flags, reader.problems, async () => {
    const view = await recover(asked, { isConfirmed: flags['confirmStopped'] === true });
    if (isRefusal(view)) return view;
    const status = views.status(view);
    return {
      ...status,
      text: `The cluster was recovered, and has started over without keys.\n\n${status.text}`,
    };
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
    if (isRefusal(done)) return done;
    const text = `Shard ${done.shard} was handed over from ${done.from} to ${done.to} in ${done.tookMs} ms (epoch ${done.epoch}).\n`;
    return { text, data: done };
  });
}

function withAlert(finding: Finding): Finding & { readonly alert?: string } {
  const alert = findingAlerts[finding.kind];
  return typeof alert === 'string' ? { ...finding, alert } : finding;
}

const views: Readonly<Record<'status' | 'ring', (view: ClusterView) => Output>> = {
  status(view) {
    const summary = summarize(view);
    return { text: statusText(summary, columns(), paint()), data: summary };
  },
  ring(view) {
    const summary = summarize(view);
    const history = mergeTimelines(view.nodes);
    // The events are internal, so they are left out of the JSON.
    return {
      text: ringText({ summary, history, nowMs: Date.now() }, columns(), paint()),
      data: { shards: summary.shards, history: history.map(({ event, ...entry }) => entry) },
    };
  },
};

function doctorOutput(
  ofNodes: readonly Finding[],
  nodeCount: number,
  evictions: readonly (NodeEviction | undefined)[],
  summaries: Summaries,
): Output {
  const findings = [...ofNodes, ...queryFindings(summaries)];
  const isWrong = findings.some(({ level }) => level === 'wrong');
  const misses = missForecast(evictions);
  const { followers, gap } = summaries;
  const notes = gap === '' ? [] : [gap];
  const postgres = followers.length + notes.length === 0 ? undefined : reportOf({ followers, notes });
  return {
    text: [
      doctorText(findings, nodeCount, columns(), paint()),
      postgres === undefined ? '' : `\n${followersText(postgres, columns(), Date.now())}`,
      forecastText(misses, columns()),
    ].join(''),
    data: { findings: findings.map(withAlert), misses, postgres },
    code: isWrong ? ExitCode.ERROR_REPLY : ExitCode.OK,
  };
}
