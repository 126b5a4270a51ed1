/** Makes room for all members of one HSET, SADD or ZADD, so that the command succeeds whole or changes nothing. */
import { Block } from '../../../base/index.js';
import { CollectionEditor, Kind, SCORE_BYTES } from '../../../collections/index.js';
import type { Request } from '../../../resp/index.js';
import type { CommandSession } from '../../dispatch/command-node.js';
import { refuseGrowth } from './access.js';

const POSITION_BYTES = 4;

/**
 * Returns the positions in the request of the names for which there is room now, or undefined after an error reply. If a name
 * is repeated, all but its last position may be left out.
 *
 * @param first The position of the first name.
 */
export function reserveMembers(
  session: CommandSession,
  request: Request,
  first: number,
): number[] | undefined {
  const { editor } = session.node.collections;
  const step = editor.collection.kind === Kind.SET ? 1 : 2;
  let positions: number[] = [];
  for (let i = first; i < request.count; i += step) positions.push(i);
  plan(editor, request, positions);
  // Looking for repeated names takes time, so it is done only if they could be the reason for a refusal.
  if (!editor.admitsPlan()) {
    positions = withoutRepetitions(session, request, positions);
    editor.discardPlan();
    plan(editor, request, positions);
  }
  return editor.reserve() ? positions : refuseGrowth(session, request, 1);
}

function plan(
  editor: CollectionEditor,
  { block, starts, lengths }: Request,
  positions: readonly number[],
): void {
  const { kind } = editor.collection;
  const fixedLength = kind === Kind.SET ? 0 : SCORE_BYTES;
  for (const i of positions)
    editor.plan(block, starts[i], lengths[i], kind === Kind.HASH ? lengths[i + 1] : fixedLength);
}

/** Keeps the last position of each name. Returns all positions if even the different names are too large to be stored. */
function withoutRepetitions(
  { node }: CommandSession,
  { block, starts, lengths }: Request,
  positions: number[],
): number[] {
  const { editor, seed } = node.collections;
  // Unlike a Map, a hash keeps the names outside of the JavaScript heap. A position less than doubles the size of a member.
  const names = new CollectionEditor(node.store);
  names.create(Kind.HASH, seed);
  names.maxBytes = 2 * Math.max(editor.maxBytes, editor.collection.size);
  const position = Block.ofLength(POSITION_BYTES);
  for (const i of positions) {
    position.view.setInt32(0, i, true);
    if (!names.put(block, starts[i], lengths[i], position, 0, POSITION_BYTES)) return positions;
  }
  const { collection } = names;
  const last: number[] = [];
  collection.forEach(() => {
    last.push(collection.bytes.int32(collection.records.valueAt));
  });
  return last;
}
