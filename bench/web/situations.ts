/** The situations of the web benchmark. Most of them differ from the standard one in a single respect. */

export interface Workload {
  readonly processes: number;
  readonly connections: number;
  readonly keys: number;
  /** Whether all keys are equally popular. Otherwise, they have a Zipf distribution. */
  readonly isUniform: boolean;
  /** The file whose keys replace the distribution, if any. */
  readonly trace: string | undefined;
  readonly valueKb: number;
  /** Whether the loader queries PostgreSQL. Otherwise, it costs almost nothing. */
  readonly hasPostgres: boolean;
  /** One request in this many invalidates a key. With 0, none does. */
  readonly deleteEvery: number;
  /** Whether a request awaits each read before it starts the next. Otherwise, it uses `Promise.all`. */
  readonly isSequential: boolean;
  /** The time that is added to each round trip to the cache server. With 0, there is no proxy. */
  readonly distanceMs: number;
  /** The fixed rate of requests. Without it, each connection sends as fast as it is answered. */
  readonly perSecond: number | undefined;
  /** The Node.js that runs the application and the Nuthatch node, if it is not the one that runs the benchmark. */
  readonly node: string | undefined;
}

export interface Situation {
  readonly label: string;
  /** Returns what differs from the standard workload. */
  readonly change?: (standard: Workload) => Partial<Workload>;
  /** The option that the situation cannot run without. */
  readonly needs?: 'trace' | 'node';
  /** This is set if the situation only counts events, so that it needs neither compiled code nor several sets. */
  readonly isBrief?: boolean;
  /** This is set if a set takes long to warm up. The situation then gets two thirds of the sets. */
  readonly isSlow?: boolean;
}

const distant = ({ distanceMs }: Workload) => ({
  processes: 4,
  connections: 16,
  isSequential: true,
  distanceMs: distanceMs || 0.8,
});

const table = {
  standard: { label: 'one process' },
  production: {
    label: 'four processes and PostgreSQL',
    change: () => ({ processes: 4, hasPostgres: true }),
    needs: 'node',
    isSlow: true,
  },
  'reads-only': { label: 'no deletes', change: () => ({ deleteEvery: 0 }) },
  trace: { label: 'the keys of a real site', needs: 'trace' },
  large: { label: 'values of 16 KB', change: () => ({ valueKb: 16 }), isSlow: true },
  lone: { label: 'a lone caller', change: () => ({ connections: 1 }) },
  uniform: {
    label: '150,000 uniform keys',
    change: ({ keys }) => ({ keys: 15 * keys, isUniform: true }),
    isSlow: true,
  },
  deletes: { label: 'a delete in every request', change: () => ({ deleteEvery: 1 }) },
  processes: { label: 'four processes', change: () => ({ processes: 4 }), isSlow: true },
  distant: { label: 'four distant processes at full load', change: distant, isSlow: true },
  paced: {
    label: 'four distant processes at a fixed rate',
    change: (standard) => ({ ...distant(standard), perSecond: standard.perSecond ?? 600 }),
    isSlow: true,
  },
  killed: { label: 'a killed process', change: () => ({ processes: 2 }), isBrief: true },
  'short-lived': { label: 'a short-lived process', isBrief: true },
} satisfies Record<string, Situation>;

export type SituationName = keyof typeof table;
export const situations: Readonly<Record<SituationName, Situation>> = table;
export const situationNames = Object.keys(situations) as SituationName[];
