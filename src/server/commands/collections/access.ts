/**
 * Opens the collection under a key of a request, and stores its changes. A missing key is opened as an empty collection, so
 * most commands need no case for it. A function that returns undefined or false has replied with an error.
 */
import { addressText } from '../../../base/index.js';
import {
  type Collection,
  type CollectionEditor,
  type Kind,
  MAX_COLLECTION_BYTES,
} from '../../../collections/index.js';
import type { Request } from '../../../resp/index.js';
import { COLLECTION, MAX_KEY_BYTES, type Ref } from '../../../store/index.js';
import { nodesWithout } from '../../../topology/index.js';
import { Mode } from '../../connection/session.js';
import type { CommandSession } from '../../dispatch/command-node.js';
import type { KeyEventName } from '../../keyspace/keyspace-notifications.js';
import { changed, hashOf, isNewKey, locateKey, notify, readKey, refuse } from '../data/values.js';
import { errors } from '../errors.js';
import { fail } from '../reply.js';

/** With its dead records, a collection can take twice its size, and RENAME needs room for two copies. */
const MAX_SHARE_OF_MEMORY = 1 / 4;

export function readCollection(
  session: CommandSession,
  request: Request,
  i: number,
  kind: Kind,
): Collection | undefined {
  return openAs(session, readKey(session, request, i), kind);
}

export function openAs(session: CommandSession, ref: Ref, kind: Kind): Collection | undefined {
  const {
    store,
    collections: { reader },
  } = session.node;
  if (ref === 0) return reader.openEmpty(kind, 0, 0, 0);
  const isOfKind = store.type(ref) === COLLECTION && reader.open(store, ref).kind === kind;
  return isOfKind ? reader : fail(session, errors.wrongType);
}

/** The command must end with `commit`, unless it fails before it has changed a member. */
export function editCollection(
  session: CommandSession,
  request: Request,
  i: number,
  kind: Kind,
): CollectionEditor | undefined {
  const {
    store,
    shardStore,
    collections: { editor },
  } = session.node;
  const ref = locateKey(session, request, i);
  if (ref === 0) return newCollection(session, kind);
  if (store.type(ref) !== COLLECTION) return fail(session, errors.wrongType);
  editor.open(ref, shardStore !== undefined);
  editor.maxBytes = maxBytesOf(session);
  return editor.collection.kind === kind ? editor : fail(session, errors.wrongType);
}

export function newCollection(session: CommandSession, kind: Kind): CollectionEditor {
  const { editor, random } = session.node.collections;
  editor.create(kind, random.uint32());
  editor.maxBytes = maxBytesOf(session);
  return editor;
}

/** Makes the changes of the editor known. It stores a new collection, which is all that can fail, and deletes an emptied one. */
export function commit(
  session: CommandSession,
  request: Request,
  i: number,
  event: KeyEventName | undefined,
): boolean {
  const {
    store,
    keyspace,
    collections: { editor },
  } = session.node;
  const { ref, hasChanged } = editor;
  const isEmpty = editor.collection.count === 0;
  if (ref !== 0 && !editor.wasResized && (session.modes & Mode.NO_TOUCH) === 0) store.touch(ref);
  if (!hasChanged) return true;
  if (ref === 0) {
    if (!storeNew(session, request, i)) return false;
  } else if (isEmpty) {
    store.remove(ref);
    changed(session, request, i);
  } else {
    editor.compact();
    keyspace.changed(
      session,
      session.db,
      request.block,
      request.starts[i],
      request.lengths[i],
      undefined,
      editor.changes,
    );
  }
  if (event === undefined) return true;
  notify(session, request, i, event);
  if (isEmpty) notify(session, request, i, 'del');
  return true;
}

/** Replies with the reason why the editor has found no room. */
export function refuseGrowth(session: CommandSession): undefined {
  const { wantedBytes, maxBytes } = session.node.collections.editor;
  if (wantedBytes <= maxBytes) return fail(session, errors.outOfMemory);
  const option = maxBytes === session.node.config.maxBulkBytes ? '--max-value' : '--max-memory';
  const remedy =
    maxBytes === MAX_COLLECTION_BYTES ? 'Use several keys.' : `Use several keys, or raise ${option}.`;
  return fail(
    session,
    `ERR the collection would have ${wantedBytes} bytes, but the limit is ${maxBytes}. ${remedy}`,
  );
}

function maxBytesOf({ node: { config, store } }: CommandSession): number {
  return Math.min(
    MAX_COLLECTION_BYTES,
    config.maxBulkBytes,
    Math.floor(store.maxBytes * MAX_SHARE_OF_MEMORY),
  );
}

function storeNew(session: CommandSession, request: Request, i: number): boolean {
  const {
    store,
    gate,
    collections: { editor },
  } = session.node;
  const [older] = gate?.view === undefined ? [] : nodesWithout(gate.view.topology, 'collections');
  if (older !== undefined) {
    const address = addressText(older.host, older.port);
    fail(
      session,
      `ERR hashes, sets and sorted sets cannot be created while the node ${address} runs an older release of Nuthatch. Upgrade all nodes first.`,
    );
    return false;
  }
  // The index was sized for all names of the request, which may have been the same.
  editor.compact();
  const { block, starts, lengths } = request;
  const { bytes, end } = editor.collection;
  const isNew = isNewKey(session, request, i);
  const hash = hashOf(session, request, i);
  if (
    lengths[i] > MAX_KEY_BYTES ||
    store.set(session.db, block, starts[i], lengths[i], bytes.block, 0, end, 0, COLLECTION, hash) === 0
  ) {
    refuse(session, request, i);
    return false;
  }
  changed(session, request, i);
  if (isNew) notify(session, request, i, 'new');
  return true;
}
