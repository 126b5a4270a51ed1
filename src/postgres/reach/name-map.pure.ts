/**
 * A graph of what each use of a name can set off. A *step* is a verb and an OID, such as 'update 16385'. Every table has these steps:
 *
 *   rekey ──> update ──> store ──> change     rekey    an update that may assign a column to which a foreign key refers
 *             insert ──────^         ^        store    evaluates defaults, checks, generated columns and index expressions
 *             delete ────────────────┘        change   rows of the table may differ afterwards
 *
 * The others are 'read' for views and policies, 'call' for functions, and 'always'. reach-query.ts supplies the links between
 * different objects. A name without a schema means all objects of that name, so the map holds for every role and search path.
 */
import { tokenize } from '../analysis/tokens.pure.js';
import { type Effect, type Mention, type Target, Uses } from './uses.pure.js';
import { keyOf, Words } from './words.pure.js';

interface Named {
  readonly oid: string;
  readonly schema: string;
  readonly name: string;
  /** The argument with which a function can be called like a column. */
  readonly argument?: 'none' | 'scalar' | 'row';
}

/** The result of `reachQuery`. */
interface MapRows {
  readonly relations: readonly Named[];
  readonly functions: readonly Named[];
  readonly published: readonly string[];
  /** The columns whose updates cascade. */
  readonly referenced: readonly { oid: string; name: string }[];
  readonly links: readonly { step: string; next: string }[];
  readonly code: readonly { step: string; language: string; source: string }[];
  /** What cannot be followed. For a function, the name is that of its language. */
  readonly opaque: readonly { step: string; kind: 'function' | 'rule' | 'foreign table'; name: string }[];
}

/** What a step does directly. */
export interface Outcome {
  readonly next: readonly string[];
  readonly effects?: Iterable<Effect>;
  /** See `Reach.unclear`. */
  readonly unclear?: string | undefined;
}

const NEXT_VERB: Readonly<Record<string, string | undefined>> = {
  rekey: 'update',
  update: 'store',
  insert: 'store',
  store: 'change',
  delete: 'change',
};

export class NameMap {
  readonly published: ReadonlySet<string>;
  readonly #named: Record<Mention['verb'], Map<string, Named[]>>;
  readonly #functions: Map<string, Named[]>;
  readonly #referenced: Map<string, MapRows['referenced']>;
  readonly #links: Map<string, MapRows['links']>;
  readonly #code: Map<string, MapRows['code']>;
  readonly #opaque: Map<string, MapRows['opaque']>;
  /** The source of a function is scanned when it is first reached, because extensions bring thousands that never are. */
  readonly #outcomes = new Map<string, Outcome[]>();

  /** @param rows The parsed result of `reachQuery`. */
  constructor(rows: unknown) {
    const { relations, functions, published, referenced, links, code, opaque } = rows as MapRows;
    const byName = ({ name }: Named): string => keyOf(name);
    const byStep = ({ step }: { step: string }): string => step;
    this.published = new Set(published);
    this.#named = { read: grouped(relations, byName), call: grouped(functions, byName) };
    this.#functions = grouped(functions, ({ oid }) => `call ${oid}`);
    this.#referenced = grouped(referenced, ({ oid }) => oid);
    this.#links = grouped(links, byStep);
    this.#code = grouped(code, byStep);
    this.#opaque = grouped(opaque, byStep);
  }

  outcomesOf(step: string): readonly Outcome[] {
    const outcomes = this.#outcomes.get(step) ?? this.#findOutcomes(step);
    this.#outcomes.set(step, outcomes);
    return outcomes;
  }

  /** Returns what some SQL does apart from its writes. The subject, such as 'The statement', begins the explanation. */
  outcomeOfMentions({ mentions, effects, unclear, hasScalarSource }: Uses, subject: string): Outcome {
    const next = mentions.flatMap(({ verb, schema, name, isLikeColumn }) =>
      this.#find(verb, schema, name)
        .filter(
          ({ argument }) =>
            !isLikeColumn || (argument !== 'none' && (argument !== 'scalar' || hasScalarSource)),
        )
        .map(({ oid }) => `${verb} ${oid}`),
    );
    return { next, effects, unclear: unclear && explainUse(subject, unclear) };
  }

  /** A name that the map lacks can be a temporary view of any table, or a temporary table with a trigger. */
  outcomeOfWrite({ verb, path, assigned }: Target, subject: string): Outcome {
    const next = this.relationsOf(path).map((oid) => {
      const rekeys = this.#referenced.get(oid)?.some(({ name }) => assigned.has(keyOf(name)));
      return `${rekeys ? 'rekey' : verb} ${oid}`;
    });
    if (next.length > 0) return { next };
    const unclear = `${subject} writes to ${path.join('.')}, which is temporary, built in or new, so its triggers are unknown.`;
    return { next, unclear };
  }

  /** Returns the OIDs of the tables and views that a name can mean. */
  relationsOf(path: readonly string[]): string[] {
    return this.#find('read', path.at(-2), path.at(-1) ?? '').map(({ oid }) => oid);
  }

  #find(verb: Mention['verb'], schema: string | undefined, name: string): Named[] {
    const found = this.#named[verb].get(keyOf(name)) ?? [];
    return found.filter((one) => schema === undefined || keyOf(one.schema) === keyOf(schema));
  }

  #findOutcomes(step: string): Outcome[] {
    const [verb, oid] = step.split(' ');
    const [called] = this.#functions.get(step) ?? [];
    const subject = called
      ? `The function ${called.schema}.${called.name}`
      : 'A view, policy, default or check';
    const outcomes: Outcome[] = [{ next: (this.#links.get(step) ?? []).map(({ next }) => next) }];
    if (NEXT_VERB[verb] !== undefined) outcomes.push({ next: [`${NEXT_VERB[verb]} ${oid}`] });
    for (const row of this.#opaque.get(step) ?? [])
      outcomes.push({ next: [], unclear: explainOpaque(subject, row) });
    for (const { language, source } of this.#code.get(step) ?? []) {
      // Without the space, the range `1..total()` of a loop would begin with one token.
      const uses = new Uses(new Words(tokenize(source.replace(/(?<=\d)\.\./g, ' ..'))), language);
      outcomes.push(this.outcomeOfMentions(uses, subject));
      for (const target of uses.targets) outcomes.push(this.outcomeOfWrite(target, subject));
    }
    return outcomes;
  }
}

export function explainUse(subject: string, used: string): string {
  const remedy = used === 'EXECUTE' ? ' Write the SQL out instead, if you can.' : '';
  return `${subject} uses ${used}, so it may change any table.${remedy}`;
}

function explainOpaque(subject: string, { kind, name }: MapRows['opaque'][number]): string {
  if (kind === 'rule') return `The rule ${name} may change any table. Use a trigger instead, if you can.`;
  if (kind === 'foreign table') return `A write to the foreign table ${name} may change any table.`;
  return `${subject} is written in the language ${name}, so it may change any table. Only SQL and PL/pgSQL can be followed.`;
}

function grouped<Row>(rows: readonly Row[], groupOf: (row: Row) => string): Map<string, Row[]> {
  const groups = new Map<string, Row[]>();
  for (const row of rows) {
    const group = groups.get(groupOf(row)) ?? [];
    group.push(row);
    groups.set(groupOf(row), group);
  }
  return groups;
}
