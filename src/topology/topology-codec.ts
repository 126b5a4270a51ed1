/**
 * A topology as text, for disk and for other nodes:
 *
 *   {"format":1,"clusterId":"...","version":7,"lease":{...},...,"nodes":[...],"shards":[...],"slots":[...]}
 *
 * The order of fields is fixed, so equal topologies are equal texts. Unknown fields and newer formats are refused,
 * since they have a meaning that this version does not know.
 */
import { assert } from '../base/index.js';
import { aNumber, fields, readData } from './data-schema.js';
import { isRefusal, type Refusal, refusal, shown } from './refusal.js';
import type { Topology } from './topology.js';
import { topologyFields } from './topology-schema.js';
import { topologyProblems } from './topology-validation.js';

export const TOPOLOGY_FORMAT = 1;

/** The largest valid topology has about 1.5 MiB. */
export const MAX_TOPOLOGY_BYTES = 4 * 1024 * 1024;

interface WrittenTopology extends Topology {
  readonly format: number;
}

const bareSchema = fields<Topology>(topologyFields);
const schema = fields<WrittenTopology>({ format: aNumber, ...topologyFields });

export function encodeTopology(topology: Topology): string {
  const written = readData(schema, { format: TOPOLOGY_FORMAT, ...topology }, 'topology');
  assert(!isRefusal(written), 'a topology that is written has its schema');
  return JSON.stringify(written);
}

export function decodeTopology(text: string): Topology | Refusal {
  if (text.length > MAX_TOPOLOGY_BYTES)
    return refusal([`the topology may have at most ${MAX_TOPOLOGY_BYTES} bytes, but has ${text.length}`]);
  const value = parseJson(text);
  if (isRefusal(value)) return value;
  const { format } = value as { format?: unknown };
  if (typeof format !== 'number' || !Number.isInteger(format) || format < 1)
    return refusal([`the format of the topology must be a positive integer, but is ${shown(format)}`]);
  if (format > TOPOLOGY_FORMAT)
    return refusal([
      `the topology has format ${format}, but this version reads only formats up to ${TOPOLOGY_FORMAT}: use the Nuthatch that wrote it, or a newer one`,
    ]);
  const written = readData(schema, value, 'topology');
  if (isRefusal(written)) return written;
  const { format: _, ...topology } = written;
  return checked(topology);
}

/** A topology that came as part of other foreign data. */
export function readTopology(value: unknown): Topology | Refusal {
  const topology = readData(bareSchema, value, 'topology');
  return isRefusal(topology) ? topology : checked(topology);
}

function checked(topology: Topology): Topology | Refusal {
  const problems = topologyProblems(topology);
  return problems.length > 0 ? refusal(problems) : topology;
}

function parseJson(text: string): object | Refusal {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === 'object' && value !== null) return { ...value };
    return refusal([`the topology must be an object, but is ${shown(value)}`]);
  } catch {
    return refusal([`the topology is not valid JSON: it begins with ${shown(text)}`]);
  }
}
