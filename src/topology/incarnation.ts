/**
 * An incarnation is a node between two starts, named by a counter from the node's disk and a random number, which
 * distinguishes starts from copies of one disk: '7-9f3a01c2'. The node's feature level may follow (see features.ts).
 */
import type { Incarnation } from './topology.js';

const form = /^([1-9]\d{0,14})-[0-9a-f]{1,16}$/;

export const INCARNATION_FORM = "a counter from 1 and a hexadecimal number, like '7-9f3a01c2'";

export function isIncarnation(text: string): boolean {
  return form.test(text);
}

/** Starts of a node count from 1. Two with the same number come from copies of one disk. */
export function lifeNumber(incarnation: Incarnation): number {
  return Number(form.exec(incarnation)?.[1]);
}

export function isLaterLife(a: Incarnation, b: Incarnation): boolean {
  return lifeNumber(a) > lifeNumber(b);
}
