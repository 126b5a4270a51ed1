/**
 * Runs SCAN on each primary through a cluster client. The libraries differ in how they address a single node, but they
 * all route a script to the primary that owns the script's key. Each page is therefore read by a script, and the script
 * is given a key that belongs to the desired primary.
 */
import type { Reply } from '../../../../resp/index.js';
import type { Argument } from '../../../connection/command-encoder.js';
import type { CallOptions } from '../../../connection/connection.js';
import { utf8Text } from '../../../connection/string-decoders.js';
import { ClientError, ReplyFailure } from '../../../errors/errors.js';
import type { CommandSender, Primaries } from '../../command-sender.js';
import { refuseNodes } from '../lua/lua-script.js';
import type { ClientKeys } from './key-prefix.js';
import { type ClusterPrimary, SlotMap } from './slot-map.js';

/**
 * This script checks that it is running on the expected node, and then scans one page. The check is skipped on services
 * that do not allow CLUSTER in scripts.
 */
const SCAN = `${refuseNodes}
local id = redis.pcall('CLUSTER', 'MYID')
if type(id) == 'string' and id ~= ARGV[1] then return false end
return redis.call('SCAN', unpack(ARGV, 2))`;
/**
 * Checks for slots that are being migrated. CLUSTER NODES shows such slots as [93->-ID] or [93-<-ID], but only in the
 * line that describes the replying node.
 */
const IS_MOVING_SLOTS = `
local nodes = redis.pcall('CLUSTER', 'NODES')
return type(nodes) == 'string' and string.find(nodes, '%[%d+%-[<>]%-') and 1 or 0`;

/**
 * Lists the primaries that may hold keys with a prefix, and rejects if a slot has no primary. `caller` must not apply
 * the client's key prefix, because `keys` does that.
 */
export async function primariesOf(
  caller: CommandSender,
  keys: ClientKeys,
  prefix: string,
  deadlineMs: number,
): Promise<Primaries> {
  const slots = await readSlots(caller, deadlineMs);
  const reached = [...slots.keysWith(keys.joined(prefix))];
  return {
    callers: reached.map(([primary, key]) => new PrimaryCaller(caller, primary, key, keys)),
    async haveMoved(leftMs) {
      const calls = reached.map(([, key]) =>
        caller.call(['EVAL', IS_MOVING_SLOTS, 1, key], { deadlineMs: leftMs }),
      );
      return (await Promise.all(calls)).includes(1) || !slots.equals(await readSlots(caller, leftMs));
    },
  };
}

export function readSlots(caller: CommandSender, deadlineMs: number): Promise<SlotMap> {
  const take = (reply: Reply<string>): SlotMap => new SlotMap(reply);
  return caller.call(['CLUSTER', 'SLOTS'], { deadlineMs, decode: utf8Text, take });
}

/** Sends SCAN to one primary, and rejects all other commands. */
class PrimaryCaller implements CommandSender {
  readonly #caller: CommandSender;
  readonly #primary: ClusterPrimary;
  readonly #key: Buffer;
  readonly #keys: ClientKeys;

  constructor(caller: CommandSender, primary: ClusterPrimary, key: Buffer, keys: ClientKeys) {
    this.#caller = caller;
    this.#primary = primary;
    this.#key = key;
    this.#keys = keys;
  }

  async call<B, R>(args: readonly Argument[], options: CallOptions<B, R>): Promise<R> {
    const { id, address } = this.#primary;
    if (args[0] !== 'SCAN')
      throw new ClientError('ARGUMENT', `Only SCAN can be sent directly to ${address}.`);
    const { take } = options;
    const [, ...words] = this.#keys.sent(args);
    const taken = (reply: Reply<B>): R => {
      if (reply === null) throw new ClientError('NODE_DOWN', 'Its slots have moved to another primary.');
      const page = this.#keys.received('SCAN', reply) as Reply<B>;
      return take === undefined ? (page as R) : take(page);
    };
    try {
      const script = ['EVAL', SCAN, 1, this.#key, id, ...words];
      return await this.#caller.call(script, { ...options, take: taken });
    } catch (error) {
      if (!(error instanceof ClientError) || error instanceof ReplyFailure) throw error;
      const message = `The keys of the primary ${address} cannot be read. ${error.message}`;
      const { code, retryable, mayHaveRun } = error;
      throw new ClientError(code, message, { cause: error, retryable, mayHaveRun });
    }
  }
}
