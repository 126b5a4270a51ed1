/** Explains and reports the stored values that this process cannot use. */
import { type Answer, ClientError, ownData, Unreadable } from '../../engines/index.js';
import { UnknownClass } from './class-ids.js';
import { versionIn, versionOf, withoutVersion } from './part-versions.js';
import { mismatchOf, type Schema } from './schema.js';
import { dataFor, decodeAnswer, sentenceOf, type ValueCodec } from './stored-value.js';

/**
 * Reports a value that counts as missing. Another version is no error. Neither is an unknown class if the value is reloaded, because
 * that teaches the class.
 */
export function noteUnreadable(
  codec: ValueCodec,
  name: string,
  answer: Answer,
  schema: Schema | undefined,
  { isReloaded = false } = {},
): void {
  if (otherVersionOf(codec, answer, schema) !== undefined) return;
  const key = codec.reporter.keyOf(name);
  const error = unreadableError(codec, key, answer, schema);
  if (error.cause instanceof UnknownClass) {
    codec.unknownClasses.set(key, error.cause.ids);
    if (isReloaded) return;
  }
  codec.reporter.cacheError('read', key, error);
}

/** Explains why `readAnswer` has returned `undefined`. */
export function unreadableError(
  codec: ValueCodec,
  key: string,
  answer: Answer,
  schema: Schema | undefined,
): ClientError {
  const other = otherVersionOf(codec, answer, schema);
  if (other !== undefined)
    return new ClientError(
      'VALUE',
      `The stored value of '${key}' is treated as missing, because it has ${other}.`,
    );
  const mismatch = schema && mismatchOf(schema, decodeAnswer(codec, answer, schema)?.value);
  if (mismatch !== undefined) {
    const message = `The stored value of '${key}' is treated as missing, because the schema rejects it. ${sentenceOf(mismatch)}`;
    return new ClientError('VALUE', message, { cause: mismatch });
  }
  const { serializer } = codec;
  const { value } = answer;
  let cause: unknown;
  if (value instanceof Unreadable) cause = value.cause;
  else {
    try {
      const data = dataFor(codec, value, schema) as string | Uint8Array;
      serializer.decode(ownData(withoutVersion(data, versionIn(data))));
    } catch (error) {
      cause = error;
    }
  }
  const message = `The stored value of '${key}' is treated as missing, because the ${serializer.name} serializer cannot decode it: ${sentenceOf(cause)}`;
  return new ClientError('VALUE', message, { cause });
}

/** Describes the version of a value, unless it is that of the reader. */
export function otherVersionOf(
  codec: ValueCodec,
  answer: Answer,
  schema: Schema | undefined,
): string | undefined {
  const version = versionIn(dataFor(codec, answer.value, schema) ?? '');
  if (version === versionOf(schema)) return undefined;
  return version === undefined ? 'no version' : `the version '${version}'`;
}
