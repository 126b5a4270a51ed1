/** The commands of tags (docs/reference/protocol.md). What a tag is: store/entry-tags.ts. */
import { Block, copyBytes } from '../../../base/index.js';
import type { CommandName, Request } from '../../../resp/index.js';
import {
  BYTES_PER_TAG,
  MAX_TAG_BYTES,
  MAX_TAGS,
  MAX_TAGS_BYTES,
  type Ref,
  TAG,
} from '../../../store/index.js';
import { keyDenial } from '../../acl/permissions.js';
import { Access } from '../../acl/user.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { errors, fail } from '../errors.js';
import { deleteKey } from './keys.js';
import { changed, isCollection, locateKey } from './values.js';

/** The client library reserves the names that contain this string for its tags. */
const LIBRARY_TAG_INFIX = '\0tag:';

export const tagHandlers = {
  'lease.deltag': (session, request) => changeTags(session, request, true),
  'lease.expiretag': (session, request) => changeTags(session, request, false),
} satisfies Partial<Record<CommandName, Handler>>;

function changeTags(session: CommandSession, request: Request, deletes: boolean): void {
  const { store, leases } = session.node;
  const { block, starts, lengths } = request;
  let count = 0;
  for (let i = 1; i < request.count; i++) {
    const ref = locateKey(session, request, i);
    leases.table.tagChanged(session.db, block, starts[i], lengths[i], !deletes);
    if (ref === 0 || store.type(ref) !== TAG) {
      if (ref !== 0 && occupiesLibraryTag(session, request, i, ref)) deleteKey(session, request, i);
      if (deletes) store.removeMissing(session.db, block, starts[i], lengths[i], TAG);
      continue;
    }
    if (deletes) store.remove(ref);
    else store.expireTag(ref);
    changed(session, request, i);
    count++;
  }
  const error = session.node.gate?.tagsChanged(session, request, deletes ? 'delete' : 'expire');
  session.node.accountExternalBytes();
  if (error === undefined) session.out.integer(count);
  else fail(session, error.text);
}

/** Copies `count` tags, beginning with the argument `first`. The result is undefined after an error reply. */
export function tagArguments(
  session: CommandSession,
  request: Request,
  first: number,
  count: number,
): Block[] | undefined {
  if (count < 1 || count > MAX_TAGS) return fail(session, errors.tagCount);
  if (first + count > request.count) return fail(session, errors.syntax);
  const tags: Block[] = [];
  let bytes = 0;
  for (let i = first; i < first + count; i++) {
    if (request.lengths[i] > MAX_TAG_BYTES) return fail(session, errors.tagTooLong);
    bytes += request.lengths[i] + BYTES_PER_TAG;
    if (bytes > MAX_TAGS_BYTES) return fail(session, errors.tagsTooLong);
    const denial = keyDenial(session.user, request, i, Access.WRITE);
    if (denial !== undefined) return fail(session, session.node.aclLog.denied(session, denial));
    const ref = locateKey(session, request, i);
    if (isCollection(session, ref)) return fail(session, errors.wrongType);
    if (ref !== 0 && session.node.store.type(ref) !== TAG) return fail(session, errors.tagHasValue);
    const tag = Block.ofLength(request.lengths[i]);
    copyBytes(tag, 0, request.block, request.starts[i], request.lengths[i]);
    tags.push(tag);
  }
  return tags;
}

/**
 * Returns true if this value has the name of one of the library's tags, and belongs to this shard. The tag is unusable
 * while the value exists, so an invalidation removes the value, as it does on Redis. Under any other name, it may be data
 * that an application still needs.
 */
function occupiesLibraryTag({ node }: CommandSession, request: Request, i: number, ref: Ref): boolean {
  return request.text(i).includes(LIBRARY_TAG_INFIX) && node.gate?.isForeign(ref) !== true;
}
