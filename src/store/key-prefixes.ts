/**
 * Finds the prefixes of a key without any configuration. The *pattern* of a key keeps its leading words, and has a star
 * in place of each ID. Every word of the pattern ends one prefix.
 *
 *   key                      pattern          prefixes
 *   shop:user:7              shop:user:       shop:   shop:user:
 *   {user:7}:cart            {user:*}:cart    {user:  {user:*}:cart
 *   ann@example.com:inbox    *:inbox          *:inbox
 *   9f86d081884c7d65         *                *
 *   app:sql2:Ab-c_9…         app:sql2:        app:    app:sql2:
 *
 * All strings have one character per byte.
 */

/** The prefix of the keys in which no word was found. */
export const NO_PREFIX = '*';
/** Only this many bytes at the start of a key are examined. */
export const KEY_HEAD_BYTES = 128;

const MAX_WORDS = 6;
const MAX_PATTERN_BYTES = 64;
/** A segment that is longer, or that has more digits than `i18n`, is an ID. */
const MAX_WORD_BYTES = 24;
const MAX_WORD_DIGITS = 2;
/** A key often begins with the name of a class or a method, so its first word may be longer if it has no digits. */
const MAX_FIRST_WORD_BYTES = 60;
/** With this many letters before its number, an ID such as `user123` keeps them. */
const MIN_STEM_BYTES = 3;
const UUID_BYTES = 36;
/** The lengths of the digests that end the key of a cached query, which is a SHA-256, and the tag of a row, where `=#` precedes it. */
const [DIGEST_BYTES, ROW_DIGEST_BYTES] = [43, 8];

const [OTHER, LETTER, DIGIT, JOINER, SEPARATOR] = [0, 1, 2, 3, 4];
/** A joiner separates segments too, except within an e-mail address or a UUID. */
const kinds = Uint8Array.from({ length: 256 }, (_, byte) => {
  const char = String.fromCharCode(byte);
  if (':/|#={} \0'.includes(char)) return SEPARATOR;
  if ('._-'.includes(char)) return JOINER;
  if (/\d/.test(char)) return DIGIT;
  return byte > 127 || /[a-z]/i.test(char) ? LETTER : OTHER;
});
const [STAR, AT, DASH, COLON, DOLLAR, PERCENT, FOUR, ZERO, DOT, EQUALS, HASH, UPPER_A, UPPER_Z] = Array.from(
  '*@-:$%40.=#AZ',
  (char) => char.charCodeAt(0),
);

const scratch = new Uint8Array(KEY_HEAD_BYTES);
/** Recent patterns by their hash. Most keys share a few patterns, and then need no new string. */
const recentPatterns = new Array<string>(256).fill('');

/** `headBytes` is at most KEY_HEAD_BYTES. */
export function patternOf(key: Uint8Array, headBytes: number): string {
  const length = lengthWithoutDigest(key, headBytes);
  let size = 0;
  let kept = 0;
  let words = 0;
  let followsId = false;
  for (let at = 0; at < length && words < MAX_WORDS; ) {
    const isSigil = at === 0 && (key[0] === AT || key[0] === DOLLAR);
    if (isSigil || kinds[key[at]] >= JOINER) {
      scratch[size++] = key[at++];
      continue;
    }
    const end = segmentEnd(key, at, length);
    // The last segment usually tells keys apart, unless an ID before it already does.
    const wordEnd: number = wordEndIn(key, at, end, end < length || followsId);
    for (let i = at; i < wordEnd; i++) scratch[size++] = key[i];
    followsId = wordEnd < end;
    if (followsId) scratch[size++] = STAR;
    if (size >= MAX_PATTERN_BYTES) break;
    const hasWord = wordEnd > at;
    for (at = end; at < length && at < end + 2 && kinds[key[at]] >= JOINER; ) scratch[size++] = key[at++];
    if (!hasWord) continue;
    kept = size;
    words++;
  }
  return kept === 0 ? NO_PREFIX : scratchText(kept);
}

