/** A node for the tests of read leases. Only the test moves its clock. */
import type { NodeOptions } from '../config/options.js';
import { eventually, resp3, type TestClient, type TestNode, withNode } from '../test-client.testkit.js';

export const OK = '+OK\r\n';
export const GRACE_MS = 573;
export const invalid = (key: string): string =>
  `>2\r\n$10\r\ninvalidate\r\n*1\r\n$${key.length}\r\n${key}\r\n`;
export const unleased = (key: string): string => `>3${invalid(key).slice(2)}$7\r\nnolease\r\n`;
export const ALL_INVALID = '>2\r\n$10\r\ninvalidate\r\n_\r\n';

export interface World extends TestNode {
  pass(ms: number): void;
  /** A client with a read lease. */
  holder(options?: string): Promise<TestClient>;
}

export function withWorld(body: (world: World) => Promise<void>, options: NodeOptions = {}): Promise<void> {
  let nowMs = 10_000;
  const clock = { wallMs: () => 1_700_000_000_000 + nowMs, monotonicMs: () => nowMs };
  return withNode({ clock, ...options }, async (node) => {
    const holder = async (more = ''): Promise<TestClient> => {
      const client = await node.connect();
      await resp3(client);
      await client.exchange(`CLIENT TRACKING ON${more}`, OK);
      await client.exchange('LEASE.PUSHES 0', ':0\r\n');
      return client;
    };
    const pass = (ms: number): void => {
      nowMs += ms;
    };
    await body({ ...node, pass, holder });
  });
}

/** The client reads a key that has a value. */
export async function reads(world: World, client: TestClient, key: string, value = '1'): Promise<void> {
  const writer = await world.connect();
  await writer.exchange(`SET ${key} ${value}`, OK);
  await client.exchange(`GET ${key}`, `$${value.length}\r\n${value}\r\n`);
}

/** Sends a write whose reply must wait. */
export async function waits({ inside }: TestNode, client: TestClient, line: string): Promise<void> {
  client.send(...line.split(' '));
  await eventually(() => inside.acks.held.sessionCount === 1, `the reply to ${line} waits`);
}
