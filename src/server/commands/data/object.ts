import { Kind } from '../../../collections/index.js';
import { parseBigInteger, type SubcommandName } from '../../../resp/index.js';
import type { Ref } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { integerArgument } from '../arguments.js';
import { errors } from '../errors.js';
import { MAX_DECIMAL_LENGTH } from './decimal.js';
import { peekKey, scratch } from './values.js';

/** Longer strings have the encoding `raw` in Redis. */
const MAX_EMBEDDED_LENGTH = 44;
const MAX_USE_COUNTER = 255;

export const objectHandlers = {
  /** As in Redis. Here all values are stored alike. */
  'object|encoding'(session, request) {
    const ref = peekKey(session, request, 2);
    if (ref === 0) session.out.nil();
    else session.out.bulkText(encodingOf(session, ref));
  },

  'object|refcount'(session, request) {
    if (peekKey(session, request, 2) === 0) session.out.nil();
    else session.out.integer(1);
  },

  /** For tools that look for hot keys with it, such as `redis-cli --hotkeys`. */
  'object|freq'(session, request) {
    const { out, node, db } = session;
    const { block, starts, lengths } = request;
    if (peekKey(session, request, 2) === 0) out.nil();
    else if (node.hotKeys.topK === 0) out.error(errors.objectFrequency);
    else out.integer(useCounter(node.hotKeys.operationsOf(db, block, starts[2], lengths[2])));
  },

  'object|idletime'(session, request) {
    const ref = peekKey(session, request, 2);
    if (ref === 0) session.out.nil();
    else if (session.node.store.eviction === 's3fifo') session.out.error(errors.objectIdleTime);
    else session.out.integer(Math.floor(session.node.store.idleMs(ref) / 1000));
  },

  'object|help'(session) {
    session.out.array(OBJECT_HELP.length);
    for (const line of OBJECT_HELP) session.out.simple(line);
  },
} satisfies Record<SubcommandName<'object'>, Handler>;

export const memoryUsageHandlers = {
  'memory|usage'(session, request) {
    const { out, node } = session;
    for (let i = 3; i < request.count; i += 2) {
      if (!request.is(i, 'SAMPLES') || i + 1 === request.count) return out.error(errors.syntax);
      // The size is exact, so nothing is sampled.
      const samples = integerArgument(session, request, i + 1);
      if (samples === undefined) return;
      if (samples < 0) return out.error(errors.syntax);
    }
    const ref = peekKey(session, request, 2);
    if (ref === 0) out.nil();
    else out.integer(node.store.entryBytes(ref));
  },
} satisfies Partial<Record<SubcommandName<'memory'>, Handler>>;

/** What the counter of Redis' LFU would be: 10 for 100 uses in the last minute, 255 for a million. */
function useCounter(usesPerSecond: number): number {
  return Math.min(MAX_USE_COUNTER, Math.round(Math.sqrt(12 * usesPerSecond)));
}

function encodingOf(session: CommandSession, ref: Ref): string {
  const { store, collections } = session.node;
  const kind = collections.kindOf(ref);
  if (kind !== undefined) return kind === Kind.SORTED_SET ? 'skiplist' : 'hashtable';
  const length = store.valueLength(ref);
  if (length > MAX_EMBEDDED_LENGTH) return 'raw';
  if (length > MAX_DECIMAL_LENGTH) return 'embstr';
  store.copyValue(ref, 0, length, scratch, 0);
  return parseBigInteger(scratch, 0, length) === undefined ? 'embstr' : 'int';
}

const OBJECT_HELP = [
  'OBJECT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:',
  'ENCODING <key>',
  '    Return the kind of internal representation used in order to store the value',
  '    associated with a <key>.',
  'FREQ <key>',
  '    Return the access frequency index of the <key>. The returned integer is',
  '    proportional to the logarithm of the recent access frequency of the key.',
  'IDLETIME <key>',
  '    Return the idle time of the <key>, that is the approximated number of',
  '    seconds elapsed since the last access to the key.',
  'REFCOUNT <key>',
  '    Return the number of references of the value associated with the specified',
  '    <key>.',
  'HELP',
  '    Prints this help.',
];
