/** Requests the pages of a node's HTTP port. */
import { setTimeout as sleep } from 'node:timers/promises';
import { fetchPage, parseMetrics } from '#test/harness/http-pages.js';
import type { TestNode } from '../test-client.testkit.js';
import { REUSE_MS } from './metrics-page.js';

/** Resolves with the status and the body, as in "200 ok\n". */
export function pageOf({ running }: TestNode, path: string): Promise<string> {
  return fetchPage(`http://127.0.0.1:${running.httpPort}${path}`);
}

/** Resolves with the value of each series, from a page that is not older than this call. */
export async function metricsOf(node: TestNode): Promise<Record<string, number>> {
  await sleep(REUSE_MS + 2);
  return parseMetrics(await pageOf(node, '/metrics'));
}
