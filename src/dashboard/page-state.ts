/**
 * What the dashboard's server sends to its page. The first message on a connection contains the whole state and all
 * samples. Later messages contain only the parts that have changed, and the new samples.
 *
 * All times are in milliseconds since 1970, by the clock of the server. No message contains a cached value.
 */

/** The charts cover this much time. */
export const HISTORY_MS = 15 * 60_000;

/** The page sets this header when it starts an action. A browser does not let other sites set it. */
export const ACTION_HEADER = 'x-nuthatch-action';

/** The server sets this header when it refuses a request, which tells its refusals from the errors of a proxy. */
export const REFUSAL_HEADER = 'x-nuthatch-refusal';

/**
 * Holds the percent-encoded key whose type the page asks for. Unlike a URL, a header stays out of the usual logs of
 * proxies, and other sites cannot set it.
 */
export const KEY_HEADER = 'x-nuthatch-key';

export type ActionName = 'killPrimary' | 'addShard';

export type Tone = 'good' | 'neutral' | 'warning' | 'bad';

export interface Message extends Partial<PageState> {
  readonly nowMs: number;
  readonly samples: readonly Sample[];
}

export interface PageState {
  readonly health: Health;
  /** It is null until a node has answered, and while the nodes have not formed a cluster. */
  readonly layout: Layout | null;
  /** The owner of every slot. It is separate from `layout`, because it is large and rarely changes. */
  readonly ring: readonly (readonly [first: number, last: number, shard: number])[];
  /** It is null if no node estimates its misses. */
  readonly forecast: MissForecast | null;
  readonly hot: HotKeysPanel;
  readonly prefixes: PrefixTable;
  readonly queries: QueriesPanel;
  /** These cover the same period as the rates of `prefixes`. */
  readonly lastMinute: HitRatios;
  /** Why the charts, or only the chart of latency, have no data. The strings are empty if nothing is wrong. */
  readonly gaps: { readonly charts: string; readonly latency: string };
  /** The newest event comes first. */
  readonly events: readonly EventView[];
  readonly notice: EventView | null;
  readonly actions: readonly ActionName[];
  readonly shopUrl: string | null;
}

export interface Health {
  readonly tone: Tone;
  /** One or two words, such as "Healthy". */
  readonly title: string;
  readonly sentence: string;
  readonly findings: readonly FindingView[];
  /** True if no node answers, so that the rest of the state is only what was last seen. */
  readonly isCutOff: boolean;
}

export interface FindingView {
  readonly level: 'wrong' | 'risky';
  /** In both strings, backticks enclose a command. */
  readonly what: string;
  readonly remedy: string;
}

export interface Layout {
  readonly isStandalone: boolean;
  /** A standalone node appears as one shard that owns all slots. */
  readonly shards: readonly ShardView[];
  readonly nodes: readonly NodeView[];
  readonly move: MoveView | null;
  /** The facts for the foot of the page, such as "Nuthatch 0.1.0". */
  readonly facts: readonly string[];
}

/** A few words on something that is happening to a shard, such as "Failing over". */
export interface ShardNote {
  readonly tone: Tone;
  readonly text: string;
}

export interface ShardView {
  readonly id: number;
  /** The shard's fraction of all slots, from 0 to 1. */
  readonly share: number;
  readonly tone: Tone;
  /** The most urgent note comes first. A healthy shard has none. */
  readonly notes: readonly ShardNote[];
  /** True for a few seconds after a failover. */
  readonly hasFailedOver: boolean;
  /** This field and the next two are null if they are not known. */
  readonly keys: number | null;
  readonly operations: number | null;
  /** The fraction of its memory limit that the primary uses. */
  readonly fullness: number | null;
}

export interface NodeView {
  readonly address: string;
  readonly host: string;
  readonly port: number;
  readonly zone: string;
  readonly part: 'primary' | 'replica' | 'witness' | 'spare' | 'joining';
  readonly shard: number | null;
  /** A node is 'stopped' if it was shut down on purpose, and 'down' if it does not answer for any other reason. */
  readonly state: 'up' | 'syncing' | 'stopped' | 'down';
  /** A few words on each thing that is wrong with the node, such as "Reload refused". */
  readonly notes: readonly string[];
}

export interface MoveView {
  readonly source: number;
  readonly target: number;
  readonly ranges: readonly (readonly [first: number, last: number])[];
  /** How far the whole move has come, from 0 to 1. The other fields describe only its current step. */
  readonly progress: number;
}

/** What other memory limits, and the other eviction policy, would do to the misses. */
export interface MissForecast {
  /** The curve of the policy in use comes first. There is none if there is too little data. */
  readonly curves: readonly {
    readonly policy: string;
    /** `memory` is a multiple of the memory limit. */
    readonly points: readonly { readonly memory: number; readonly missRatio: number }[];
  }[];
  /** The most important sentence comes first. Backticks enclose a flag. */
  readonly sentences: readonly string[];
}

export interface HotKeysPanel {
  readonly keys: readonly HotKeyView[];
  /** Why keys are missing from the list, or an empty string. */
  readonly gap: string;
}

