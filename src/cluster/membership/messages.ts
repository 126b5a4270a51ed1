/** The messages of the membership. All of them carry claims as `news`. */
import type { Incarnation, NodeId } from '../../topology/index.js';
import type { Claim } from './member.js';

export type SwimMessage =
  /** Is this incarnation of yours alive? */
  | {
      readonly kind: 'swim/ping';
      readonly sequence: number;
      readonly life: Incarnation;
      readonly news: readonly Claim[];
    }
  /** Yes. `sequence` is that of the ping or of the request. */
  | {
      readonly kind: 'swim/ack';
      readonly sequence: number;
      readonly life: Incarnation;
      readonly news: readonly Claim[];
    }
  /** Ping this node for me. */
  | {
      readonly kind: 'swim/ask';
      readonly sequence: number;
      readonly target: NodeId;
      readonly life: Incarnation;
      readonly news: readonly Claim[];
    }
  /** It did not answer me either. */
  | { readonly kind: 'swim/nack'; readonly sequence: number; readonly news: readonly Claim[] }
  | { readonly kind: 'swim/gossip'; readonly news: readonly Claim[] }
  /** All claims; the receiver answers with its own unless this is that answer. */
  | { readonly kind: 'swim/exchange'; readonly isAnswer: boolean; readonly news: readonly Claim[] };

/** Without the claims that `Membership` adds to each message. */
export type UnsentMessage = SwimMessage extends infer M
  ? M extends unknown
    ? Omit<M, 'news'>
    : never
  : never;

export function isSwimMessage(message: { readonly kind: string }): message is SwimMessage {
  return message.kind.startsWith('swim/');
}
