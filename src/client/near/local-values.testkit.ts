/** A near cache without an engine. The test plays the change streams, and sets the time. */
import { onTestFinished } from 'vitest';
import { Random } from '../../base/index.js';
import type { HitConfirmer } from '../../engines/changes/hit-confirmer.js';
import { ManualTime } from '../../engines/connection/fake-server.testkit.js';
import type { TimeSource } from '../../engines/time/time-source.js';
import { jsonSerializer, type Serializer } from '../../engines/values/serializer.js';
import { Events } from '../observe/events.js';
import { LocalValues, type NearOptions } from './local-values.js';
import type { NearFacts } from './near-facts.js';
import { HotKeyTracker } from './policy/hot-key-events.js';

export interface Stage {
  readonly near: LocalValues;
  /** It counts the requests for a confirmation, and never answers them. */
  readonly confirmer: HitConfirmer & { asked: number };
  /** Offers a value from node 0, unless the facts say otherwise. */
  enter(key: string, value: unknown, facts?: Partial<NearFacts>): boolean;
}

export function stageOf(
  options: Partial<NearOptions>,
  time: TimeSource = new ManualTime(),
  serializer: Serializer = jsonSerializer,
): Stage {
  const random = new Random(1);
  const createHotKeys = () => new HotKeyTracker({ prefix: '' }, new Events(), time, random);
  const near = new LocalValues(
    { kind: 'all', maxBytes: 2 ** 23, ttlMs: 60_000, provenTtlMs: 60_000, copy: false, ...options },
    { serializer, time, random, deadlineMs: 200, createHotKeys },
  );
  onTestFinished(() => near.close());
  const confirmer: Stage['confirmer'] = {
    asked: 0,
    confirm() {
      confirmer.asked++;
      return new Promise(() => {});
    },
    planReport() {},
  } as unknown as Stage['confirmer'];
  const enter: Stage['enter'] = (key, value, facts) => {
    const all = {
      node: 0,
      tags: [],
      freshMs: 1e9,
      loadMs: 0,
      refreshes: false,
      sentMs: time.now(),
      ...facts,
    };
    return near.enter(key, near.share(key, { value, data: undefined }), all, near.stamp());
  };
  return { near, confirmer, enter };
}
