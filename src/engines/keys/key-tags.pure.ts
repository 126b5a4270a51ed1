/**
 * The short-lived tags by which a value depends on the keys that its loader has read. Their names are a stored format.
 *
 *   nuthatch-key:{KEY}     one key, with all its prefixes. If it contains a closing brace, the tag is nuthatch-key=KEY.
 *   nuthatch-keys          any key. Every such value has this tag.
 *   nuthatch-group:N       all keys and ordinary tags whose first word has this hash. These replace single ones that do not fit.
 *   nuthatch-site:{N}      A value with groups has all of these. They are never invalidated, but on Redis they are its marks.
 *
 * In a cluster, the braces put the tag of a key into the key's slot, and a site into the same sixteenth of the slots. A script that
 * writes the key can therefore usually see both.
 */
import { SLOT_COUNT, textSlot } from '../../base/index.js';
import { shortLivedTag, tagName, tagText } from './tag-names.pure.js';

const START = shortLivedTag('nuthatch-');
const [BRACED, BARE] = [`${START}key:{`, `${START}key=`];
const [GROUP, SITE] = [`${START}group:`, `${START}site:`];
const GROUPS = 64;
const SLOTS_PER_SITE = 1_024;

export const ANY_KEY = `${START}keys`;
export const SITES: readonly string[] = Array.from({ length: SLOT_COUNT / SLOTS_PER_SITE }, (_, site) => {
  // A slot in the middle is on the same node as most of the others.
  const middle = (site + 0.5) * SLOTS_PER_SITE;
  let word = 0;
  while (Math.abs(textSlot(`${word}`) - middle) > SLOTS_PER_SITE / 8) word++;
  return `${SITE}{${word}}`;
});

export function isTagOfOneKey(tag: string): boolean {
  return tag.startsWith(BRACED) || tag.startsWith(BARE);
}

export function isKeyTag(tag: string): boolean {
  return tag === ANY_KEY || isTagOfOneKey(tag) || tag.startsWith(GROUP) || tag.startsWith(SITE);
}

export function isGroupName(name: string): boolean {
  return name.includes(tagName('', GROUP));
}

/** Returns undefined for a short-lived tag. Those are deleted too often to delete their groups as well. */
export function groupOfTag(tag: string): string | undefined {
  return tagText(tag) === tag ? groupOf(tag) : undefined;
}

/** Derives the tags from the names of the keys of one cache. */
export class KeyTags {
  /** The `prefix` option of the cache. */
  readonly prefix: string;
  /** The prefix that an existing client prepends to every name. */
  readonly keyPrefix: string;
  readonly #sites: readonly string[];

  constructor(prefix: string, keyPrefix = '') {
    this.prefix = prefix;
    this.keyPrefix = keyPrefix;
    this.#sites = SITES.map((site) => tagName(prefix, site));
  }

  tagOf(name: string): string {
    const whole = this.keyPrefix + name;
    return whole.includes('}') ? BARE + whole : `${BRACED}${whole}}`;
  }

  /** Undoes `tagOf`. */
  keyIn(tag: string): string {
    const whole = tag.startsWith(BARE) ? tag.slice(BARE.length) : tag.slice(BRACED.length, -1);
    return whole.slice(this.keyPrefix.length);
  }

  groupOf(name: string): string {
    return groupOf(name.slice(this.prefix.length));
  }

  /** Returns the names of the two tags whose keys show on Redis that a value may be built from this key. */
  marksOf(name: string): readonly [own: string, site: string] {
    const site = Math.floor(textSlot(this.keyPrefix + name) / SLOTS_PER_SITE);
    return [tagName(this.prefix, this.tagOf(name)), this.#sites[site]];
  }
}

function groupOf(keyOrTag: string): string {
  const [word] = /^\p{L}*/u.exec(keyOrTag) as string[];
  return GROUP + (textSlot(word) % GROUPS);
}
