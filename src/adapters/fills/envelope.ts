/**
 * Reads the envelope in which Keyv wraps each value. It is the object `{ value, expires }` if Keyv's serialization is off,
 * and otherwise the JSON of that object. Only the two ends of the JSON are examined, so the cost does not depend on the size
 * of the value. Other serializers, and the compression and encryption of Keyv 6, produce envelopes that cannot be read.
 */
import { createHash } from 'node:crypto';
import { structuredSerializer } from '../../client/index.js';

/** Keyv checks an envelope a moment after this file does, so one that expires within this time counts as expired. */
const EXPIRY_MARGIN_MS = 5;
const VALUE = '{"value":';
const EXPIRES = ',"expires":';
/** The digits of a time in milliseconds since 1970, for the years 2001 to 2286. */
const TIME_DIGITS = 13;
const EMPTY_JSON = /^\{("expires":[\w.]+)?\}$/;

interface Envelope {
  readonly value?: unknown;
  readonly expires?: unknown;
}

/** Returns true if the caller of Keyv would get `undefined`, although the store has found this envelope. */
export function isMissForKeyv(envelope: unknown): boolean {
  return isEmpty(envelope) || isExpired(envelope);
}

/** Returns true for the envelope of `undefined`, which cache-manager stores after a load that has found nothing. */
export function isEmpty(envelope: unknown): boolean {
  if (typeof envelope === 'string') return EMPTY_JSON.test(envelope);
  return isObjectEnvelope(envelope) && envelope.value === undefined;
}

export function isReadable(envelope: unknown): boolean {
  if (typeof envelope !== 'string') return isObjectEnvelope(envelope);
  return envelope.startsWith(VALUE) || EMPTY_JSON.test(envelope);
}

/**
 * Returns a string that is the same for two envelopes only if their values are equal, whatever their expiry times are.
 * Returns `undefined` if the value cannot be compared.
 */
export function digestOf(envelope: unknown): string | undefined {
  try {
    const text =
      typeof envelope === 'string'
        ? envelope.slice(0, expiryIn(envelope)?.at)
        : structuredSerializer.encode(isObjectEnvelope(envelope) ? envelope.value : envelope);
    return createHash('sha256').update(text).digest('base64');
  } catch {
    return undefined;
  }
}

function isExpired(envelope: unknown): boolean {
  const expires =
    typeof envelope === 'string' ? expiryIn(envelope)?.ms : (envelope as Envelope | null)?.expires;
  return typeof expires === 'number' && expires < Date.now() + EXPIRY_MARGIN_MS;
}

/** Finds the expiry time at the end of the JSON, and the position at which its property starts. */
function expiryIn(json: string): { readonly at: number; readonly ms: number } | undefined {
  // A fractional ttl leads to a time with decimals.
  const at = json.indexOf(EXPIRES, json.length - EXPIRES.length - 2 * TIME_DIGITS);
  const ms = at < 0 ? Number.NaN : Number(json.slice(at + EXPIRES.length, -1));
  return Number.isNaN(ms) ? undefined : { at, ms };
}

function isObjectEnvelope(envelope: unknown): envelope is Envelope {
  if (typeof envelope !== 'object' || envelope === null) return false;
  for (const name in envelope) if (name !== 'value' && name !== 'expires') return false;
  return true;
}
