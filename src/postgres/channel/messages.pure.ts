/**
 * The messages of the channel, which are part of the format `pg1`. One text has all that a process has sent to the same receivers in one
 * turn of its event loop:
 *
 *   ["2_3_5f0c…",{"kind":"flag","number":7,"flag":6,"entries":["16385"]},{"kind":"lease","askedMs":1250.5}]
 *
 * A process ignores the kinds that it does not know.
 */

/** These go to all processes. Each that holds a lease acknowledges those with a `number`. */
export type Broadcast =
  | { readonly kind: 'lease'; readonly askedMs: number }
  /** Renews the leases and the grants of these processes. Each has the time of its request. */
  | ({ readonly kind: 'renewals'; readonly askedMs: Readonly<Record<string, number>> } & GrantFacts)
  | { readonly kind: 'leave' }
  | { readonly kind: 'lower'; readonly flag: number }
  | Numbered;

export type Numbered =
  | {
      readonly kind: 'flag';
      readonly number: number;
      readonly flag: number;
      readonly entries: Names;
      readonly stands?: true;
    }
  /** Without `tags`, all results are dropped, and all grants end. `count` is the number of such messages by this sender so far. */
  | { readonly kind: 'tags'; readonly number: number; readonly count: number; readonly tags?: Names };

/** These go to one process. */
export type Reply =
  | { readonly kind: 'ack'; readonly number: number }
  | ({ readonly kind: 'grant'; readonly askedMs: number } & GrantFacts)
  | { readonly kind: 'renew'; readonly askedMs: number }
  /** A read is waiting for this standing flag. */
  | { readonly kind: 'ask'; readonly flag: number }
  /** A write is waiting for its confirmation, so the spare should look whether the reader is gone. */
  | { readonly kind: 'overdue' }
  | { readonly kind: 'confirm'; readonly text: string };

/** What the reader says with each grant. */
export interface GrantFacts {
  /** How many messages with tags it has sent. */
  readonly count: number;
  /** False if no flag is up in its process. */
  readonly hasFlags: boolean;
  /** False if no process runs followed loaders. */
  readonly hasLoaders: boolean;
}

export type Message = Broadcast | Reply;
type Names = readonly string[];

export function formatMessages(sender: string, messages: readonly Message[]): string {
  return JSON.stringify([sender, ...messages]);
}

/** @throws If another program has published the text. */
export function parseMessages(text: string): [sender: string, ...messages: Message[]] {
  const parsed = JSON.parse(text);
  if (typeof parsed[0] !== 'string' || !Array.isArray(parsed))
    throw new SyntaxError('The sender is missing.');
  return parsed as [string];
}
