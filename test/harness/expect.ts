/** Assertions for replies that cannot be compared byte by byte, because they contain ids, ports or versions. */
import assert from 'node:assert/strict';
import { decode, type Reply, show } from './frames.js';

/** Either the exact frame as a string, or a function that checks the decoded reply. */
export type Expected = string | ((reply: Reply) => void);

export function expectReply(frame: Buffer | undefined, expected: Expected, what: string): void {
  assert.ok(frame, `${what}: the connection was closed`);
  if (typeof expected === 'string') {
    assert.equal(show(frame), show(expected), what);
    return;
  }
  try {
    expected(decode(frame));
  } catch (error) {
    throw new Error(`${what}: ${(error as Error).message}; the reply is ${show(frame)}`);
  }
}

/** Returns the entries of a RESP3 map, or of the flat array that RESP2 sends instead. */
export function entries(reply: Reply): Map<string, Reply> {
  assert.ok(Array.isArray(reply.value), 'expected a map or a flat array');
  assert.ok(reply.type === '%' || reply.type === '*', `unexpected type ${reply.type}`);
  const found = new Map<string, Reply>();
  for (let i = 0; i < reply.value.length; i += 2) found.set(String(reply.value[i].value), reply.value[i + 1]);
  return found;
}

export function items(reply: Reply): readonly Reply[] {
  assert.ok(Array.isArray(reply.value), `expected an array instead of ${reply.type}${reply.value}`);
  return reply.value;
}

export function text(reply: Reply | undefined): string {
  assert.equal(typeof reply?.value, 'string');
  const value = reply?.value as string;
  // A verbatim string begins with its format.
  return reply?.type === '=' ? value.slice('txt:'.length) : value;
}

/** Asserts that the reply is an integer from `low` to `high`, and returns it. */
export function integer(reply: Reply | undefined, low: number, high: number): number {
  assert.equal(reply?.type, ':', 'expected an integer');
  const value = Number(reply?.value);
  assert.ok(value >= low && value <= high, `${value} is not from ${low} to ${high}`);
  return value;
}
