/** Asks a node on this machine one question, on a connection of its own. */
import { RawConnection } from './connection.js';

export async function ask(port: number, ...words: string[]): Promise<unknown> {
  const connection = await RawConnection.open(port);
  try {
    return await connection.call(...words);
  } finally {
    connection.socket.destroy();
  }
}

/** Resolves with a numeric field of INFO, or with NaN if the node is not listening or has no such field. */
export async function infoField(port: number, name: string): Promise<number> {
  const info = await ask(port, 'INFO').catch(() => '');
  return Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(String(info))?.[1]);
}
