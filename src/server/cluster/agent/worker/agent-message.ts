/**
 * Validates the messages of other agents field by field, including all limits. A message looks like this:
 *
 *   {"life":"7-9f3a01c2","cluster":"c1","body":{"kind":"swim/ping", ...}}
 *
 * A well-formed message may still be impossible, such as one from a second leader of the same term. It would break an
 * invariant and thereby stop the node, so such messages are dropped too. Losing a message is always safe.
 */
import type { AgentMessage, Claim, MemberState } from '../../../../cluster/index.js';
import {
  aBoolean,
  aNumber,
  applyDiff,
  byKind,
  fields,
  type Incarnation,
  isIncarnation,
  isNodeId,
  isRefusal,
  list,
  MAX_SHARDS,
  MAX_TOPOLOGY_NODES,
  MAX_VOTERS,
  nodeFields,
  nodeProblems,
  optional,
  type Refusal,
  readChange,
  readData,
  readDiff,
  readTopology,
  type Schema,
  type Topology,
  textOfAtMost,
} from '../../../../topology/index.js';

export interface Envelope {
  readonly life: Incarnation;
  /** Undefined while the sender belongs to no cluster. */
  readonly cluster: string | undefined;
  readonly body: AgentMessage;
}

/** A full exchange lists every node that was ever heard of (MAX_MEMBERS of membership.ts). */
const MAX_CLAIMS = 4 * MAX_TOPOLOGY_NODES + 1;
/** One proposal may plan all shards. */
const MAX_CHANGES = MAX_SHARDS;
/** The voters of a value and of its base. */
const MAX_VOTER_SETS = 4;
const MAX_REASON_LENGTH = 4_000;

type Of<K extends AgentMessage['kind']> = AgentMessage & { readonly kind: K };
type Content = Of<'register/publish'>['content'];

const aCount: Schema<number> = (value, at, problems) => {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value + 0;
  problems.push(`${at} is not an integer of 0 or more`);
  return 0;
};

function aText(isValid: (text: string) => boolean, name: string): Schema<string> {
  const short = textOfAtMost(100);
  return (value, at, problems) => {
    const text = short(value, at, problems);
    if (!isValid(text)) problems.push(`${at} is not ${name}`);
    return text;
  };
}

function oneOf<T extends string>(...words: readonly T[]): Schema<T> {
  return (value, at, problems) => {
    const word = words.find((one) => one === value);
    if (word === undefined) problems.push(`${at} is not one of ${words.join(', ')}`);
    return word as T;
  };
}

/** Turns a function that does its own validation into a schema. */
function readBy<T extends object>(read: (value: unknown) => T | Refusal): Schema<T> {
  return (value, at, problems) => {
    const result = read(value);
    if (!isRefusal(result)) return result;
    problems.push(`${at}: ${result.refused}`);
    return value as T;
  };
}

const aNodeId = aText(isNodeId, 'a node id');
const aLife = aText(isIncarnation, 'an incarnation');
const why = textOfAtMost(MAX_REASON_LENGTH);
const position = fields<{ readonly term: number; readonly version: number }>({
  term: aCount,
  version: aCount,
});
const committed = optional(position);
const accepted = optional(position);
const base = fields<Of<'register/publish'>['base']>({
  version: aCount,
  voterSets: list(list(aNodeId, MAX_VOTERS), MAX_VOTER_SETS),
});
const content = byKind<Content>({
  whole: { value: readBy<Topology>(readTopology) },
  patch: { of: aCount, diff: readBy(readDiff) },
});
const leader = optional(
  fields<{ readonly node: string; readonly term: number }>({ node: aNodeId, term: aCount }),
);
const outcome = byKind<Of<'register/outcome'>['outcome']>({
  done: { version: aCount },
  refused: { version: aCount, why },
  'not-leader': { leader },
  unknown: { why },
});

interface ReadClaim extends Omit<Claim, 'by' | 'isHung'> {
  readonly by: string | undefined;
  readonly isHung: boolean | undefined;
}
const claimFields = fields<ReadClaim>({
  ...nodeFields,
  state: oneOf<MemberState>('alive', 'suspect', 'dead', 'left'),
  assertion: aCount,
  by: optional(aNodeId),
  isHung: optional(aBoolean),
});
const claim: Schema<Claim> = (value, at, problems) => {
  const { by, isHung, ...claimed } = claimFields(value, at, problems);
  if (problems.length === 0) problems.push(...nodeProblems(claimed));
  return { ...claimed, ...(by !== undefined && { by }), ...(isHung === true && { isHung }) };
};
const news = list(claim, MAX_CLAIMS);

const shardEpoch = fields<{ readonly shard: number; readonly epoch: number }>({
  shard: aCount,
  epoch: aCount,
});
const ofPrimary = { shard: aCount, epoch: aCount, incarnation: aLife };
const asked = { ...ofPrimary, voterVersion: aCount, leaseMs: aNumber, sentAtMs: aNumber };

