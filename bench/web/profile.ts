/** Lists the functions in which a V8 CPU profile spends the most time. */
import type { Profiler } from 'node:inspector';
import { basename } from 'node:path';

export interface FunctionShare {
  readonly name: string;
  /** The share of the samples in which the function itself was running. */
  readonly self: number;
  /** The share of the samples in which it was on the stack. */
  readonly total: number;
}

const LISTED_FUNCTIONS = 30;

/** Returns two lists, by self time and by total time. Times are per request. */
export function profileText(profile: Profiler.Profile, requests: number): string {
  const shares = functionShares(profile);
  const usPerRequest = (profile.endTime - profile.startTime) / requests;
  const top = (by: 'self' | 'total'): string[] => [
    `  By ${by} time:`,
    ...shares
      .sort((a, b) => b[by] - a[by])
      .slice(0, LISTED_FUNCTIONS)
      .map((one) => {
        const [percent, us] = [(100 * one[by]).toFixed(1), (usPerRequest * one[by]).toFixed(2)];
        return `  ${percent.padStart(6)} % ${us.padStart(7)} µs  ${one.name}`;
      }),
  ];
  return [...top('self'), ...top('total')].join('\n');
}

export function functionShares({ nodes, samples = [] }: Profiler.Profile): FunctionShare[] {
  const names = new Map(nodes.map(({ id, callFrame }) => [id, nameOf(callFrame)]));
  const parents = new Map(nodes.flatMap(({ id, children = [] }) => children.map((child) => [child, id])));
  const shares = new Map([...names.values()].map((name) => [name, { name, self: 0, total: 0 }]));
  const shareOf = (id: number) => shares.get(names.get(id) as string) as { self: number; total: number };
  for (const sample of samples) {
    shareOf(sample).self += 1 / samples.length;
    // A recursive function counts once for each sample. The root has no parent, and is left out.
    const onStack = new Set<{ total: number }>();
    for (let id = sample; parents.has(id); id = parents.get(id) as number) onStack.add(shareOf(id));
    for (const share of onStack) share.total += 1 / samples.length;
  }
  return [...shares.values()].filter(({ total }) => total > 0);
}

function nameOf({ functionName, url, lineNumber }: Profiler.ProfileNode['callFrame']): string {
  const name = functionName || '(anonymous)';
  return url === '' ? name : `${name} ${url.startsWith('node:') ? url : basename(url)}:${lineNumber + 1}`;
}
