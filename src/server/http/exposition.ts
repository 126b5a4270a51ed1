/** Prometheus' text format, version 0.0.4: https://prometheus.io/docs/instrumenting/exposition_formats/ */

export const EXPOSITION_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

/** One series. Its first element follows the name of the metric, as in `{command="get"}` or `_sum`. */
export type Sample = readonly [suffix: string, value: number];

/** A metric, and how to read it from a source. */
export interface Metric<Source> {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  /** Returns undefined if the metric does not apply to this node now. */
  readonly read: (source: Source) => number | boolean | readonly Sample[] | undefined;
}

export function counter<Source>(name: string, help: string, read: Metric<Source>['read']): Metric<Source> {
  return { name, type: 'counter', help, read };
}

export function gauge<Source>(name: string, help: string, read: Metric<Source>['read']): Metric<Source> {
  return { name, type: 'gauge', help, read };
}

/** Returns one sample for each entry, with the entry's name as the value of the label. */
export function labelled(label: string, entries: Iterable<readonly [string, number]>): Sample[] {
  return Array.from(entries, ([name, value]) => [labelsText({ [label]: name }), value]);
}

/** Returns the labels of one series, in braces. */
export function labelsText(labels: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(labels).map(([label, value]) => `${label}="${escaped(value)}"`);
  return `{${pairs.join(',')}}`;
}

export function samplesOf<Source>({ read }: Metric<Source>, source: Source): readonly Sample[] {
  const result = read(source) ?? [];
  return typeof result === 'object' ? result : [['', Number(result)]];
}

/** Returns the lines of one metric, or an empty string if it has no samples. */
export function metricText({ name, type, help }: Metric<never>, samples: Iterable<Sample>): string {
  let text = '';
  for (const [suffix, value] of samples)
    text += `${name}${suffix} ${value === Number.POSITIVE_INFINITY ? '+Inf' : value}\n`;
  return text && `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${text}`;
}

function escaped(value: string): string {
  return value.replace(/[\\"]/g, '\\$&').replaceAll('\n', '\\n');
}
