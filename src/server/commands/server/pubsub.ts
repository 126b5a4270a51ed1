import { Block } from '../../../base/index.js';
import type { CommandName, Request, SubcommandName } from '../../../resp/index.js';
import { reply } from '../../connection/reply.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { TimeLimit } from '../../dispatch/time-limit.js';
import type { SubscriptionKind } from '../../pubsub/pubsub.js';
import { patternArgument, textsFit, textsFrom } from '../arguments.js';
import { fail, subcommandSyntax } from '../errors.js';

export const pubsubHandlers = {
  subscribe: (session, request) => subscribe(session, request, 'channel'),
  psubscribe: (session, request) => subscribe(session, request, 'pattern'),
  ssubscribe: (session, request) => subscribe(session, request, 'shard'),
  unsubscribe: (session, request) => unsubscribe(session, request, 'channel'),
  punsubscribe: (session, request) => unsubscribe(session, request, 'pattern'),
  sunsubscribe: (session, request) => unsubscribe(session, request, 'shard'),
  publish: (session, request) => publish(session, request, 'channel'),
  spublish: (session, request) => publish(session, request, 'shard'),
} satisfies Partial<Record<CommandName, Handler>>;

export const pubsubSubcommandHandlers = {
  'pubsub|channels': (session, request) => listChannels(session, request, 'channel'),
  'pubsub|shardchannels': (session, request) => listChannels(session, request, 'shard'),
  'pubsub|numsub': (session, request) => countSubscribers(session, request, 'channel'),
  'pubsub|shardnumsub': (session, request) => countSubscribers(session, request, 'shard'),
  'pubsub|numpat': (session) => session.out.integer(session.node.pubsub.patternCount),
} satisfies Partial<Record<SubcommandName<'pubsub'>, Handler>>;

function publish(session: CommandSession, request: Request, kind: 'channel' | 'shard'): void {
  if (!textsFit(session, request, 1, 'channel', 2)) return;
  const { block, starts, lengths } = request;
  const [channelAt, channelLength] = [starts[1], lengths[1]];
  const [messageAt, messageLength] = [starts[2], lengths[2]];
  const publication = { block, channelAt, channelLength, messageAt, messageLength };
  const { pubsub, gate } = session.node;
  // Subscribers of a shard channel are at the primary of its slot, which is this node.
  if (kind === 'channel') gate?.member.forward(publication);
  session.out.integer(pubsub.publish(kind, publication));
}

function subscribe(session: CommandSession, request: Request, kind: SubscriptionKind): void {
  if (kind === 'shard' && session.inExec)
    session.out.error("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client");
  else if (textsFit(session, request, 1, kind === 'pattern' ? 'pattern' : 'channel'))
    for (let i = 1; i < request.count && !session.closed; i++)
      session.node.pubsub.subscribe(session, kind, request.text(i));
}

function unsubscribe(session: CommandSession, request: Request, kind: SubscriptionKind): void {
  const { pubsub, limits } = session.node;
  if (request.count === 1) pubsub.unsubscribeAll(session, kind);
  if (!textsFit(session, request, 1, kind === 'pattern' ? 'pattern' : 'channel')) return;
  for (let i = 1; i < request.count && limits.admitsReply(session, 0); i++)
    pubsub.unsubscribe(session, kind, request.text(i));
}

function listChannels(session: CommandSession, request: Request, kind: 'channel' | 'shard'): undefined {
  if (request.count > 3) return fail(session, subcommandSyntax(request));
  const pattern = request.count === 3 ? patternArgument(session, request, 2) : undefined;
  if (request.count === 3 && pattern === undefined) return;
  const limit = new TimeLimit(session);
  const found: string[] = [];
  for (const channel of session.node.pubsub.channels(kind)) {
    const name = Block.of(channel);
    if (
      pattern?.matches(name, 0, channel.length) !== false &&
      session.user.mayUseChannel(name, 0, channel.length)
    )
      found.push(channel);
    if (limit.isReachedAfter(channel.length))
      return fail(session, limit.error('PUBSUB', 'Use a simpler pattern.'));
  }
  reply(session.out, found);
}

function countSubscribers({ out, node }: CommandSession, request: Request, kind: 'channel' | 'shard'): void {
  const channels = textsFrom(request, 2);
  reply(
    out,
    channels.flatMap((channel) => [channel, node.pubsub.subscriberCount(kind, channel)]),
  );
}
