/** The subcommands of CLUSTER that manage a cluster, which are not in Redis. They reply when the work is done. */
import type { ReplyWriter, SubcommandName } from '../../../resp/index.js';
import type { ClusterAdmin } from '../../cluster/cluster-admin.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { integerArgument, textsFrom } from '../arguments.js';
import { errors, fail } from '../errors.js';

type Answer = (out: ReplyWriter) => void;

export const clusterAdminHandlers = {
  'cluster|init'(session, request) {
    const shards = integerArgument(session, request, 2);
    if (shards === undefined) return;
    const replicas = integerArgument(session, request, 3);
    if (replicas === undefined) return;
    const addresses = textsFrom(request, 4);
    let lease = {};
    if (request.count > 6 && request.is(request.count - 2, 'WRITELEASE')) {
      const writeLeaseMs = integerArgument(session, request, request.count - 1);
      if (writeLeaseMs === undefined) return;
      lease = { writeLeaseMs };
      addresses.length -= 2;
    }
    answerLater(session, async (admin) => okOr(await admin.begin({ shards, replicas, addresses, ...lease })));
  },

  'cluster|addshards'(session, request) {
    const count = integerArgument(session, request, 2);
    if (count === undefined) return;
    const copy = request.count === 3;
    if (!copy && (request.count > 4 || !request.is(3, 'NOCOPY'))) return fail(session, errors.syntax);
    answerLater(session, async (admin) => okOr(await admin.addShards(count, { copy })));
  },

  'cluster|removeshards'(session, request) {
    const copy = request.count === 3 || !request.is(request.count - 1, 'NOCOPY');
    const ids: number[] = [];
    for (let i = 2; i < request.count - (copy ? 0 : 1); i++) {
      const id = integerArgument(session, request, i);
      if (id === undefined) return;
      ids.push(id);
    }
    answerLater(session, async (admin) => okOr(await admin.removeShards(ids, { copy })));
  },

  'cluster|removenode'(session, request) {
    const node = request.text(2);
    answerLater(session, async (admin) => okOr(await admin.forget(node)));
  },

  'cluster|recover'(session, request) {
    const survivors = textsFrom(request, 2);
    answerLater(session, async (admin) => okOr(await admin.recover(survivors)));
  },

  'cluster|status'(session) {
    answerLater(session, async (admin) => {
      const text = JSON.stringify(await admin.status());
      return (out) => out.bulkText(text);
    });
  },

  'cluster|failover'({ out }) {
    out.error(
      'ERR nodes start failovers by themselves. To hand a shard over, send CLUSTER HANDOVER to its primary',
    );
  },

  'cluster|handover'(session, request) {
    const [to] = textsFrom(request, 2);
    answerLater(session, async (admin) => okOr(await admin.handOver(to)));
  },
} satisfies Partial<Record<SubcommandName<'cluster'>, Handler>>;

function okOr(problem: string | undefined): Answer {
  return (out) => (problem === undefined ? out.ok() : out.error(`ERR ${oneLine(problem)}`));
}

function oneLine(text: string): string {
  return text.replace(/\s+/g, ' ');
}

function answerLater(session: CommandSession, order: (admin: ClusterAdmin) => Promise<Answer>): undefined {
  const { node } = session;
  const { admin } = node;
  if (admin === undefined)
    return fail(session, 'ERR this node is in no cluster: start it with --cluster or --join');
  if (session.inExec)
    return fail(session, 'ERR this command takes long, so it is not allowed in a transaction');
  let answer: Answer | undefined;
  node.waits.block(session, {
    deadlineMs: Number.POSITIVE_INFINITY,
    isMuted: session.unmuted !== undefined,
    timeOut: ({ out }) => out.error('ERR the command is still being executed, and may take effect'),
    askAgain() {
      if (answer === undefined) return false;
      node.outbox.push(session);
      answer(session.out);
      return true;
    },
  });
  const answered = (done: Answer): void => {
    answer = done;
    node.beginEvent(undefined);
    node.waits.askAgain(session);
    node.endEvent();
  };
  order(admin).then(answered, (error: Error) =>
    answered((out) => out.error(`ERR ${oneLine(error.message)}`)),
  );
}
