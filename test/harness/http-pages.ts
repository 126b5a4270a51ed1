/** Requests pages as a probe or as Prometheus would. */
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';

/** Resolves with the status and the body, as in "200 ok\n", or with the code of the error, such as "ECONNREFUSED". */
export async function fetchPage(url: string): Promise<string> {
  try {
    const [response] = (await once(get(url, { agent: false }), 'response')) as [IncomingMessage];
    return `${response.statusCode} ${await text(response)}`;
  } catch (error) {
    return String((error as NodeJS.ErrnoException).code);
  }
}

/** Returns the value of each series, under its name with its labels. */
export function parseMetrics(page: string): Record<string, number> {
  const samples = page.matchAll(/^([a-z]\S*) (\S+)$/gm);
  return Object.fromEntries(Array.from(samples, ([, series, value]) => [series, Number(value)]));
}
