import type { CommandName, Request } from '../../../resp/index.js';
import { hasNoShard } from '../../cluster/replication/replication-section.js';
import { clusterErrors } from '../../cluster/serving/cluster-errors.js';
import type { Gate } from '../../cluster/serving/gate.js';
import { reply } from '../../connection/reply.js';
import type { BlockedCommand } from '../../connection/session.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { errors } from '../errors.js';
import { timeoutArgument } from './client.js';

const ON_REPLICA =
  'ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated.';
const OFF_CLUSTER = 'ERR this node is in no cluster, so it has no replicas: see docs/server/cluster.md';

export const replicationHandlers = {
  role(session) {
    const { out } = session;
    const { gate } = session.node;
    if (gate?.isReplica === true) {
      const { host = '', port = 0 } = gate.view?.own?.primary ?? {};
      return reply(out, ['slave', host, port, gate.isCaughtUp ? 'connected' : 'connect', gate.member.offset]);
    }
    // Sentinels list the primaries that they monitor here.
    if (hasNoShard(gate)) return reply(out, ['sentinel', []]);
    const followers = gate?.followers() ?? [];
    const replicas = followers.map(({ host, port, offset }) => [host, String(port), String(offset)]);
    reply(out, ['master', gate?.member.offset ?? 0, replicas]);
  },

  /** WAIT replicas milliseconds: waits until that many replicas have all earlier writes. */
  wait(session, request) {
    const { out, node } = session;
    const { gate } = node;
    const wanted = request.bigInteger(1);
    if (gate?.isReplica === true) return out.error(ON_REPLICA);
    if (wanted === undefined) return out.error(errors.notInteger);
    const timeoutMs = timeoutArgument(session, request, 2);
    if (timeoutMs === undefined) return;
    const offset = gate?.member.offset ?? 0;
    const count = (): number => gate?.replicaWaits.countAt(offset) ?? 0;
    if (wanted <= count() || session.inExec) return out.integer(count());
    const deadlineMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : node.clock.monotonicMs() + timeoutMs;
    const isMuted = session.unmuted !== undefined;
    const timeOut = (waiting: CommandSession): void => waiting.out.integer(count());
    if (gate === undefined) node.waits.block(session, { deadlineMs, isMuted, timeOut });
    else
      gate.replicaWaits.add(session, {
        deadlineMs,
        isMuted,
        timeOut,
        askAgain: askAgain(session, gate, wanted, count),
      });
  },

  replicaof: follow,
  slaveof: follow,

  failover(session, request) {
    const { out, node } = session;
    if (node.gate !== undefined) {
      out.error('ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.');
    } else if (request.count > 1 && request.is(1, 'ABORT')) {
      out.error('ERR No failover in progress.');
    } else {
      out.error('ERR FAILOVER requires connected replicas.');
    }
  },
} satisfies Partial<Record<CommandName, Handler>>;

function follow(session: CommandSession, request: Request): void {
  const { out, node } = session;
  if (node.gate !== undefined) out.error('ERR REPLICAOF not allowed in cluster mode.');
  else if (request.is(1, 'NO') && request.is(2, 'ONE')) out.ok();
  else out.error(OFF_CLUSTER);
}

/** After a change of role the writes may be lost. */
function askAgain(
  session: CommandSession,
  gate: Gate,
  wanted: bigint,
  count: () => number,
): NonNullable<BlockedCommand['askAgain']> {
  const { roleVersion } = gate;
  return () => {
    if (gate.roleVersion === roleVersion && count() < wanted) return false;
    session.node.outbox.push(session);
    if (gate.roleVersion === roleVersion) session.out.integer(count());
    else session.out.error(clusterErrors.roleChanged.text);
    return true;
  };
}
