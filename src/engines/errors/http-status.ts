/** The HTTP status of an error. Web frameworks read it from `status` or `statusCode`, and respond with it. */

/** Returns the status of any thrown value, if it has one from 400 to 599. */
export function httpStatusOf(error: unknown): number | undefined {
  try {
    const { status, statusCode } = Object(error);
    return [status, statusCode]
      .map(Number)
      .find((code) => Number.isInteger(code) && code >= 400 && code <= 599);
  } catch {
    // A getter may throw.
    return undefined;
  }
}

/**
 * Returns the status only if NestJS would send it, along with the message. It does that for its own exceptions and for
 * errors with a `statusCode`. The message of an error that has only a `status`, such as one from axios, stays private.
 */
export function statusCodeOf(error: unknown): number | undefined {
  const status = httpStatusOf(error);
  if (status === undefined) return undefined;
  const { statusCode, getStatus } = Object(error);
  return statusCode === undefined && getStatus === undefined ? undefined : status;
}
