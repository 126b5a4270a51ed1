/** What MOVED and ASK say. */
import { type ClientError, ReplyFailure } from '../../errors.js';

/** What Redis sends as host if nodes are reached by their host names, and this one has none. */
export const NAMELESS = '?';

export interface Redirection {
  /** Undefined: unknown. */
  readonly host: string | undefined;
  readonly port: number;
  /** ASK: only for the next command. */
  readonly isForNow: boolean;
}

/** `answering`: the host of the node that sent it, which an empty host stands for. */
export function redirectionOf(error: ClientError, answering: string): Redirection | undefined {
  if (!(error instanceof ReplyFailure)) return undefined;
  const isForNow = error.replyCode === 'ASK';
  if (!isForNow && error.replyCode !== 'MOVED') return undefined;
  const [, , address = ''] = error.reply.split(' ');
  const colon = address.lastIndexOf(':');
  const port = Number(address.slice(colon + 1));
  if (colon < 0 || !Number.isInteger(port)) return undefined;
  const host = address.slice(0, colon) || answering;
  return { host: host === NAMELESS ? undefined : host, port, isForNow };
}
