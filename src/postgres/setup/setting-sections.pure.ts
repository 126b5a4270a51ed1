/** Decides which settings of the server must change, and whether it needs a restart. */

import type { Section } from '../catalog/sql-text.pure.js';
import { ServerRules } from '../database/server-rules.pure.js';
import type { SettingName, SetupFacts } from './facts.pure.js';
import { HOSTS } from './hosts.pure.js';

/** The reader and the spare each need a slot and a replication connection. */
const NEEDED = 2;
const ADDED_ROOM = 10;

interface Change {
  readonly name: SettingName;
  readonly value: string;
  readonly text: string;
  isEnough(value: string): boolean;
}

export function settingSections(facts: SetupFacts): Section[] {
  const changes = neededChanges(facts);
  if (changes.length === 0) return [];
  const sections = changes.filter((change) => !isPending(change, facts)).map((one) => sectionFor(one, facts));
  const names = changes.map(({ name }) => name).join(' and ');
  const text =
    sections.length > 0
      ? `Restart PostgreSQL afterwards, because it reads ${names} only when it starts.`
      : `Restart PostgreSQL. The change of ${names} is pending until then.`;
  return [...sections, { kind: 'manual', text }];
}

function neededChanges({ status, ownSlots, senders }: SetupFacts): Change[] {
  const changes: Change[] = [];
  if (status.walLevel !== 'logical')
    changes.push({
      name: 'wal_level',
      value: 'logical',
      text: `wal_level is '${status.walLevel}', but must be 'logical'.`,
      isEnough: (value) => value === 'logical',
    });
  const needRoom = (name: SettingName, limit: number, isEnough: (limit: number) => boolean): void => {
    if (isEnough(limit)) return;
    const text = `${name} is ${limit}, which leaves no room for the ${NEEDED} that the cache needs. Raise it to ${limit + ADDED_ROOM}, and do so on any standbys first.`;
    changes.push({
      name,
      value: `${limit + ADDED_ROOM}`,
      text,
      isEnough: (value) => isEnough(Number(value)),
    });
  };
  // A cache that is already running needs no room for a second set of slots.
  const slots = Object.fromEntries(Object.entries(status.slots).filter(([name]) => !ownSlots.includes(name)));
  needRoom(
    'max_replication_slots',
    status.maxSlots,
    (maxSlots) => new ServerRules().lackOfSlots({ ...status, slots, maxSlots }) === undefined,
  );
  needRoom('max_wal_senders', status.maxSenders, (limit) => senders - ownSlots.length + NEEDED <= limit);
  return changes;
}

function isPending({ name, isEnough }: Change, { settings, configured }: SetupFacts): boolean {
  if (settings[name].isOnCommandLine) return false;
  return configured === null ? settings[name].isPending : isEnough(configured[name] ?? '');
}

function sectionFor({ name, value, text }: Change, { settings, hostRole }: SetupFacts): Section {
  const manual = (remedy: string): Section => ({ kind: 'manual', text: `${text} ${remedy}` });
  const lines = [`ALTER SYSTEM SET ${name} = ${value};`];
  if (hostRole !== null)
    return manual(
      name === 'wal_level' ? HOSTS[hostRole].walLevel : 'Change it in the settings of your host.',
    );
  if (settings[name].isOnCommandLine)
    return manual(`The command line of the server sets it, so pass -c ${name}=${value} there.`);
  if (settings[name].mayAlter)
    return { kind: 'run', text: `${text} This statement cannot run inside a transaction.`, lines };
  const remedy =
    'Your role may not use ALTER SYSTEM. Change it in the settings of your host, or ask a superuser to run:';
  return { ...manual(remedy), lines };
}