export interface HotKeyView {
  /** The key as printable text. Unprintable bytes are escaped, and the middle of a long key is left out. */
  readonly name: string;
  readonly db: number;
  readonly slot: number;
  /** Reads per second, including those that near caches have served. */
  readonly reads: number;
  readonly writes: number;
  readonly isHot: boolean;
  readonly tone: Tone;
  /** How the key's traffic is relieved, or what would relieve it. It is empty for a key that needs no relief. */
  readonly relief: string;
}

export interface PrefixTable {
  /** Each prefix is followed by the longer ones that it includes. */
  readonly rows: readonly PrefixRow[];
  /** The memory of all keys, without their copies on replicas. */
  readonly totalBytes: number;
  /** Sentences that say what is missing from the table. */
  readonly gaps: readonly string[];
}

export interface PrefixRow {
  /** The prefix as printable text, or a description in parentheses. */
  readonly name: string;
  /** The number of rows that include this one. */
  readonly depth: number;
  /** True if these keys are pushing out the others. */
  readonly isFlooding: boolean;
  /** True if these keys are the results of cached queries. */
  readonly holdsQueries?: boolean;
  readonly bytes: number;
  /** This field and the following ones are rates per second. */
  readonly hits: number;
  readonly misses: number;
  readonly evictions: number;
  readonly evictedBytes: number;
  readonly addedBytes: number;
}

export interface QueriesPanel {
  readonly followers: readonly FollowerView[];
  /** Why followers are missing, or an empty string. Backticks enclose code. */
  readonly gap: string;
}

/** The processes that follow one database through one cache. All strings are printable text that those processes have written. */
export interface FollowerView {
  /** The prefix of the cache, followed by the option `name`. */
  readonly name: string;
  /** The process that reads the log. It is null if none does. */
  readonly reader: string | null;
  readonly lagMs: number;
  /** The time that the counts cover. */
  readonly periodMs: number;
  /** False if the processes have only followed loaders, so that there are no statements to count. */
  readonly cachesQueries: boolean;
  readonly counts: SavingView;
  readonly problems: readonly string[];
  /** The reads that have reached the database most often. */
  readonly statements: readonly StatementView[];
  readonly processCount: number;
  /** If there are too many, this has the reader, the spare, and those with problems first. */
  readonly processes: readonly ProcessView[];
}

export interface SavingView {
  /** All statements of the application. The next four numbers add up to this one. */
  readonly statements: number;
  readonly served: number;
  readonly missed: number;
  readonly passed: number;
  /** Writes, and statements such as BEGIN. */
  readonly others: number;
  /** The statements that the library has sent for itself. */
  readonly own: number;
  /** It is negative if the database has received more statements than without the cache. */
  readonly netSaved: number;
}

export interface StatementView {
  readonly query: string;
  readonly served: number;
  readonly missed: number;
  readonly passed: number;
  /** Why it passes, or an empty string. */
  readonly reason: string;
}

export interface ProcessView {
  readonly name: string;
  readonly role: string;
  readonly lagMs: number;
  /** A few words on what is wrong with it, or an empty string. */
  readonly note: string;
  readonly counts: SavingView;
}

export interface EventView {
  readonly id: string;
  readonly atMs: number;
  readonly tone: Tone;
  readonly text: string;
}

export interface HitRatios {
  /** The hits in near caches and in nodes, as a fraction of all reads. */
  readonly hitRatio: number | null;
  /** The hits in near caches alone, as a fraction of all reads. It is null if none were reported. */
  readonly nearRatio: number | null;
}

/** One point of the charts. Rates are per second. A field is null if it could not be measured. */
export interface Sample extends HitRatios {
  readonly atMs: number;
  readonly operations: number | null;
  readonly medianUs: number | null;
  readonly p99Us: number | null;
  readonly usedBytes: number | null;
  readonly maxBytes: number | null;
  readonly evictions: number | null;
}

export const INITIAL_STATE: PageState = {
  health: {
    tone: 'neutral',
    title: 'Connecting',
    sentence: 'The dashboard is waiting for the first replies.',
    findings: [],
    isCutOff: false,
  },
  layout: null,
  ring: [],
  forecast: null,
  hot: { keys: [], gap: '' },
  prefixes: { rows: [], totalBytes: 0, gaps: [] },
  queries: { followers: [], gap: '' },
  lastMinute: { hitRatio: null, nearRatio: null },
  gaps: { charts: '', latency: '' },
  events: [],
  notice: null,
  actions: [],
  shopUrl: null,
};

/** Appends samples, and drops those that are too old. If the clock was set back, it also drops those from the future. */
export function withSamples(samples: readonly Sample[], added: readonly Sample[]): readonly Sample[] {
  if (added.length === 0) return samples;
  const oldestMs = added[added.length - 1].atMs - HISTORY_MS;
  return [...samples.filter(({ atMs }) => atMs < added[0].atMs), ...added].filter(
    ({ atMs }) => atMs >= oldestMs,
  );
}
