/**
 * Durations as text: `250ms`, `1.5h`, `10 minutes`. The settings of a server may also use microseconds and several
 * units (`1m30s`), but not weeks.
 */
import { inWholeUnits, quantity, settingQuantity } from './quantity.js';

/** From large to small: name, microseconds, other names, which may be plural. */
const settingUnits = [
  ['d', 86_400_000_000, 'day'],
  ['h', 3_600_000_000, 'hr', 'hour'],
  ['m', 60_000_000, 'min', 'minute'],
  ['s', 1_000_000, 'sec', 'second'],
  ['ms', 1_000, 'msec', 'millisecond'],
  ['us', 1, 'usec', 'microsecond'],
] as const;

const namesUs: Readonly<Record<string, number>> = Object.fromEntries(
  settingUnits.flatMap(([name, us, ...others]) => [
    [name, us],
    ...others.flatMap((other) => [
      [other, us],
      [`${other}s`, us],
    ]),
  ]),
);

const WEEK_MS = 7 * 86_400_000;

const namesMs: Readonly<Record<string, number>> = Object.fromEntries([
  ...Object.entries(namesUs).flatMap(([name, us]) => (us < 1_000 ? [] : [[name, us / 1_000]])),
  ...['w', 'week', 'weeks'].map((name) => [name, WEEK_MS]),
]);

/** The short units of a `Duration` up to a day: milliseconds, seconds, minutes, hours and days. */
export type DurationUnit = 'ms' | 's' | 'm' | 'h' | 'd';

/**
 * A length of time: a number of milliseconds, or a string with a unit, such as `'5m'` or `'10 minutes'`. The units are
 * ms, s, m, h, d and w, and their names in the singular or plural. The type accepts any string, such as an environment
 * variable, which is checked at run time.
 */
export type Duration =
  | number
  | `${number}${'' | ' '}${DurationUnit | 'w'}`
  | `${number}${'' | ' '}${'msec' | 'millisecond' | 'sec' | 'second' | 'min' | 'minute' | 'hr' | 'hour' | 'day' | 'week'}${'' | 's'}`
  | (string & {});

export const DURATION_FORMS = "milliseconds, or a number with ms, s, m, h, d or w such as '5m'";

/** In ms; NaN if it is invalid. May be fractional or negative. */
export function durationMs(duration: Duration): number {
  if (typeof duration === 'number') return duration;
  return typeof duration === 'string'
    ? quantity(duration.replace(/(?<=\d) (?=[a-z])/i, ''), namesMs)
    : Number.NaN;
}

/**
 * Parses a setting, and returns NaN if it is invalid. Only 0 needs no unit. Several units must go from large to small,
 * since `1m30m` is more likely a typo than a sum.
 */
export function parseDurationUs(text: string): number {
  if (/^\s*[0.]+\s*$/.test(text)) return settingQuantity(text, { '': 1 });
  let us = 0;
  let previousUnitUs = Number.POSITIVE_INFINITY;
  for (const part of text.trim().split(/(?<=[a-z])\s*(?=\d)/i)) {
    const unitUs = settingQuantity(part.replace(/^[\d.]+/, '1'), namesUs);
    if (!(unitUs < previousUnitUs)) return Number.NaN;
    us += settingQuantity(part, namesUs);
    previousUnitUs = unitUs;
  }
  // Less than a microsecond must not become 0.
  return us < 1 ? us : Math.round(us);
}

/** Exact, as a setting: `5m`. */
export function formatDurationUs(us: number): string {
  return inWholeUnits(us, settingUnits);
}

/** Rounded down to the largest unit that fits, so that a limit reads as `24d`. */
export function wholeDurationUs(us: number): number {
  const factor = settingUnits.find(([, unitUs]) => unitUs <= us)?.[1] ?? 1;
  return us - (us % factor);
}