const body = byKind<AgentMessage>({
  'swim/ping': { sequence: aCount, life: aLife, news },
  'swim/ack': { sequence: aCount, life: aLife, news },
  'swim/ask': { sequence: aCount, target: aNodeId, life: aLife, news },
  'swim/nack': { sequence: aCount, news },
  'swim/gossip': { news },
  'swim/exchange': { isAnswer: aBoolean, news },
  'register/pre-vote': { committed, round: aCount, accepted },
  'register/pre-vote-answer': { committed, round: aCount, term: aCount, isGranted: aBoolean },
  'register/vote': { committed, term: aCount, accepted },
  'register/vote-answer': { committed, term: aCount, isGranted: aBoolean },
  'register/publish': { committed, position, base, content },
  'register/accepted': { committed, position },
  'register/needs-whole': { committed, position },
  'register/check': { committed, term: aCount, number: aCount },
  'register/check-answer': {
    committed,
    term: aCount,
    number: aCount,
    accepted,
    held: optional(position),
    report: fields({ lapsed: list(shardEpoch, MAX_SHARDS) }),
  },
  'register/outdated': { committed, term: aCount },
  'register/fetch': { committed },
  'register/committed': { committed, news: optional(fields({ base, content })), leader },
  'register/propose': {
    committed,
    proposer: aNodeId,
    term: aCount,
    id: aCount,
    changes: list(readBy(readChange), MAX_CHANGES),
  },
  'register/outcome': { committed, id: aCount, outcome },
  'register/stand': { committed, term: aCount },
  'lease/heartbeat': { ...asked, asksPromise: aBoolean },
  'lease/answer': {
    ...asked,
    isGranted: aBoolean,
    committedTerm: aCount,
    committedVersion: aCount,
    voterClockMs: aNumber,
  },
  'lease/release': ofPrimary,
  'lease/exit': { node: aNodeId, incarnation: aLife, primaryOf: optional(shardEpoch) },
});

const envelopeSchema = fields<Envelope>({
  life: aLife,
  cluster: optional(aText(isNodeId, 'a cluster id')),
  body,
});

export function readEnvelope(value: object): Envelope | Refusal {
  const envelope = readData(envelopeSchema, value, 'message');
  if (isRefusal(envelope)) return envelope;
  const contradiction = contradictionIn(envelope.body);
  return contradiction === undefined ? envelope : { refused: `${envelope.body.kind}: ${contradiction}` };
}

/** The facts that this node knows, and that a message must not contradict. */
export interface Known {
  readonly committed: Topology | undefined;
  readonly isLeader: boolean;
  readonly term: number;
}

/** Returns why the message cannot be true, given what this node knows, or undefined if it can. */
export function contradictionWith(message: AgentMessage, known: Known): string | undefined {
  if (message.kind === 'register/check' && known.isLeader && message.term === known.term)
    return `the sender claims to lead term ${message.term}, but this node is the leader of that term`;
  if (message.kind === 'register/publish') {
    if (known.isLeader && message.position.term === known.term)
      return `the sender claims to lead term ${message.position.term}, but this node is the leader of that term`;
    return contradictionInContent(message.content, known);
  }
  if (message.kind !== 'register/committed' || message.news === undefined) return undefined;
  const { base: of, content: value } = message.news;
  const isNewer = (message.committed?.version ?? 0) > (known.committed?.version ?? 0);
  if (isNewer && of.version < (known.committed?.version ?? 0))
    return `version ${message.committed?.version} was derived from version ${of.version}, but version ${known.committed?.version} is committed`;
  return contradictionInContent(value, known);
}

function contradictionInContent(
  value: Of<'register/publish'>['content'],
  { committed: known }: Known,
): string | undefined {
  if (value.kind === 'whole' || known?.version !== value.of) return undefined;
  const next = applyDiff(known, value.diff);
  return isRefusal(next) ? next.refused : undefined;
}

/** Returns how the message contradicts itself, or undefined if it does not. */
function contradictionIn(message: AgentMessage): string | undefined {
  if (message.kind === 'register/publish')
    return contradictionOf(message.position.version, message.base.version, message.content);
  if (message.kind !== 'register/committed' || message.news === undefined) return undefined;
  if (message.committed === undefined) return 'the announcement does not include a committed version';
  return contradictionOf(message.committed.version, message.news.base.version, message.news.content);
}

function contradictionOf(
  version: number,
  baseVersion: number,
  value: Of<'register/publish'>['content'],
): string | undefined {
  const stated = value.kind === 'whole' ? value.value.version : value.diff.to.version;
  if (stated !== version) return `version ${version} has a value of version ${stated}`;
  if (baseVersion >= version) return `version ${version} was derived from version ${baseVersion}`;
  if (value.kind === 'patch' && value.of !== value.diff.from.version)
    return `a patch for version ${value.of} has a diff from version ${value.diff.from.version}`;
  return undefined;
}
