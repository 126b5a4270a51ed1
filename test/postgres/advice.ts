/** Provokes the messages of `nuthatch/postgres`, and follows their advice as a user would. */
import assert from 'node:assert/strict';
import { eventually, succeeds } from '../harness/eventually.js';
import type { Shop } from './shop.js';

const POLL = { intervalMs: 50 };

/** Starts to follow, and returns the message of the mistake that the first reads report. */
export async function firstRead(shop: Shop, pattern: RegExp): Promise<string> {
  await shop.follow().ready();
  // If creating the slots takes long, `ready()` resolves before the log is being read.
  await shop.followed.caughtUp();
  await shop.read();
  return shop.problem(pattern);
}

export function statementsOf(message: string): string[] {
  const statements = message.match(/\b(ALTER|CREATE|DROP) [^;]+;/g) ?? [];
  assert.notEqual(statements.length, 0, `The message contains no SQL: ${message}`);
  return statements;
}

/** Runs the statements that a message recommends. */
export async function fix(shop: Shop, message: string): Promise<void> {
  for (const statement of statementsOf(message)) await shop.sql(statement);
}

/** The application is not restarted, so this also shows that it notices the fix by itself. */
export async function untilFixed(shop: Shop): Promise<void> {
  await eventually(() => succeeds(shop.followed.ready()), 'the cache follows the database', POLL);
  await eventually(() => shop.followed.stats().problem === undefined, 'no problem is reported', POLL);
  await shop.untilCached();
  assert.deepEqual(shop.followed.stats().problems, []);
}
