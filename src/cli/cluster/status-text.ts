/**
 * Formats the output of `nuthatch cluster status`:
 *
 *   ok  3 shards with 1 replica each on 6 nodes
 *
 *   shard 1   33.3% of the slots, epoch 1
 *     primary  127.0.0.1:7000  accepts writes
 *     replica  127.0.0.1:7003  in sync, 12 ms behind
 */

import {
  type ClusterSummary,
  type CopySummary,
  type NodeSummary,
  type ResizeSummary,
  resizeSentence,
  type ShardSummary,
} from '../../admin/index.js';
import { counted } from '../../admin/text/wording.js';
import { readableShare } from '../../base/index.js';
import { type Paint, wrapped } from '../terminal/text-style.js';

export function statusText(summary: ClusterSummary, columns: number, paint: Paint): string {
  const { state, shards, version, term, clusterId, resize } = summary;
  if (state === 'not begun') return notCreated(summary, columns);
  const known = version === 0 ? 'not known yet' : `version ${version}, election term ${term}`;
  const lines = [
    verdict(summary, columns, paint),
    ...(resize === undefined ? [] : ['', wrapped(`${resizeSentence(resize)}.`, columns, '')]),
    ...shards.flatMap((shard) => ['', ...shardLines(shard, resize, paint)]),
    '',
    ...nodeLines(summary, columns),
    row('topology', known, columns),
    row('cluster', `id ${clusterId}`, columns),
  ];
  return `${lines.join('\n')}\n`;
}

export function verdict(summary: ClusterSummary, columns: number, paint: Paint): string {
  const { state, reasons, shards, nodes } = summary;
  // A shard has an extra replica while one of its replicas moves to another machine.
  const replicas = Math.min(
    summary.replicasPerShard,
    Math.max(0, ...shards.map((shard) => shard.replicas.length)),
  );
  const parts = `${counted(shards.length, 'shard')} with ${counted(replicas, 'replica')} each on `;
  const size = `${shards.length === 0 ? '' : parts}${counted(nodes.length, 'node')}`;
  const why = reasons.length === 0 ? '' : `: ${reasons.join('; ')}`;
  const color = state === 'ok' ? paint.good : state === 'degraded' ? paint.warn : paint.bad;
  const text = wrapped(`${state}  ${size}${why}`, columns, '  ');
  return color(state) + text.slice(state.length);
}

/** Returns ", being added", ", being removed" or an empty string. */
function resizeNote(id: number, resize: ResizeSummary | undefined): string {
  if (resize?.removing.includes(id)) return ', being removed';
  return resize?.adding.includes(id) ? ', being added' : '';
}

function notCreated({ nodes }: ClusterSummary, columns: number): string {
  const addresses = nodes.map(({ address }) => address);
  const waiting = nodes.length === 1 ? '1 node is waiting' : `${nodes.length} nodes are waiting`;
  const lines = [
    wrapped(`No cluster has been created yet. ${waiting}: ${addresses.join(', ')}.`, columns, ''),
    'To create it, run this command once, and list all nodes:',
    `  nuthatch cluster init ${nodes
      .filter(isFirstOfMachine)
      .map(({ address }) => address)
      .join(' ')}`,
  ];
  const hint =
    'If this node was started to join an existing cluster, then it cannot reach that cluster or has a different cluster secret. Check its log.';
  if (nodes.length === 1) lines.push(wrapped(hint, columns, ''));
  return `${lines.join('\n')}\n`;
}

/** `init` needs only one address for the nodes that were started together. */
function isFirstOfMachine({ address, machinePorts }: NodeSummary): boolean {
  return machinePorts.length === 0 || address.endsWith(`:${machinePorts[0]}`);
}

function shardLines(shard: ShardSummary, resize: ResizeSummary | undefined, paint: Paint): string[] {
  const { id, share, epoch, writes, primary, replicas } = shard;
  const slots = share === 0 ? 'no slots' : `${readableShare(share, 1)} of the slots`;
  const noPrimary = share === 0 ? 'no primary' : 'no primary: the keys of this shard are lost or unreachable';
  const width = Math.max(...[primary, ...replicas].map((copy) => copy?.address.length ?? 0));
  const lineOf = (part: string, copy: CopySummary, words: string) =>
    `  ${paint.dim(part)}  ${copy.address.padEnd(width)}  ${words}`;
  return [
    `${paint.bold(`shard ${id}`)}   ${slots}, epoch ${epoch}${resizeNote(id, resize)}`,
    primary === undefined
      ? `  ${paint.bad(noPrimary)}`
      : lineOf('primary', primary, writesWords(writes, paint)),
    ...replicas.map((replica) => lineOf('replica', replica, replicaWords(replica, paint))),
  ];
}

function writesWords(writes: ShardSummary['writes'], paint: Paint): string {
  if (writes === 'yes') return paint.good('accepts writes');
  if (writes === 'paused') return 'pauses writes to move slots';
  return writes === 'no' ? paint.bad('does not accept writes') : paint.warn('does not answer');
}

function replicaWords({ isHere, isInSync, lagMs }: CopySummary, paint: Paint): string {
  if (!isHere) return paint.warn(isInSync ? 'does not answer, was in sync' : 'missing');
  const lag =
    lagMs === undefined ? (isInSync ? '' : ', copying the data') : `, ${Math.round(lagMs)} ms behind`;
  return `${isInSync ? paint.good('in sync') : paint.warn('not in sync')}${lag}`;
}

function nodeLines({ nodes, version }: ClusterSummary, columns: number): string[] {
  const addresses = (part: NodeSummary['part']) =>
    nodes
      .filter((node) => node.part === part)
      .map(({ address }) => address)
      .join(', ');
  const voters = nodes
    .filter(({ isVoter }) => isVoter)
    .map(({ address, isLeader }) => `${address}${isLeader ? ' (leader)' : ''}`);
  const rows: [label: string, addresses: string, note: string][] = [
    ['voters', voters.join(', '), ''],
    ['witness', addresses('witness'), ''],
    ['spare', addresses('spare'), ': not assigned to a shard'],
    [
      'others',
      addresses('stranger'),
      version === 0 ? ': waiting for the other nodes' : ': not in the cluster yet',
    ],
    ...nodes
      .filter(({ isHere }) => !isHere)
      .map(({ address, problem }): [string, string, string] => ['missing', address, `: ${problem}`]),
  ];
  return rows
    .filter(([, addresses]) => addresses !== '')
    .map(([label, addresses, note]) => row(label, addresses + note, columns));
}

function row(label: string, text: string, columns: number): string {
  return wrapped(text, columns, ' '.repeat(10), label.padEnd(10));
}
