/** Reads the token of a load lease from the arguments of a request. */
import type { Request } from '../../resp/index.js';

const MAX_TOKEN_BYTES = 64;
const ANY = '*';

/** With this token, LEASE.FILL stores its value without a load lease, and LEASE.FAIL ends the load of any client. */
export function hasWildcardToken(request: Request): boolean {
  return request.is(2, ANY);
}

/** Returns the token in argument `i`. If that is too long, it returns an empty string, which matches no load lease. */
export function tokenArgument(request: Request, i: number): string {
  return request.lengths[i] > MAX_TOKEN_BYTES ? '' : request.text(i);
}
