/**
 * The file format of the consensus state, which is text with a checksum. One line holds the term, the vote, and the
 * position and base of the accepted topology. The topology itself follows.
 */
import type { AgentState } from '../../cluster/index.js';
import {
  aNumber,
  aString,
  checkedText,
  decodeTopology,
  encodeTopology,
  fields,
  isRefusal,
  list,
  optional,
  type Refusal,
  withChecksum,
} from '../../topology/index.js';
import { FORMAT, type NewerFormat, parseVersioned } from './format.js';

/** A value and its base have two voter sets each. */
const MAX_VOTER_SETS = 8;
const MAX_VOTERS_OF_A_SET = 64;

type Accepted = NonNullable<AgentState['accepted']>;

interface Head {
  readonly format: number;
  readonly term: number;
  readonly votedFor: string | undefined;
  readonly position: Accepted['position'] | undefined;
  readonly base: Accepted['base'] | undefined;
}

const headSchema = fields<Head>({
  format: aNumber,
  term: aNumber,
  votedFor: optional(aString),
  position: optional(fields({ term: aNumber, version: aNumber })),
  base: optional(
    fields({ version: aNumber, voterSets: list(list(aString, MAX_VOTERS_OF_A_SET), MAX_VOTER_SETS) }),
  ),
});

export function writeRegister({ term, votedFor, accepted }: AgentState): string {
  const head: Head = { format: FORMAT, term, votedFor, position: accepted?.position, base: accepted?.base };
  const topology = accepted === undefined ? '' : encodeTopology(accepted.value);
  return withChecksum(`${JSON.stringify(head)}\n${topology}`);
}

export function readRegister(file: string): AgentState | Refusal | NewerFormat {
  const checked = checkedText(file);
  if (isRefusal(checked)) return checked;
  const [head = '', topology = ''] = checked.text.split('\n', 2);
  const read = parseVersioned(headSchema, head, 'register');
  if (isRefusal(read)) return read;
  const { term, votedFor, position, base } = read;
  if (position === undefined || base === undefined) return { term, votedFor, accepted: undefined };
  const value = decodeTopology(topology);
  if (isRefusal(value)) return value;
  return { term, votedFor, accepted: { position, base, value } };
}
