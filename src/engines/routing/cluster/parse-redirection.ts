/** Parses MOVED and ASK replies. A cluster node sends these replies to redirect a command to another node. */
import { NAMELESS } from '../../drivers/redis/cluster-slots.js';
import { type ClientError, ReplyFailure } from '../../errors/errors.js';

export interface Redirection {
  /**
   * MOVED means that the slot belongs to the other node. ASK means that the slot is migrating, and that only this
   * command should go to the other node.
   */
  readonly kind: 'MOVED' | 'ASK';
  /** The host of the other node, or undefined if the reply does not name one. */
  readonly host: string | undefined;
  readonly port: number;
}

export function isMoved(error: unknown): boolean {
  return error instanceof ReplyFailure && error.replyCode === 'MOVED';
}

/** Returns undefined if the error is not a redirection. An empty host in the reply stands for `senderHost`. */
export function redirectionOf(error: ClientError, senderHost: string): Redirection | undefined {
  if (!(error instanceof ReplyFailure)) return undefined;
  const kind = error.replyCode;
  if (kind !== 'ASK' && kind !== 'MOVED') return undefined;
  const [, , address = ''] = error.reply.split(' ');
  const colon = address.lastIndexOf(':');
  const port = Number(address.slice(colon + 1));
  if (colon < 0 || !Number.isInteger(port)) return undefined;
  const host = address.slice(0, colon) || senderHost;
  return { kind, host: host === NAMELESS ? undefined : host, port };
}
