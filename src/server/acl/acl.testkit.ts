/** A node with an ACL file, for tests. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { NodeOptions } from '../config/options.js';
import { type TestClient, type TestNode, withNode } from '../test-client.testkit.js';

/** Calls `body` with the path of a temporary file. */
export async function withAclFile<T>(
  content: string | Buffer,
  body: (path: string) => T,
): Promise<Awaited<T>> {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-acl-'));
  try {
    const path = join(directory, 'users.acl');
    writeFileSync(path, content);
    return await body(path);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

export interface NodeWithUsers extends TestNode {
  readonly path: string;
  /** Connects as a user whose password is `pw`. */
  logIn(name: string): Promise<TestClient>;
  /** Replaces the file and loads it. Returns the problems. */
  reload(content: string): readonly string[];
}

export function withUsers(
  content: string,
  body: (node: NodeWithUsers) => Promise<void>,
  options: NodeOptions = {},
): Promise<void> {
  return withAclFile(content, (path) =>
    withNode({ ...options, aclFile: path }, (node) =>
      body({
        ...node,
        path,
        async logIn(name) {
          const client = await node.connect();
          await client.exchange(`AUTH ${name} pw`, '+OK\r\n');
          return client;
        },
        reload(next) {
          writeFileSync(path, next);
          return node.inside.users.configure();
        },
      }),
    ),
  );
}

export const noPermission = {
  command: (name: string) => `-NOPERM this user has no permissions to run the '${name}' command\r\n`,
  key: '-NOPERM this user has no permissions to access one of the keys used as arguments\r\n',
  channel: '-NOPERM this user has no permissions to access one of the channels used as arguments\r\n',
};
