/** The scenarios, their libraries, and the messages between the bench and its processes. */
import { askChild } from '../processes.js';

export const scenarioNames = ['near', 'hot', 'valkey'] as const;
export type ScenarioName = (typeof scenarioNames)[number];

export const contenderNames = [
  'nuthatch',
  'nuthatch without copies',
  'map',
  'ioredis',
  'node-redis',
  'node-redis without deadline',
  'bentocache',
  'cacheable',
] as const;
export type ContenderName = (typeof contenderNames)[number];

export interface Scenario {
  /** The number of keys, if it does not depend on the options. */
  readonly entries?: number;
  readonly callers: number;
  /** Nuthatch comes first. */
  readonly contenders: readonly ContenderName[];
}

export const scenarios: Readonly<Record<ScenarioName, Scenario>> = {
  near: { callers: 1, contenders: ['nuthatch', 'map', 'node-redis', 'bentocache', 'cacheable'] },
  hot: { entries: 16, callers: 1, contenders: ['nuthatch', 'nuthatch without copies', 'map'] },
  valkey: { callers: 64, contenders: ['nuthatch', 'ioredis', 'node-redis', 'node-redis without deadline'] },
};

export interface Question {
  readonly scenario: ScenarioName;
  readonly contender: ContenderName;
  /** Port of the server. */
  readonly port: number;
  readonly entries: number;
  readonly callers: number;
  readonly seconds: number;
}

export interface Answer {
  readonly perSecond: number;
  /** CPU time per operation of the client process, all threads, with the kernel's work for it. */
  readonly cpuUsPerOperation: number;
}

export function measure(core: number, question: Question, nodeArguments: string[]): Promise<Answer> {
  return askChild(core, new URL('./contender-process.js', import.meta.url), question, nodeArguments);
}
