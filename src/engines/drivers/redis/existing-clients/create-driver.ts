/** Creates a driver that uses an application's existing Redis client. Closing the driver leaves that client open. */

import type { Reply } from '../../../../resp/index.js';
import { replyToString } from '../../../connection/reply-text.js';
import { utf8Text } from '../../../connection/string-decoders.js';
import { ClientError, ReplyFailure } from '../../../errors/errors.js';
import { createRandom } from '../../../time/random.js';
import { ResponsiveStopwatch } from '../../../time/responsive-time.js';
import type { TimeSource } from '../../../time/time-source.js';
import { isDirectServer } from '../../driver-factory.js';
import type { EngineListener, EngineOptions } from '../../engine.js';
import { PolledWaits } from '../lease-waits.js';
import { refuseNodes } from '../lua/lua-script.js';
import { RedisDriver } from '../redis-driver.js';
import type { GuardTag } from '../redis-driver-parts.js';
import { readSlots } from './cluster-scan.js';
import type { ClientCaller } from './existing-client-caller.js';

const READY_MS = 2_000;
const POLL_MS = 20;

export function createExistingClientDriver(
  caller: ClientCaller,
  options: EngineOptions,
  listener: EngineListener,
  time: TimeSource,
  guardTag?: GuardTag,
): RedisDriver {
  const random = createRandom();
  /** It is undefined until `ready` or a write has asked, because that would connect a lazy client. While it is not true, each write takes a second round trip to look for marks. */
  let isDirect: boolean | undefined;
  const seesOtherKeys = (): boolean => {
    if (isDirect !== undefined || !caller.isOfOneServer) return isDirect === true;
    const take = (info: Reply<string>): void => {
      isDirect = isDirectServer(replyToString(info));
    };
    isDirect = false;
    caller.call(['INFO', 'server'], { deadlineMs: READY_MS, decode: utf8Text, take }).catch(() => {});
    return false;
  };
  const keysOfPrimaries = async (deadlineMs: number): Promise<Uint8Array[]> => {
    const slots = await readSlots(caller.withoutPrefix, deadlineMs);
    const keys = slots.keysWith(Buffer.from(caller.keyPrefix + (options.barriers?.prefix ?? '')));
    return [...keys.values()].map((key) => key.subarray(Buffer.byteLength(caller.keyPrefix)));
  };
  const driver = new RedisDriver(
    {
      caller,
      readsDirectly: caller.isOfOneServer,
      seesOtherKeys,
      isCluster: caller.isCluster,
      keysOfPrimaries: caller.isCluster ? keysOfPrimaries : undefined,
      time,
      guardTag,
      keyPrefix: caller.keyPrefix,
      waits: (onWake, { look }) => new PolledWaits(time, random, onWake, look),
      description: `redis over ${caller.library}`,
      ready: async () => {
        await becomesReady(caller, time);
        seesOtherKeys();
        const runScript = (...keys: string[]) =>
          caller.call(['EVAL', refuseNodes, keys.length, ...keys], { deadlineMs: READY_MS });
        // Some services refuse scripts without keys, and others restrict which keys a user may access. So the script is
        // tried without a key first, and then with one.
        await runScript().catch((error) =>
          error instanceof ReplyFailure ? runScript('ready') : Promise.reject(error),
        );
      },
      close: () => caller.close(),
    },
    options,
    listener,
  );
  caller.listen((problem) => {
    listener.onReachability(problem, options.node ?? 0);
    isDirect = undefined;
    if (problem === undefined) driver.connected();
    else driver.disconnected();
  });
  return driver;
}

function becomesReady(caller: ClientCaller, time: TimeSource): Promise<void> {
  const stopwatch = new ResponsiveStopwatch(time);
  return new Promise<void>((resolve, reject) => {
    const poll = (): void => {
      if (caller.end !== undefined) reject(caller.end);
      else if (caller.isReady) resolve();
      else if (stopwatch.elapsedMs < READY_MS) time.later(poll, POLL_MS, true);
      else {
        const message = `The ${caller.library} client did not connect within ${READY_MS} ms. Connect it before you use the cache.`;
        reject(new ClientError('CONNECT_FAILED', message));
      }
    };
    poll();
  }).finally(() => stopwatch.stop());
}
