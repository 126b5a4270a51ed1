/** The node's id and number of starts, as text: `{"format":1,"node":"n-9f3a01c2d4e5","starts":7}` with a checksum. */
import {
  aNumber,
  aString,
  checkedText,
  fields,
  isNodeId,
  isRefusal,
  type Refusal,
  withChecksum,
} from '../../topology/index.js';
import { FORMAT, type NewerFormat, parseVersioned } from './format.js';

/** More digits would not fit an incarnation. */
const MAX_STARTS = 1e15 - 1;

export interface Identity {
  readonly node: string;
  readonly starts: number;
}

const schema = fields<Identity & { readonly format: number }>({
  format: aNumber,
  node: aString,
  starts: aNumber,
});

export function writeIdentity({ node, starts }: Identity): string {
  return withChecksum(JSON.stringify({ format: FORMAT, node, starts }));
}

export function readIdentity(file: string): Identity | Refusal | NewerFormat {
  const checked = checkedText(file);
  if (isRefusal(checked)) return checked;
  const identity = parseVersioned(schema, checked.text, 'identity');
  if (isRefusal(identity)) return identity;
  const { node, starts } = identity;
  if (!isNodeId(node))
    return { refused: `the node id must be 1 to 40 characters from a-z, 0-9 and '-', but is "${node}"` };
  if (!Number.isInteger(starts) || starts < 1 || starts >= MAX_STARTS)
    return { refused: `the number of starts must be a positive integer, but is ${starts}` };
  return { node, starts };
}
