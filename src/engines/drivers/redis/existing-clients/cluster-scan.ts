/**
 * Runs SCAN on each primary through a cluster client. The libraries differ in how they address a single node, but they
 * all route a script to the primary that owns the script's key. Each page is therefore read by a script, and the script
 * is given a key that belongs to the desired primary.
 *
 * While a slot is migrating, a key that does not exist leads to the importing node instead. The owner of that slot is
 * therefore reached through another slot. The importing node is reached through the migrating one, because it may hold
 * keys before it owns any slot.
 *
 * The client sends CLUSTER SLOTS to any node, which may not have heard of the latest move. The former owner of the slot
 * always has, so a slot also counts as migrating if the CLUSTER NODES of a primary gives it another owner.
 */
import type { Reply } from '../../../../resp/index.js';
import type { Argument } from '../../../connection/command-encoder.js';
import type { CallOptions } from '../../../connection/connection.js';
import { utf8Text } from '../../../connection/string-decoders.js';
import { ClientError, isDenied, ReplyFailure } from '../../../errors/errors.js';
import { slotOf } from '../../../keys/slot-of.js';
import type { CommandSender, Primaries } from '../../command-sender.js';
import { refuseNodes } from '../lua/lua-script.js';
import { type NodeLine, nodeLines, ownLine } from '../node-lines.js';
import type { ClientKeys } from './key-prefix.js';
import { type ClusterPrimary, keyInSlots, SlotMap } from './slot-map.js';

/**
 * This script checks that it is running on the expected node, and then scans one page. The check is skipped on services
 * that do not allow CLUSTER in scripts.
 */
const SCAN = `${refuseNodes}
local id = redis.pcall('CLUSTER', 'MYID')
if type(id) == 'string' and id ~= ARGV[1] then return false end
return redis.call('SCAN', unpack(ARGV, 2))`;
/** On services that do not allow CLUSTER in scripts, the result is empty, and so migrations go unnoticed. */
const NODES = `${refuseNodes}
local nodes = redis.pcall('CLUSTER', 'NODES')
return type(nodes) == 'string' and nodes or ''`;
/** How many slots are tried in search of one that is not migrating. */
const MAX_TRIED_SLOTS = 4;

/** A primary, and a key for which a script runs on it. */
interface Route {
  readonly primary: ClusterPrimary;
  readonly key: Buffer;
}

interface Migration {
  readonly slot: number;
  /** The node that receives the keys, or undefined if that is the replying node. */
  readonly target: ClusterPrimary | undefined;
}

/** A node's reply to CLUSTER NODES, and the migrations that it shows. */
interface Report {
  readonly view: string;
  readonly migrations: readonly Migration[];
}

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
  const fullPrefix = keys.joined(prefix);
  const owners = await Promise.all(
    [...slots.keysWith(fullPrefix)].map(([primary, key]) =>
      avoidMigrations(caller, slots, { primary, key }, deadlineMs),
    ),
  );
  const routes = new Map<string, Route>(owners.map((route) => [route.primary.id, route]));
  for (const { slot, target } of owners.flatMap(({ migrations }) => migrations)) {
    if (target === undefined || routes.has(target.id)) continue;
    const key = keyInSlots(fullPrefix, (each) => each === slot);
    if (key !== undefined) routes.set(target.id, { primary: target, key });
  }
  return {
    callers: [...routes.values()].map(({ primary, key }) => new PrimaryCaller(caller, primary, key, keys)),
    views: owners.map(({ view }) => view),
    async haveMoved(leftMs) {
      const reports = await Promise.all(owners.map((route) => readMigrations(caller, slots, route, leftMs)));
      // A slot that has left and returned shows only in the epoch.
      const showMove = reports.some(
        ({ view, migrations }, i) =>
          migrations.length > 0 || ownLine(view)?.epoch !== ownLine(owners[i].view)?.epoch,
      );
      return showMove || !slots.equals(await readSlots(caller, leftMs));
    },
  };
}

/** Returns a route to the same primary whose key is not in a migrating slot, and the migrations of that primary. */
async function avoidMigrations(
  caller: CommandSender,
  slots: SlotMap,
  { primary, key: firstKey }: Route,
  deadlineMs: number,
): Promise<Route & Report> {
  const migrating = new Set<number>();
  // Only a key without the hash tag can be in another slot. The rest is kept, because an ACL may require the prefix.
  const stem = firstKey.includes('{') ? firstKey.subarray(0, firstKey.indexOf('{')) : firstKey;
  let key: Buffer | undefined = firstKey;
  for (let tried = 0; tried < MAX_TRIED_SLOTS && key !== undefined; tried++) {
    const report = await readMigrations(caller, slots, { primary, key }, deadlineMs).catch((error) => {
      // If the ACL requires the hash tag too, the primary cannot be reached until the migration has finished.
      throw tried > 0 && isDenied(error) ? slotsAreMoving(primary) : error;
    });
    for (const { slot } of report.migrations) migrating.add(slot);
    if (!migrating.has(slotOf(key))) return { primary, key, ...report };
    key = keyInSlots(stem, (slot) => slots.ownerOf(slot) === primary && !migrating.has(slot));
  }
  throw slotsAreMoving(primary);
}

/** Returns the migrations of the node on which a script runs for the route's key. */
async function readMigrations(
  caller: CommandSender,
  slots: SlotMap,
  { primary, key }: Route,
  deadlineMs: number,
): Promise<Report> {
  try {
    const nodes = String(await caller.call(['EVAL', NODES, 1, key], { deadlineMs, decode: utf8Text }));
    const lines = nodeLines(nodes);
    return { view: nodes, migrations: [...runningMigrations(lines), ...finishedMigrations(lines, slots)] };
  } catch (error) {
    throw errorOfPrimary(primary, error);
  }
}

function runningMigrations(lines: readonly NodeLine[]): Migration[] {
  return lines
    .flatMap(({ migrations }) => migrations)
    .map(({ slot, target }) => ({
      slot,
      target: target === undefined ? undefined : primaryIn(lines, target),
    }));
}

/** For each range of slots in CLUSTER NODES, returns the first slot that has another owner in `slots`, if there is one. */
function finishedMigrations(lines: readonly NodeLine[], slots: SlotMap): Migration[] {
  return lines.flatMap(({ id, ranges }) =>
    ranges.flatMap(({ first, last }) => {
      for (let slot = first; slot <= last; slot++)
        if (slots.ownerOf(slot)?.id !== id) return [{ slot, target: primaryIn(lines, id) }];
      return [];
    }),
  );
}

function primaryIn(lines: readonly NodeLine[], id: string): ClusterPrimary {
  return { id, address: lines.find((line) => line.id === id)?.address.split('@')[0] || id };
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
      throw errorOfPrimary(this.#primary, error);
    }
  }
}

function errorOfPrimary({ address }: ClusterPrimary, error: unknown): unknown {
  if (!(error instanceof ClientError) || error instanceof ReplyFailure) return error;
  const message = `The keys of the primary ${address} cannot be read. ${error.message}`;
  const { code, retryable, mayHaveRun } = error;
  return new ClientError(code, message, { cause: error, retryable, mayHaveRun });
}

function slotsAreMoving(primary: ClusterPrimary): unknown {
  return errorOfPrimary(primary, new ClientError('NODE_DOWN', 'Its slots are moving to another primary.'));
}
