/**
 * Random numbers from a seed. Each purpose has its own generator, so that one part can draw more without changing the
 * others.
 */
import { Random, type RandomSource } from '#layers/base';

export function stream(seed: number, purpose: string): Random {
  return new Random(mixed(seed, textHash(purpose)));
}

/** From 0 to below 1; depends on the arguments alone. */
export function keyedFraction(seed: number, key: number, number: number): number {
  return mixed(mixed(seed, key), number) / 4294967296;
}

export function chance(random: Random, probability: number): boolean {
  return random.fraction() < probability;
}

/** Both ends included. */
export function between(random: Random, least: number, most: number): number {
  return least + random.below(most - least + 1);
}

/** On a logarithmic scale; both ends must be positive. */
export function spread(random: Random, least: number, most: number): number {
  return least * (most / least) ** random.fraction();
}

export function pick<T>(random: RandomSource, choices: readonly T[]): T {
  return choices[random.below(choices.length)];
}

/** Keeps each choice with that probability. */
export function some<T>(random: Random, choices: readonly T[], probability: number): T[] {
  return choices.filter(() => chance(random, probability));
}

/** FNV-1a over UTF-16 units. */
export function textHash(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash >>> 0;
}

/** As in splitmix32. */
export function mixed(a: number, b: number): number {
  let z = (a ^ Math.imul(b, 0x9e3779b9)) + 0x9e3779b9;
  z = Math.imul(z ^ (z >>> 16), 0x21f0aaad);
  z = Math.imul(z ^ (z >>> 15), 0x735a2d97);
  return (z ^ (z >>> 15)) >>> 0;
}
