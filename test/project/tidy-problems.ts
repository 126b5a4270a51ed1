/** Runs the checks of `npm run tool -- tidy` inside the test process. */
export const tidyScript = new URL('../../../scripts/tidy.mjs', import.meta.url);

const { check } = (await import(tidyScript.href)) as {
  check: (directory: string) => Iterable<[path: string, line: number, message: string]>;
};

/** Returns what `npm run tool -- tidy` would print for the tree under `directory`. */
export function problemsIn(directory: string): string {
  return [...check(directory)].map(([path, line, message]) => `${path}:${line}: ${message}\n`).join('');
}
