/**
 * A client for a single server can be connected to a cluster node, where SCAN would list only the keys of one shard. Such a
 * node redirects commands for the keys of other shards, so a scan begins by trying keys from all over the slots. Unlike
 * CLUSTER SLOTS, this needs no further permission, and accepts proxies that hide their shards.
 */
import { SLOT_COUNT } from '../../../../base/index.js';
import { isDenied, ReplyFailure } from '../../../errors/errors.js';
import { slotOf } from '../../../keys/slot-of.js';
import type { CommandSender } from '../../command-sender.js';
import { refuseNodes } from '../lua/lua-script.js';

/** The slots are divided into this many ranges, and one key of each is tried. */
const RANGES = 16;

/** Rejects if the server redirects keys with this prefix. `caller` must not apply the client's key prefix. */
export async function checkOnlyPrimary(
  caller: CommandSender,
  prefix: Buffer,
  deadlineMs: number,
): Promise<void> {
  const keys = sampleKeys(prefix);
  const tryKeys = (some: readonly Buffer[]) =>
    caller.call(['EVAL', refuseNodes, some.length, ...some], { deadlineMs });
  try {
    await tryKeys(keys);
  } catch (error) {
    if (!(error instanceof ReplyFailure)) throw error;
    // Proxies and clusters with a single shard also refuse keys of several slots in one command.
    await Promise.all(
      keys.map((key) => tryKeys([key]).catch((failure) => isDenied(failure) || Promise.reject(failure))),
    );
  }
}

function sampleKeys(prefix: Buffer): Buffer[] {
  const keyOfRange = new Map<number, Buffer>();
  for (let n = 0; keyOfRange.size < RANGES; n++) {
    // A prefix with a hash tag has all of its keys in one slot.
    if (n === RANGES && keyOfRange.size === 1) break;
    const key = Buffer.concat([prefix, Buffer.from(String(n))]);
    keyOfRange.set(Math.floor((slotOf(key) * RANGES) / SLOT_COUNT), key);
  }
  return [...keyOfRange.values()];
}
