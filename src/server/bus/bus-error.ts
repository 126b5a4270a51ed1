/** Why a connection between nodes was refused or closed. The texts make sense on both sides. */
export const reasons = {
  garbage: 'the received data does not follow the bus protocol',
  version:
    'the other node runs a version of Nuthatch with a different bus protocol; stop that node, and start it with the version of the others',
  secret:
    'the other node has a different cluster secret, or none; set the same secret on all nodes. If you are changing the secret, restart no more nodes, because they could not get their keys back. Restore the old secret, and then follow the three passes in docs/server/security.md',
  'tls-off':
    'one node dials with TLS, but the other does not accept it; set --bus-tls to accept on all nodes before you set it to dial on any',
  'tls-required':
    'one node requires TLS, but the other dials without it; set --bus-tls to dial on all nodes before you set it to require on any',
  tls: 'the TLS handshake failed; check that the certificate of each node is valid now, and that --tls-ca on all nodes contains the authority that issued it',
  cluster: 'the other node belongs to a different cluster; check the addresses in the join option',
  'not-me': 'a different node is at that address now',
  self: 'the address belongs to this node itself',
  'same-id':
    'two nodes have the same id because a data directory was copied; remove the copy and restart its node',
  full: 'the receiving node has reached its limit of connections or messages',
  silent: 'the other node was silent for too long',
  tampered: 'a frame was changed, repeated or dropped in transit',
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
