/**
 * The scripts that clients can run with EVALSHA. Some applications generate scripts without end, so the least recently used
 * ones are evicted. A client that then gets NOSCRIPT sends the source again, as it does after a failover.
 *
 * A client that uses SCRIPT LOAD may not expect NOSCRIPT, so its scripts are evicted only by other loaded scripts. The
 * scripts of EVAL get the remaining room.
 */
import { type Block, byteString } from '../../base/index.js';
import type { Script } from './parse-script.js';

/** The cache's share of the memory budget, and its limits in bytes. */
const SHARE = 1 / 32;
const MIN_BYTES = 128 * 1024;
const MAX_BYTES = 16 * 1024 * 1024;
/** Loaded scripts leave the rest of the cache to those of EVAL, unless a single one needs more. */
const LOADED_SHARE = 7 / 8;
/** The objects of a script, without its source. */
const SCRIPT_BYTES = 512;
const SHA_LENGTH = 40;

export class ScriptCache {
  usedBytes = 0;
  #maxBytes = MIN_BYTES;
  #loadedBytes = 0;
  /** The scripts of SCRIPT LOAD, and those that only EVAL has sent. In both, the least recently used script is first. */
  readonly #loaded = new Map<string, Script>();
  readonly #evaluated = new Map<string, Script>();
  /** The scripts that `findAt` has returned, by the first two bytes of their hash. It is emptied when a script leaves. */
  readonly #found = new Map<number, Script>();

  get count(): number {
    return this.#loaded.size + this.#evaluated.size;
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
    return use(this.#loaded, sha) ?? use(this.#evaluated, sha);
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

  /** @param isLoaded True if the script comes from SCRIPT LOAD. */
  add(script: Script, isLoaded: boolean): void {
    const { sha } = script;
    if (this.#loaded.has(sha) || (!isLoaded && this.#evaluated.has(sha))) return;
    if (!this.#evaluated.delete(sha)) this.usedBytes += bytesOf(script);
    if (isLoaded) this.#loadedBytes += bytesOf(script);
    (isLoaded ? this.#loaded : this.#evaluated).set(sha, script);
    this.#evict();
  }

  clear(): void {
    this.#loaded.clear();
    this.#evaluated.clear();
    this.#found.clear();
    this.usedBytes = 0;
    this.#loadedBytes = 0;
  }

  #evict(): void {
    while (this.#loadedBytes > this.#maxBytes * (this.#loaded.size > 1 ? LOADED_SHARE : 1))
      this.#loadedBytes -= this.#evictOldest(this.#loaded);
    while (this.usedBytes > this.#maxBytes) this.#evictOldest(this.#evaluated);
  }

  /** Returns the number of bytes that this has released. */
  #evictOldest(scripts: Map<string, Script>): number {
    const [script] = scripts.values();
    scripts.delete(script.sha);
    this.#found.clear();
    this.usedBytes -= bytesOf(script);
    return bytesOf(script);
  }
}

/** Returns the script, and makes it the most recently used one. */
function use(scripts: Map<string, Script>, sha: string): Script | undefined {
  const script = scripts.get(sha);
  if (script === undefined) return undefined;
  scripts.delete(sha);
  scripts.set(script.sha, script);
  return script;
}

function hasSha({ sha }: Script, { bytes }: Block, at: number): boolean {
  for (let i = 0; i < SHA_LENGTH; i++) if (bytes[at + i] !== sha.charCodeAt(i)) return false;
  return true;
}

function bytesOf({ source }: Script): number {
  return SCRIPT_BYTES + source.bytes.length;
}