/** Returns the prefixes of a pattern, or of another prefix, with the shortest first. */
export function prefixesOf(pattern: string): string[] {
  if (pattern === NO_PREFIX) return [NO_PREFIX];
  const prefixes: string[] = [];
  const kindAt = (at: number): number => (at < pattern.length ? kinds[pattern.charCodeAt(at)] : OTHER);
  const isWordAt = (at: number): boolean => kindAt(at) === LETTER || kindAt(at) === DIGIT;
  for (let end = 1; end <= pattern.length; end++) {
    if (!isWordAt(end - 1) || isWordAt(end)) continue;
    if (pattern[end] === '*') end++;
    if (pattern[end] === '}') end++;
    if (kindAt(end) >= JOINER) end++;
    prefixes.push(pattern.slice(0, end));
  }
  return prefixes;
}

function scratchText(length: number): string {
  let hash = 0;
  for (let i = 0; i < length; i++) hash = (31 * hash + scratch[i]) & (recentPatterns.length - 1);
  const recent = recentPatterns[hash];
  let isSame = recent.length === length;
  for (let i = 0; isSame && i < length; i++) isSame = recent.charCodeAt(i) === scratch[i];
  if (!isSame)
    recentPatterns[hash] = Reflect.apply(String.fromCharCode, undefined, scratch.subarray(0, length));
  return recentPatterns[hash];
}

/** A digest in base64url contains joiners, so its pieces would pass for words. */
function lengthWithoutDigest(key: Uint8Array, length: number): number {
  let start = length;
  let hasCapital = false;
  for (; start > 0 && kinds[key[start - 1]] !== SEPARATOR; start--) {
    const byte = key[start - 1];
    if (kinds[byte] === OTHER || byte === DOT) return length;
    hasCapital ||= byte >= UPPER_A && byte <= UPPER_Z;
  }
  const isOfRow = length - start === ROW_DIGEST_BYTES && key[start - 2] === EQUALS && key[start - 1] === HASH;
  return isOfRow || (length - start === DIGEST_BYTES && hasCapital) ? start : length;
}

function segmentEnd(key: Uint8Array, at: number, length: number): number {
  let firstJoiner = length;
  let isAddress = false;
  let end = at;
  for (; end < length && kinds[key[end]] !== SEPARATOR; end++) {
    // In a URL, the @ of an address is percent-encoded.
    if (
      key[end] === AT ||
      (key[end] === PERCENT && end + 2 < length && key[end + 1] === FOUR && key[end + 2] === ZERO)
    )
      isAddress = true;
    else if (kinds[key[end]] === JOINER && end < firstJoiner) firstJoiner = end;
  }
  if (isAddress) return end;
  const isUuid =
    at + UUID_BYTES <= end && key[at + 8] === DASH && key[at + 13] === DASH && key[at + 23] === DASH;
  return isUuid ? at + UUID_BYTES : Math.min(firstJoiner, end);
}

/** Returns `end` if the segment is a word, `at` if it is an ID, and the end of the letters for one like `user123`. */
function wordEndIn(key: Uint8Array, at: number, end: number, mayBeWord: boolean): number {
  if (end - at > (at === 0 ? MAX_FIRST_WORD_BYTES : MAX_WORD_BYTES)) return at;
  let digits = 0;
  let stemEnd = at;
  for (let i = at; i < end; i++) {
    if (kinds[key[i]] === DIGIT) digits++;
    else if (kinds[key[i]] !== LETTER) return at;
    else if (digits === 0) stemEnd++;
  }
  if (digits > 0 && end - at > MAX_WORD_BYTES) return at;
  // Django begins its keys with a version, as in `:1:`.
  const isVersion = at === 1 && key[0] === COLON;
  if (mayBeWord && digits <= MAX_WORD_DIGITS && (stemEnd > at || isVersion)) return end;
  return digits > 0 && stemEnd + digits === end && stemEnd - at >= MIN_STEM_BYTES ? stemEnd : at;
}
