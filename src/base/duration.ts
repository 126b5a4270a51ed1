/**
 * Durations as text: `250ms`, `5m`, `1.5h`. Settings may also use microseconds, whole words (`5 minutes`) and several
 * units (`1m30s`).
 */
import { inWholeUnits, quantity, settingQuantity } from './quantity.js';

const unitMs = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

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

/** The units of a `Duration`: milliseconds, seconds, minutes, hours and days. */
export type DurationUnit = keyof typeof unitMs;

/** A length of time: a number of milliseconds, or a string with one of the units ms, s, m, h and d, such as `'5m'`. */
export type Duration = number | `${number}${DurationUnit}`;

export const DURATION_FORMS = "milliseconds, or a number with ms, s, m, h or d such as '5m'";

/** In ms; NaN if it is invalid. May be fractional or negative. */
export function durationMs(duration: Duration): number {
  return typeof duration === 'number' ? duration : quantity(duration, unitMs);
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
