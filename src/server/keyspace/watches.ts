/**
 * WATCH: EXEC fails if a watched key has changed, expired, or was evicted.
 *
 * A broken session watches no more keys until EXEC. WATCH removes the key if it has expired, so that its absence is no
 * later change. Costs nothing without watched keys, otherwise one string and one lookup per changed key.
 */
import { Block, byteString, writeByteString } from '../../base/index.js';
import { MAX_KEY_BYTES, type Store } from '../../store/index.js';
import type { Session, WatchedKeys } from '../connection/session.js';

export const ALL_DATABASES = -1;

/** The memory of a watched key, without its bytes: mostly the set of its watchers. */
const WATCH_BYTES = 360;
/** EXEC looks its watched keys up in this block, unless they are longer. */
const idBlock = Block.ofLength(1024);

export class Watches {
  /** Called when the first key is watched, and when the last one is not any more. */
  onListening: (change: 1 | -1) => void = () => {};
  readonly #watchers = new Map<string, Set<Session>>();

  watch(session: Session, store: Store, db: number, block: Block, at: number, length: number): void {
    session.watched ??= { ids: new Set(), broken: false, bytes: 0 };
    const { watched } = session;
    if (watched.broken || length > MAX_KEY_BYTES) return;
    store.find(db, block, at, length);
    const id = watchId(db, byteString(block, at, length));
    if (watched.ids.has(id)) return;
    watched.ids.add(id);
    watched.bytes += WATCH_BYTES + length;
    let sessions = this.#watchers.get(id);
    if (sessions === undefined) {
      if (this.#watchers.size === 0) this.onListening(1);
      sessions = new Set();
      this.#watchers.set(id, sessions);
    }
    sessions.add(session);
  }

  /** Looks up all keys, since one may have expired unnoticed. */
  isBroken(session: Session, store: Store): boolean {
    const { watched } = session;
    if (watched === undefined) return false;
    for (const id of watched.ids) {
      if (watched.broken) break;
      const block = id.length <= idBlock.bytes.length ? idBlock : Block.ofLength(id.length);
      writeByteString(block, 0, id);
      store.find(id.charCodeAt(0), block, 1, id.length - 1);
    }
    return watched.broken;
  }

  forget(session: Session): void {
    if (session.watched === undefined) return;
    this.#release(session, session.watched);
    session.watched = undefined;
  }

  changed(db: number, block: Block, at: number, length: number): void {
    if (this.#watchers.size === 0) return;
    const sessions = this.#watchers.get(watchId(db, byteString(block, at, length)));
    if (sessions !== undefined) this.#breakAll(sessions);
  }

  /** Called before a database is emptied, since only existing keys will change. */
  flushing(store: Store, db: number): void {
    this.#breakWhere((watchedDb, key) => {
      if (db !== ALL_DATABASES && db !== watchedDb) return false;
      return store.find(watchedDb, key, 0, key.bytes.length) !== 0;
    });
  }

  swapping(store: Store, a: number, b: number): void {
    this.#breakWhere((watchedDb, key) => {
      if (watchedDb !== a && watchedDb !== b) return false;
      const length = key.bytes.length;
      return store.find(a, key, 0, length) !== 0 || store.find(b, key, 0, length) !== 0;
    });
  }

  /** Makes the session's next EXEC fail, if it watches any keys. */
  break(session: Session): void {
    if (session.watched === undefined) return;
    session.watched.broken = true;
    this.#release(session, session.watched);
  }

  breakAll(): void {
    this.#breakWhere(() => true);
  }

  #breakWhere(concerns: (db: number, key: Block) => boolean): void {
    for (const [id, sessions] of [...this.#watchers]) {
      const { db, key } = parseWatchId(id);
      if (concerns(db, key)) this.#breakAll(sessions);
    }
  }

  #breakAll(sessions: Set<Session>): void {
    for (const session of [...sessions]) this.break(session);
  }

  #release(session: Session, watched: WatchedKeys): void {
    for (const id of watched.ids) {
      const sessions = this.#watchers.get(id);
      if (sessions === undefined) continue;
      sessions.delete(session);
      if (sessions.size > 0) continue;
      this.#watchers.delete(id);
      if (this.#watchers.size === 0) this.onListening(-1);
    }
    watched.ids.clear();
    watched.bytes = 0;
  }
}

/** The database as one character, and the key. */
function watchId(db: number, key: string): string {
  return String.fromCharCode(db) + key;
}

function parseWatchId(id: string): { db: number; key: Block } {
  return { db: id.charCodeAt(0), key: Block.of(id.slice(1)) };
}
