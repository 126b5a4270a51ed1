import type { Request } from '../../resp/index.js';

const MAX_TOKEN_BYTES = 64;
/** Instead of a token. */
const ANY = '*';

/** Whether a LEASE.FILL stores its value without a lease. */
export function storesWithoutLease(request: Request): boolean {
  return request.is(2, ANY);
}

/** '', which no lease has, if it is too long. */
export function tokenArgument(request: Request, i: number): string {
  return request.lengths[i] > MAX_TOKEN_BYTES ? '' : request.text(i);
}
