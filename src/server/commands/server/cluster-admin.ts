/** CLUSTER INIT, STATUS and HANDOVER, which are not in Redis. They reply when the work is done. */
import type { ReplyWriter, SubcommandName } from '../../../resp/index.js';
import type { ClusterAdmin } from '../../cluster/cluster-admin.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { integerArgument, textsFrom } from '../arguments.js';
import { fail } from '../reply.js';

type Answer = (out: ReplyWriter) => void;

export const clusterAdminHandlers = {
  'cluster|init'(session, request) {
    const shards = integerArgument(session, request, 2);
    if (shards === undefined) return;
    const replicas = integerArgument(session, request, 3);
    if (replicas === undefined) return;
    const addresses = textsFrom(request, 4);
    answerLater(session, async (admin) => okOr(await admin.begin({ shards, replicas, addresses })));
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
