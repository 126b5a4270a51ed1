/**
 * The rules by which two replies are compared. The default is `exact`. A scenario names another rule before a command
 * whose reply depends on a clock, a random choice, an undefined order or an id. No rule accepts a wrong type or
 * structure.
 */
import { decode, type Reply, show } from '../harness/frames.js';

/** Texts that always differ between servers, with the names that replace them, such as `['$id2', '17']`. */
export type Names = readonly (readonly [name: string, value: string])[];

/** The state of the scenario. */
export interface Context {
  readonly redisNames: Names;
  readonly nodeNames: Names;
  /** By how much the times of both servers may differ, as one of them may have been stopped for a while. */
  readonly slackMs: number;
}

export type Rule = (redis: readonly Buffer[], node: readonly Buffer[], context: Context) => boolean;

export const rules: Readonly<Record<string, Rule>> = {
  exact: each((redis, node) => redis.equals(node)),
  /** There is no reply to compare: the runner waits until CLIENT LIST shows the connection as blocked. */
  blocked: (redis, node) => redis.length === 0 && node.length === 0,
  /** The runner follows the cursor to its end, and lists each key or member once. */
  scan: each((redis, node) => redis.equals(node)),
  /** The reply to the last PING of a scenario. Any other reply was not expected by the scenario. */
  last: each((redis, node) => redis.equals(node) && redis.includes('and nothing else')),
  /** Arrays as sets (KEYS, SCAN, PUBSUB CHANNELS), and several frames in any order. */
  unordered: (redis, node) => allInAnyOrder(redis.map(decode)) === allInAnyOrder(node.map(decode)),
  /** Fields with their values, in any order. */
  pairs: each((redis, node) => sortedPairs(decode(redis)) === sortedPairs(decode(node))),
  /** Random members: the same structure, or the same error. */
  random: each((redis, node) =>
    decode(redis).type === '-' ? redis.equals(node) : shape(decode(redis)) === shape(decode(node)),
  ),
  /** Times in seconds, which are rounded. */
  'near-s': each((redis, node, { slackMs }) => near(decode(redis), decode(node), 1 + slackMs / 1000)),
  /** Times in milliseconds. */
  'near-ms': each((redis, node, { slackMs }) => near(decode(redis), decode(node), 1 + slackMs)),
  /** Only types and structure; values may differ. */
  shape: each((redis, node) => shape(decode(redis)) === shape(decode(node))),
  /** Ids and addresses of connections are replaced by their names first. */
  names: each(
    (redis, node, { redisNames, nodeNames }) => renamed(redis, redisNames) === renamed(node, nodeNames),
  ),
  /** Lines of MONITOR: the same, without their time. */
  monitor: each(
    (redis, node, { redisNames, nodeNames }) =>
      renamed(redis, redisNames).replace(monitorTime, '+') ===
      renamed(node, nodeNames).replace(monitorTime, '+'),
  ),
  /** CLIENT LIST and INFO: the same fields in the same order, and the same values where they are not measurements. */
  clients: each(
    (redis, node, { redisNames, nodeNames }) =>
      clientFields(renamed(redis, redisNames)) === clientFields(renamed(node, nodeNames)),
  ),
};

/** Describes the difference, for messages. */
export function explain(redis: readonly Buffer[], node: readonly Buffer[]): string {
  const list = (frames: readonly Buffer[]) =>
    frames.map((frame) => show(frame, 600)).join(' then ') || '(nothing)';
  return `\n      redis:    ${list(redis)}\n      nuthatch: ${list(node)}`;
}

function each(rule: (redis: Buffer, node: Buffer, context: Context) => boolean): Rule {
  return (redis, node, context) =>
    redis.length === node.length && redis.every((frame, index) => rule(frame, node[index], context));
}

/** One frame as a set; several frames by all their shapes and values, since UNSUBSCRIBE counts down in any order. */
function allInAnyOrder(replies: readonly Reply[]): string {
  if (replies.length === 1) return canonical(replies[0]);
  return JSON.stringify([replies.map(shape).sort(), replies.flatMap(leaves).sort()]);
}

function sortedPairs(reply: Reply): string {
  const pairs = leaves(reply).flatMap((item, i, all) =>
    i % 2 === 0 ? [JSON.stringify([item, all[i + 1]])] : [],
  );
  return shape(reply) + pairs.sort().join();
}

function leaves(reply: Reply): string[] {
  return Array.isArray(reply.value)
    ? reply.value.flatMap((item: Reply) => leaves(item))
    : [String(reply.value)];
}

function canonical(reply: Reply): string {
  if (!Array.isArray(reply.value)) return `${reply.type}${JSON.stringify(reply.value)}`;
  return `${reply.type}[${reply.value.map(canonical).sort().join()}]`;
}

function near(redis: Reply, node: Reply, tolerance: number): boolean {
  if (redis.type !== node.type) return false;
  if (Array.isArray(redis.value)) {
    const other = node.value;
    if (!Array.isArray(other) || other.length !== redis.value.length) return false;
    return redis.value.every((item, index) => near(item, other[index], tolerance));
  }
  const [a, b] = [Number(redis.value), Number(node.value)];
  if (Number.isNaN(a) || Number.isNaN(b)) return redis.value === node.value;
  // Nodes keep times in doubles, which beyond 2^53 ms are whole numbers of 2 to 1,024 ms.
  const rounding = a > Number.MAX_SAFE_INTEGER ? 2 * a * Number.EPSILON : 0;
  return redis.value === node.value || (a > 0 && b > 0 && Math.abs(a - b) <= tolerance + rounding);
}

function shape(reply: Reply): string {
  if (reply.value === null) return `${reply.type}null`;
  return Array.isArray(reply.value) ? `${reply.type}[${reply.value.map(shape).join()}]` : reply.type;
}

function renamed(frame: Buffer, names: Names): string {
  let text = JSON.stringify(decode(frame));
  // The longest first, since an id may be the beginning of an address.
  for (const [name, value] of [...names].sort(([, a], [, b]) => b.length - a.length))
    text = text.replace(new RegExp(`(?<![0-9])${value}(?![0-9])`, 'g'), name);
  return text;
}

const measured =
  /\b(age|idle|qbuf|qbuf-free|argv-mem|multi-mem|rbs|rbp|obl|oll|omem|tot-mem|fd|events|laddr)=[^ ]*/g;

const monitorTime = /\d+\.\d{6} (?=\[)/;

/** Fields that Redis has since 7.2. */
const newer = / lib-name=\S* lib-ver=[^ \\]*/g;

function clientFields(text: string): string {
  return text.replace(newer, '').replace(measured, '$1');
}
