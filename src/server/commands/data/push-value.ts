/** Writes the `value` push, which is the answer to LEASE.GET with NEXT (see keyspace/next-values.ts). */
import type { Block } from '../../../base/index.js';
import { Access } from '../../acl/user.js';
import type { CommandSession } from '../../dispatch/command-node.js';
import { isCollection, replyValue } from './values.js';

/** A larger value would delay the client's other replies, although it may never be read. */
const MAX_VALUE_BYTES = 64 * 1024;
const PUSH_BYTES = 128;

/** Pushes the key's value if the session may have it. Returns false if there is no fresh value yet. */
export function pushValue(session: CommandSession, key: Block, length: number): boolean {
  const { node, user, db } = session;
  const { store, tracking, leases } = node;
  const found = leases.table.read(db, key, 0, length, undefined, false);
  if (found.status !== 'hit') return false;
  const mayHave =
    tracking.mayKeep(session) &&
    user.mayAccess(key, 0, length, Access.READ) &&
    node.gate?.possibleStalenessMs(false) === undefined;
  if (!mayHave || isCollection(session, found.ref) || store.valueLength(found.ref) > MAX_VALUE_BYTES)
    return true;
  const out = node.outbox.tryPush(session, PUSH_BYTES + length + store.valueLength(found.ref));
  // The outbox may have closed other clients, which can change the store.
  const { status, ref, ms } = leases.table.read(db, key, 0, length, undefined, false);
  if (out === undefined || status !== 'hit') return true;
  const tags = store.tagsOf(ref) ?? [];
  out.push(6);
  out.bulkText('value');
  out.bulk(key, 0, length);
  if (store.isAbsent(ref)) out.nil();
  else replyValue(out, store, ref);
  out.integer(Math.min(Math.ceil(ms), Number.MAX_SAFE_INTEGER));
  out.integer(store.loadMs(ref));
  out.array(tags.length);
  for (const tag of tags) out.bulk(tag, 0, tag.bytes.length);
  tracking.keepPushed(session, key, length);
  return true;
}
