/** Why a connection between nodes was refused or closed. The texts make sense on both sides. */
export const reasons = {
  garbage: 'the received data does not follow the protocol of the bus',
  version:
    'it speaks another version of the bus: run one version of Nuthatch in a cluster, or one next to it',
  secret: 'it has another cluster secret, or none: give all nodes of a cluster the same secret',
  cluster: 'it belongs to another cluster: correct the addresses that were given to join',
  'not-me': 'another node is at that address now',
  self: 'it is this node itself',
  'same-id':
    'another node has the same id: its data folder was copied; remove that folder and start it again',
  full: 'it has reached its limit of connections',
  silent: 'it was silent for too long',
  tampered: 'a frame was changed, repeated or left out on its way',
  lost: 'the connection was lost',
} as const;

export type BusErrorCode = keyof typeof reasons;

export class BusError extends Error {
  override readonly name = 'BusError';
  readonly code: BusErrorCode;

  constructor(code: BusErrorCode, detail = '') {
    super(detail === '' ? reasons[code] : `${reasons[code]} (${detail})`);
    this.code = code;
  }
}

/** The reason that the other side has sent. */
export function busErrorOf(code: string): BusError {
  return Object.hasOwn(reasons, code)
    ? new BusError(code as BusErrorCode)
    : new BusError('lost', 'the other side refused it');
}
