/** The wording that `nuthatch postgres status` and `nuthatch explain` share. Their callers escape it. */
import { readableSeconds } from '../../base/index.js';
import type { StatementSummary, TableUse, Uses } from '../../postgres/summary/summary.pure.js';

export const LABEL_COLUMNS = 12;
const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const;

export type Fields = Readonly<Record<string, readonly string[]>>;

/** Puts each label before the first of its lines. A field without lines is left out. */
export function labeled(fields: Fields): string[] {
  return Object.entries(fields).flatMap(([label, lines]) =>
    lines.map((line, at) => (at === 0 ? label : '').padEnd(LABEL_COLUMNS) + line),
  );
}

export function statementFields({
  reason,
  dependsOn,
  functions,
}: Omit<StatementSummary, keyof Uses>): Fields {
  return {
    'Why passed': reason === '' ? [] : [reason],
    'Depends on': [...new Set(dependsOn.map(useText))],
    Functions: functions.map(
      ({ name, reads }) =>
        `${name} is declared to read ${reads.map(({ table, columns }) => (columns.length === 0 ? table : `some rows of ${table}`)).join(', ') || 'no table'}`,
    ),
  };
}

export function usesText({ served, missed, passed }: Uses): string {
  return `${numberText(served)} served, ${numberText(missed)} missed, ${numberText(passed)} passed`;
}

export function numberText(count: number): string {
  return count.toLocaleString('en-US');
}

export function timeText(ms: number): string {
  const unit = UNITS.find(([, unitMs]) => ms >= 2 * unitMs);
  return unit === undefined ? readableSeconds(ms) : `${Math.ceil((10 * ms) / unit[1]) / 10} ${unit[0]}`;
}

function useText({ table, columns, reason }: TableUse): string {
  const rows =
    columns.length === 0 ? 'every change' : `the rows that it selects by ${[...new Set(columns)].join(', ')}`;
  return `${table}: ${rows}${reason === '' ? '' : `. ${reason}`}`;
}
