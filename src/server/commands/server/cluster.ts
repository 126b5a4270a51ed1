/** CLUSTER. Outside of a cluster a node answers as the only one with all slots, since some clients ask. */
import { BUS_PORT_OFFSET, keySlot, SLOT_COUNT } from '../../../base/index.js';
import type { Request, SubcommandName } from '../../../resp/index.js';
import type { Ref } from '../../../store/index.js';
import { clusterState } from '../../cluster/serving/cluster-info.js';
import { ownShardId } from '../../cluster/serving/cluster-replies.js';
import { nodeIdOf } from '../../cluster/serving/topology-view.js';
import { reply } from '../../connection/reply.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { TimeLimit } from '../../dispatch/time-limit.js';
import { integerArgument } from '../arguments.js';
import { isListed, replyKeys } from '../data/values.js';
import { errors } from '../errors.js';

const LAST_SLOT = SLOT_COUNT - 1;

export const clusterHandlers = {
  'cluster|slots'(session) {
    const { out, node } = session;
    if (node.gate !== undefined) return node.gate.replies.slots(out);
    reply(out, [[0, LAST_SLOT, [addressFor(session), node.port, node.nodeId, {}]]]);
  },

  'cluster|shards'(session) {
    const { out, node } = session;
    if (node.gate !== undefined) return node.gate.replies.shards(out);
    const [id, port, ip] = [node.nodeId, node.port, addressFor(session)];
    const own = { id, port, ip, endpoint: ip, role: 'master', 'replication-offset': 0, health: 'online' };
    reply(out, [{ slots: [0, LAST_SLOT], nodes: [own] }]);
  },

  'cluster|nodes'(session) {
    const { node } = session;
    if (node.gate !== undefined) return node.gate.replies.nodes(session.out);
    // Nothing listens on the bus port.
    const address = `${addressFor(session)}:${node.port}@${node.port + BUS_PORT_OFFSET}`;
    session.out.verbatim('txt', `${node.nodeId} ${address} myself,master - 0 0 1 connected 0-${LAST_SLOT}\n`);
  },

  'cluster|info'(session) {
    const fields = clusterState(session.node.gate);
    const text = Object.entries(fields).map(([name, value]) => `${name}:${value}\r\n`);
    session.out.verbatim('txt', text.join(''));
  },

  'cluster|myid': ({ out, node }) =>
    out.bulkText(node.gate === undefined ? node.nodeId : nodeIdOf(node.gate.member.self.node)),

  'cluster|myshardid': ({ out, node }) =>
    out.bulkText(node.gate === undefined ? node.shardId : ownShardId(node.gate.member.self, node.gate.view)),

  'cluster|keyslot'(session, request) {
    session.out.integer(keySlot(request.block, request.starts[2], request.lengths[2]));
  },

  'cluster|countkeysinslot'(session, request) {
    const slot = integerArgument(session, request, 2);
    if (slot === undefined) return;
    if (slot < 0 || slot > LAST_SLOT) return session.out.error('ERR Invalid slot');
    let count = 0;
    const isDone = walkSlot(session, slot, () => {
      count++;
      return true;
    });
    if (isDone) session.out.integer(count);
  },

  'cluster|getkeysinslot'(session, request) {
    const slot = integerArgument(session, request, 2);
    if (slot === undefined) return;
    const limit = integerArgument(session, request, 3);
    if (limit === undefined) return;
    if (slot < 0 || slot > LAST_SLOT || limit < 0)
      return session.out.error('ERR Invalid slot or number of keys');
    writeKeys(session, slot, limit);
  },

  'cluster|replicas': replicasOf,
  'cluster|slaves': replicasOf,

  'cluster|links'({ out, node }) {
    if (node.gate === undefined) out.array(0);
    else node.gate.replies.links(out);
  },

  'cluster|topology'(session, request) {
    const { out, node } = session;
    if (request.count > 3 || (request.count === 3 && !request.is(2, 'PUSH'))) out.error(errors.syntax);
    else if (request.count === 2 && node.gate === undefined) out.nil();
    else if (request.count === 2) node.gate?.replies.topology(out);
    else if (session.protocol !== 3) out.error('ERR pushes need RESP3: say HELLO 3 first');
    else {
      // The current version, 0 for none; newer ones are pushed.
      node.gate?.subscribers.add(session);
      out.integer(node.gate?.view?.topology.version ?? 0);
    }
  },
} satisfies Partial<Record<SubcommandName<'cluster'>, Handler>>;

/** The host by which the client has reached this node. */
function addressFor(session: CommandSession): string {
  const end = session.localAddress.lastIndexOf(':');
  return session.localAddress.slice(0, end).replace(/^\[|\]$/g, '');
}

function replicasOf({ out, node }: CommandSession, request: Request): void {
  const id = request.text(2);
  const known = id === node.nodeId ? [] : undefined;
  const replicas = node.gate === undefined ? known : node.gate.replies.replicasOf(id);
  if (replicas === undefined) out.error(`ERR Unknown node ${id}`);
  else reply(out, replicas);
}

/**
 * Visits the keys of a slot until `visit` returns false. Scans all keys, since there is no list per slot. Returns false
 * after an error reply.
 */
function walkSlot(session: CommandSession, slot: number, visit: (ref: Ref) => boolean): boolean {
  const { node, out } = session;
  const limit = new TimeLimit(session);
  let wantsMore = true;
  const isWanted = (one: number): boolean => one === slot;
  const visitWanted = (ref: Ref): void => {
    if (isListed(session, ref)) wantsMore &&= visit(ref);
  };
  let cursor = 0;
  do cursor = node.store.scanSlots(cursor, isWanted, visitWanted);
  while (cursor !== 0 && wantsMore && !limit.isReachedAfter(0));
  if (cursor === 0 || !wantsMore) return true;
  out.error(limit.error('The search for the keys of the slot', 'Use SCAN and CLUSTER KEYSLOT instead.'));
  return false;
}

function writeKeys(session: CommandSession, slot: number, count: number): void {
  const { store, limits } = session.node;
  const found: Ref[] = [];
  let bytes = 0;
  const add = (ref: Ref): boolean => {
    bytes += store.keyLength(ref);
    return found.push(ref) < count;
  };
  if (count > 0 && !walkSlot(session, slot, add)) return;
  if (limits.admitsReply(session, bytes)) replyKeys(session, found);
}
