/**
 * Keyspace notifications as in Redis 7.0, for the subscribers of this node.
 *
 * They are queued until the end of the event, because publishing may close a subscriber while the store or a reply is
 * incomplete. Nothing is queued without subscribers.
 */
import { type Block, byteString } from '../../base/index.js';

/** The classes of `notify-keyspace-events`, in the order of Redis. */
const letters = ['g', '$', 'l', 's', 'h', 'z', 'x', 'e', 't', 'd', 'n', 'K', 'E', 'm'] as const;
type Letter = (typeof letters)[number];
/** The letter A. */
const ALL: readonly Letter[] = ['g', '$', 'l', 's', 'h', 'z', 'x', 'e', 't', 'd'];

const classes = {
  del: 'g',
  expire: 'g',
  persist: 'g',
  rename_from: 'g',
  rename_to: 'g',
  move_from: 'g',
  move_to: 'g',
  copy_to: 'g',
  set: '$',
  setrange: '$',
  append: '$',
  incrby: '$',
  incrbyfloat: '$',
  setbit: '$',
  hset: 'h',
  hdel: 'h',
  hincrby: 'h',
  hincrbyfloat: 'h',
  sadd: 's',
  srem: 's',
  spop: 's',
  sunionstore: 's',
  sinterstore: 's',
  sdiffstore: 's',
  zadd: 'z',
  zincr: 'z',
  zrem: 'z',
  zremrangebyrank: 'z',
  zremrangebyscore: 'z',
  zpopmin: 'z',
  zpopmax: 'z',
  expired: 'x',
  evicted: 'e',
  keymiss: 'm',
  new: 'n',
} as const satisfies Record<string, Letter>;

export type KeyEventName = keyof typeof classes;

interface KeyEvent {
  readonly name: KeyEventName;
  readonly db: number;
  readonly key: string;
}

export interface KeyEventPublisher {
  readonly hasSubscribers: boolean;
  /** `publish` must be called after the current event. */
  publishSoon(): void;
}

/** A subscriber with the usual output limit is closed before it receives half of that. */
const MAX_QUEUED_BYTES = 64 * 2 ** 20;
/** Approximately, without the key. */
const EVENT_BYTES = 64;

/** Describes the valid values of `notify-keyspace-events`, for the help and for errors. */
export const EVENT_CLASSES_FORM = `a combination of the letters A${letters.join('')}, such as Ex`;

export function areEventClasses(text: string): boolean {
  return classesIn(text) !== undefined;
}

export class KeyEvents {
  publisher: KeyEventPublisher | undefined;
  isOn = false;
  /** The queue was full, as when one command removes very many keys. */
  dropped = 0;
  readonly #maxQueuedBytes: number;
  #classes: ReadonlySet<Letter> = new Set();
  #queue: KeyEvent[] = [];
  #queuedBytes = 0;

  constructor(maxQueuedBytes = MAX_QUEUED_BYTES) {
    this.#maxQueuedBytes = maxQueuedBytes;
  }

  /** Redis omits `n` after `A`. */
  get text(): string {
    const wanted = this.#classes;
    const isAll = ALL.every((letter) => wanted.has(letter));
    const omitted: readonly Letter[] = isAll ? [...ALL, 'n'] : [];
    const rest = letters.filter((letter) => wanted.has(letter) && !omitted.includes(letter));
    return `${isAll ? 'A' : ''}${rest.join('')}`;
  }

  /** Returns a function that applies the letters, or undefined if one is unknown. */
  parse(text: string): (() => void) | undefined {
    const wanted = classesIn(text);
    if (wanted === undefined) return undefined;
    return () => {
      this.#classes = wanted;
      this.isOn = wanted.has('K') || wanted.has('E');
    };
  }

  wants(name: KeyEventName): boolean {
    return this.isOn && this.#classes.has(classes[name]) && this.publisher?.hasSubscribers === true;
  }

  notify(name: KeyEventName, db: number, block: Block, at: number, length: number): void {
    if (!this.wants(name)) return;
    if (this.#queuedBytes + length > this.#maxQueuedBytes) {
      this.dropped++;
      return;
    }
    this.#queuedBytes += EVENT_BYTES + length;
    this.#queue.push({ name, db, key: byteString(block, at, length) });
    if (this.#queue.length === 1) this.publisher?.publishSoon();
  }

  publish(send: (channel: string, message: string, key: string) => void): void {
    if (this.#queue.length === 0) return;
    const queue = this.#queue;
    this.#queue = [];
    this.#queuedBytes = 0;
    for (const { name, db, key } of queue) {
      if (this.#classes.has('K')) send(`__keyspace@${db}__:${key}`, name, key);
      if (this.#classes.has('E')) send(`__keyevent@${db}__:${name}`, key, key);
    }
  }
}

function classesIn(text: string): Set<Letter> | undefined {
  const wanted = new Set<Letter>();
  for (const letter of text.replaceAll('A', ALL.join(''))) {
    const known = letters.find((one) => one === letter);
    if (known === undefined) return undefined;
    wanted.add(known);
  }
  return wanted;
}
