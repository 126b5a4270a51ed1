/** The scenarios, their libraries, and the messages between the bench and its processes. */
import { askChild } from '../processes.js';

export const scenarioNames = ['near', 'hot', 'get', 'load', 'valkey', 'cluster'] as const;
export type ScenarioName = (typeof scenarioNames)[number];

export const orders = ['in sequence', 'skewed'] as const;
export type Order = (typeof orders)[number];

export const contenderNames = [
  'nuthatch',
  'nuthatch without copies',
  'map',
  'ioredis',
  'ioredis without deadline',
  'ioredis with parsing',
  'node-redis',
  'node-redis without deadline',
  'node-redis with parsing',
  'node-redis with parsing without deadline',
  'ioredis cluster',
  'node-redis cluster',
  'node-redis cluster without deadline',
  'bentocache',
  'cacheable',
] as const;
export type ContenderName = (typeof contenderNames)[number];

export interface Scenario {
  /** Size of a stored value. */
  readonly valueBytes: number;
  /** The number of keys, if it does not depend on the options. */
  readonly entries?: number;
  readonly callers: number;
  readonly orders: readonly Order[];
  /** Nuthatch comes first. */
  readonly contenders: readonly ContenderName[];
}

export const scenarios: Readonly<Record<ScenarioName, Scenario>> = {
  near: {
    valueBytes: 1024,
    callers: 1,
    orders,
    contenders: ['nuthatch', 'map', 'node-redis', 'bentocache', 'cacheable'],
  },
  hot: {
    valueBytes: 1024,
    entries: 16,
    callers: 1,
    orders: ['in sequence'],
    contenders: ['nuthatch', 'nuthatch without copies', 'map'],
  },
  get: {
    valueBytes: 64,
    callers: 100,
    orders: ['in sequence'],
    contenders: [
      'nuthatch',
      'ioredis',
      'ioredis without deadline',
      'node-redis',
      'node-redis without deadline',
    ],
  },
  load: {
    valueBytes: 1024,
    callers: 100,
    orders: ['in sequence'],
    contenders: [
      'nuthatch',
      'ioredis',
      'ioredis with parsing',
      'node-redis with parsing',
      'node-redis with parsing without deadline',
      'bentocache',
      'cacheable',
    ],
  },
  valkey: {
    valueBytes: 1024,
    callers: 64,
    orders: ['in sequence'],
    contenders: [
      'nuthatch',
      'ioredis with parsing',
      'node-redis with parsing',
      'node-redis with parsing without deadline',
    ],
  },
  cluster: {
    valueBytes: 1024,
    callers: 100,
    orders: ['in sequence'],
    contenders: [
      'nuthatch',
      'ioredis cluster',
      'node-redis cluster',
      'node-redis cluster without deadline',
      'bentocache',
    ],
  },
};

export interface Question {
  readonly scenario: ScenarioName;
  readonly contender: ContenderName;
  readonly order: Order;
  /** Port of the server. */
  readonly port: number;
  readonly entries: number;
  readonly callers: number;
  readonly valueBytes: number;
  readonly seconds: number;
  readonly seed: number;
}

export interface Answer {
  readonly perSecond: number;
  /** CPU time per operation of the client process, all threads, with the kernel's work for it. */
  readonly cpuUsPerOperation: number;
}

export function measure(core: number, question: Question, nodeArguments: string[]): Promise<Answer> {
  return askChild(core, new URL('./contender-process.js', import.meta.url), question, nodeArguments);
}
