/**
 * The scripts that clients can run with EVALSHA. Some applications generate scripts without end, so the least recently used
 * ones are evicted. A client that then gets NOSCRIPT sends the source again, as it does after a failover.
 */
import { type Block, byteString } from '../../base/index.js';
import type { Script } from './parse-script.js';

/** The cache's share of the memory budget, and its limits in bytes. */
const SHARE = 1 / 32;
const MIN_BYTES = 128 * 1024;
const MAX_BYTES = 16 * 1024 * 1024;
/** The objects of a script, without its source. */
const SCRIPT_BYTES = 512;
const SHA_LENGTH = 40;

export class ScriptCache {
  usedBytes = 0;
  #maxBytes = MIN_BYTES;
  /** The least recently used script is first. */
  readonly #scripts = new Map<string, Script>();
  /** The scripts that `findAt` has returned, by the first two bytes of their hash. It is emptied when a script leaves. */
  readonly #found = new Map<number, Script>();

  get count(): number {
    return this.#scripts.size;
  }

  get maxSourceBytes(): number {
    return this.#maxBytes - SCRIPT_BYTES;
  }

  budgetChanged(maxMemoryBytes: number): void {
    this.#maxBytes = Math.min(MAX_BYTES, Math.max(MIN_BYTES, Math.floor(maxMemoryBytes * SHARE)));
    this.#evict();
  }

  /** Counts as a use of the script. */
  find(sha: string): Script | undefined {
    const script = this.#scripts.get(sha);
    if (script === undefined) return undefined;
    this.#scripts.delete(sha);
    this.#scripts.set(script.sha, script);
    return script;
  }

  /** Like `find`, for a hash in a request. Creating a string for it would take a tenth of the time of a short script. */
  findAt(block: Block, at: number, length: number): Script | undefined {
    if (length !== SHA_LENGTH) return undefined;
    const start = block.view.getUint16(at);
    const known = this.#found.get(start);
    if (known !== undefined && hasSha(known, block, at)) return this.find(known.sha);
    const script = this.find(byteString(block, at, length).toLowerCase());
    if (script !== undefined) this.#found.set(start, script);
    return script;
  }

  add(script: Script): void {
    if (this.#scripts.has(script.sha)) return;
    this.#scripts.set(script.sha, script);
    this.usedBytes += bytesOf(script);
    this.#evict();
  }

  clear(): void {
    this.#scripts.clear();
    this.#found.clear();
    this.usedBytes = 0;
  }

  #evict(): void {
    for (const script of this.#scripts.values()) {
      if (this.usedBytes <= this.#maxBytes) return;
      this.#scripts.delete(script.sha);
      this.#found.clear();
      this.usedBytes -= bytesOf(script);
    }
  }
}

function hasSha({ sha }: Script, { bytes }: Block, at: number): boolean {
  for (let i = 0; i < SHA_LENGTH; i++) if (bytes[at + i] !== sha.charCodeAt(i)) return false;
  return true;
}

function bytesOf({ source }: Script): number {
  return SCRIPT_BYTES + source.bytes.length;
}
