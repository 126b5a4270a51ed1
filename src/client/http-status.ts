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
