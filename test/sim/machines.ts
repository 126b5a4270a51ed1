/**
 * In some seeds, the nodes share a few machines. They are distributed over the machines in turn, and many faults then
 * restart a whole machine. If `machines` is 0, each node has a machine of its own.
 */
import type { NodeId } from '#layers/topology';
import { type Fault, type FaultKind, isLinkFault } from './faults.js';

/** Nodes on one machine are told apart by their bus ports, which are this number plus the number of the node. */
const FIRST_BUS_PORT = 100;
const RESTARTS: readonly FaultKind[] = ['crash', 'term', 'restart-many'];

export interface MachineAddress {
  readonly host: string;
  readonly busPort: number;
}

/** A node that has lost its disk, such as n2-2, keeps the address of its predecessor. */
export function machineAddressOf(id: NodeId, machines: number): MachineAddress | undefined {
  if (machines === 0) return undefined;
  const number = Number.parseInt(id.slice(1), 10);
  return { host: `m${1 + (number % machines)}`, busPort: FIRST_BUS_PORT + number };
}

/** Returns the recipient '@n3' for an address such as '@m1:103', and undefined if the address is not on a machine. */
export function recipientAt(address: string): string | undefined {
  const busPort = Number(address.split(':')[1]);
  return busPort > FIRST_BUS_PORT ? `@n${busPort - FIRST_BUS_PORT}` : undefined;
}

/** Extends every other restart of the plan to all nodes on the machine of its first node. */
export function withMachineRestarts(
  plan: readonly Fault[],
  { nodes, machines }: { readonly nodes: number; readonly machines: number },
): readonly Fault[] {
  if (machines === 0) return plan;
  const all = Array.from({ length: nodes }, (_, host) => host);
  return plan.map((fault, i) => {
    if (i % 2 === 1 || isLinkFault(fault) || !RESTARTS.includes(fault.kind)) return fault;
    const [first] = fault.hosts;
    return first < nodes
      ? { ...fault, hosts: all.filter((host) => host % machines === first % machines) }
      : fault;
  });
}
