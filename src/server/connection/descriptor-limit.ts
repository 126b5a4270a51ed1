/**
 * Computes how many clients fit into this process's limit on open files. Each connection takes a file descriptor, and a
 * node that runs out of them can neither write its data directory nor connect to other nodes.
 *
 * Node.js raises the soft limit to the hard limit when it starts, so the node cannot raise it any further.
 */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';

/**
 * These descriptors are reserved for listeners, files, and connections that are accepted only to be refused. Redis
 * reserves the same number.
 */
export const SPARE_DESCRIPTORS = 32;
/** A cluster node also keeps this share of the limit for the bus, which needs about four descriptors per node. */
const BUS_SHARE = 1 / 4;
/** This is enough for the largest cluster. */
const MAX_BUS_DESCRIPTORS = 4200;

export interface ClientCapacity {
  /** The limit on open files, or Infinity if there is none or it is unknown. */
  readonly descriptors: number;
  /** The number of clients that fit, at least 1. */
  readonly clients: number;
}

export function clientCapacity(
  mode: 'standalone' | 'cluster',
  descriptors: number = descriptorLimit(),
  inUse: number = openDescriptors(),
): ClientCapacity {
  const forBus = mode === 'cluster' ? Math.min(MAX_BUS_DESCRIPTORS, Math.ceil(descriptors * BUS_SHARE)) : 0;
  return { descriptors, clients: Math.max(1, descriptors - inUse - SPARE_DESCRIPTORS - forBus) };
}

function descriptorLimit(): number {
  if (process.platform === 'win32') return Number.POSITIVE_INFINITY;
  try {
    const text =
      process.platform === 'linux'
        ? /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1]
        : execFileSync('/bin/sh', ['-c', 'ulimit -n'], { encoding: 'utf8' });
    return Number(text) || Number.POSITIVE_INFINITY;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

function openDescriptors(): number {
  try {
    return readdirSync('/dev/fd').length;
  } catch {
    return 0;
  }
}
