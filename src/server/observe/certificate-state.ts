/** What INFO and the metrics show about the certificate that a node uses now. */
import { chainOf, coversHost, flawOf } from '../connection/certificate-chain.js';
import type { CommandNode } from '../dispatch/command-node.js';

interface CertificateState {
  readonly expirySeconds: number;
  readonly isCutShort: boolean;
  /** True if the certificate is not valid yet, or was not issued for a server. */
  readonly isUnusable: boolean;
  /** It is undefined on a standalone node, which announces no address. */
  readonly coversAnnouncedHost: boolean | undefined;
}

/** Returns undefined if the node does not use TLS. */
export function certificateState({
  currentOptions: { tls, cluster },
  clock,
}: CommandNode): CertificateState | undefined {
  if (tls === undefined) return undefined;
  const { expiresAtMs, isCutShort } = chainOf(tls);
  return {
    expirySeconds: expiresAtMs / 1000,
    isCutShort,
    isUnusable: flawOf(tls, clock.wallMs()) !== undefined,
    coversAnnouncedHost: cluster && coversHost(tls, cluster.announceHost),
  };
}
