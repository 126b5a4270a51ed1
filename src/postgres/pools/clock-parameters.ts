/**
 * Recognizes a time that the application has taken from its clock and passed to a query, as ORMs do for `gt: new Date()`. Only
 * its value can tell, whatever the type of the parameter is. A time counts as the clock if the key does not name it, and it is
 *
 *   near the present            new Date()
 *   a round distance from it    Date.now() - 7 * DAY
 *   rounded and recent          today's date, or the start of this month
 *
 * A fixed time can match the first two patterns by chance. It soon stops matching, and a later load then stores the value.
 */

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
/** All time zones differ by a multiple of this. */
const ZONE_STEP_MS = 15 * MINUTE_MS;
const NEAR_MS = 2 * MINUTE_MS;
const RECENT_MS = 32 * DAY_MS;
/** The application may have read the clock this long before the loader started. */
const BEFORE_LOAD_MS = 15_000;
/** A time that is cut to seconds is off by less than this. */
const ROUNDING_MS = 1_000;
/** A number that is further from the present is taken for something else, such as an ID. */
const MAX_EPOCH_DISTANCE_MS = 400 * DAY_MS;

const ISO_TIME =
  /(?<!\d)(\d{4})[-/](\d\d)(?:[-/](\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d(?::?\d\d)?(?!\d))?)?|(?![a-z\d]))/gi;
const COMPACT_DATE = /(?<![a-z\d])(20\d\d)([01]\d)([0-3]\d)(?![a-z\d])/gi;
/** These are the results of `toString`, `toDateString` and `toUTCString`. */
const WRITTEN_TIME = /(?:[A-Z][a-z]{2} \d\d|\d\d [A-Z][a-z]{2}) \d{4}(?: \d\d:\d\d:\d\d GMT(?:[+-]\d{4})?)?/g;
/** These are seconds, milliseconds or microseconds since 1970. */
const EPOCH_TIME = /(?<![\d.])(\d{10})(?:\.(\d+)|(\d{3}|\d{6}))?(?!\d)/g;
const TIME_OF_DAY = /^\d\d:\d\d(?::\d\d(?:\.\d+)?)?$/;

/**
 * @param values The parameters of a query, and its text without comments.
 * @param keys The keys of the load.
 * @param startMs The time at which the loader started. Like `nowMs`, it comes from the application's `Date`.
 */
export function passesClock(
  values: readonly unknown[],
  keys: readonly string[],
  startMs: number,
  nowMs: number,
): boolean {
  const suspects = values
    .flatMap((value) => timesIn(value, nowMs))
    .filter((ms) => mayBeClock(ms, startMs, nowMs));
  if (suspects.length === 0) return false;
  return keys.some((key) => {
    const named = timesIn(spellingsOf(key), nowMs);
    return suspects.some((ms) => !named.some((keyMs) => follows(ms, keyMs, startMs, nowMs)));
  });
}

function mayBeClock(ms: number, startMs: number, nowMs: number): boolean {
  const distanceMs = Math.abs(ms - nowMs);
  if (distanceMs <= (isMultiple(ms, MINUTE_MS) ? RECENT_MS : NEAR_MS)) return true;
  const unitMs = distanceMs < HOUR_MS ? MINUTE_MS : distanceMs < DAY_MS ? 5 * MINUTE_MS : HOUR_MS;
  const earliestMs = startMs - (isMultiple(ms, ZONE_STEP_MS) ? ROUNDING_MS : BEFORE_LOAD_MS);
  return remainder(ms - earliestMs, unitMs) <= nowMs + ROUNDING_MS - earliestMs;
}

/** A key also names the times that are computed from its own, such as the end of its day or month, in any time zone. */
function follows(ms: number, keyMs: number, startMs: number, nowMs: number): boolean {
  const isPresent = ms >= startMs - ROUNDING_MS && ms <= nowMs;
  return Math.abs(ms - keyMs) < ROUNDING_MS || (!isPresent && isMultiple(ms - keyMs, ZONE_STEP_MS));
}

/** The end of a period, such as 23:59:59 or 23:59:59.999, counts as the start of the next one. */
function isMultiple(ms: number, unitMs: number): boolean {
  return [0, 1, ROUNDING_MS].some((gapMs) => (ms + gapMs) % unitMs === 0);
}

function remainder(ms: number, unitMs: number): number {
  return ((ms % unitMs) + unitMs) % unitMs;
}

/** A key may be a URL, or contain a cursor in Base64. */
function spellingsOf(key: string): string[] {
  const text = key.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
  const cursors = text.match(/[\w+-]{12,}/g) ?? [];
  return [text, ...cursors.map((cursor) => Buffer.from(cursor, 'base64').toString('latin1'))];
}

function timesIn(value: unknown, nowMs: number): number[] {
  if (Array.isArray(value)) return value.flatMap((item) => timesIn(item, nowMs));
  const text = textOf(value);
  if (TIME_OF_DAY.test(text)) {
    const days = [-DAY_MS, 0, DAY_MS].map((ms) => new Date(nowMs + ms).toISOString().slice(0, 10));
    return days.flatMap((day) => inZones(`${day}T${text}`)).filter((ms) => Math.abs(ms - nowMs) <= NEAR_MS);
  }
  // Most parameters are IDs or names.
  if (!/\d{4}/.test(text)) return [];
  const dates = [...text.matchAll(ISO_TIME), ...text.matchAll(COMPACT_DATE)].flatMap(
    ([, year, month, day = '01', time = '00:00', zone]) => inZones(`${year}-${month}-${day}T${time}`, zone),
  );
  const epochs = [...text.matchAll(EPOCH_TIME)]
    .map(
      ([, seconds, fraction, digits]) =>
        1_000 * Number(seconds) + Number((fraction ?? digits ?? '').padEnd(3, '0').slice(0, 3)),
    )
    .filter((ms) => Math.abs(ms - nowMs) <= MAX_EPOCH_DISTANCE_MS);
  return [...dates, ...epochs, ...(text.match(WRITTEN_TIME) ?? []).map(Date.parse)].filter(Number.isFinite);
}

/** A time without a zone is either in UTC or in the zone of this process. */
function inZones(time: string, zone?: string): number[] {
  if (zone === undefined) return [Date.parse(`${time}Z`), Date.parse(time)];
  return [Date.parse(time + (zone.length === 3 ? `${zone}:00` : zone))];
}

/** JSON covers `Date`, the classes of date libraries, and the bounds of ranges. */
function textOf(value: unknown): string {
  if (typeof value !== 'object') return String(value);
  try {
    return ArrayBuffer.isView(value) ? '' : (JSON.stringify(value) ?? '');
  } catch {
    return '';
  }
}
