/** Finds out whether clients will accept the certificate of a node, and for how long. */
import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';

/** The alert NuthatchCertificateExpiring uses the same number. */
export const EXPIRY_WARNING_DAYS = 14;
const DAY_MS = 86_400_000;
/** The object identifier of the extended key usage serverAuth. */
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';

interface Pems {
  readonly cert?: string;
  readonly ca?: string;
}

/** All times are in milliseconds since 1970. */
export interface CertificateChain {
  readonly own: X509Certificate | undefined;
  /** When the node's certificate expires, or that of an authority on which it depends, whichever comes first. */
  readonly expiresAtMs: number;
  /** True if an authority expires first. One that was created just before the node's certificate does not count. */
  readonly isCutShort: boolean;
}

const chains = new WeakMap<Pems, CertificateChain>();

/** Parsing certificates takes longer than all the rest of a scrape, so it is done once for each object. */
export function chainOf(tls: Pems): CertificateChain {
  let chain = chains.get(tls);
  if (chain === undefined) {
    const [own, ...intermediates] = certificatesIn(tls.cert);
    const expiresAtMs = own ? lastValidMs(own, [...intermediates, ...certificatesIn(tls.ca)]) : Number.NaN;
    chain = { own, expiresAtMs, isCutShort: expiresAtMs + DAY_MS < Date.parse(own?.validTo ?? '') };
    chains.set(tls, chain);
  }
  return chain;
}

/** Returns whether a client that connects to this address or host name accepts the certificate. */
export function coversHost(tls: Pems, host: string): boolean {
  const { own } = chainOf(tls);
  const name = host.replace(/%.*|\.$/, '');
  return (isIP(name) === 0 ? own?.checkHost(name) : own?.checkIP(name)) !== undefined;
}

/** Returns why a server cannot use the certificate, apart from its expiry and its names. */
export function flawOf(tls: Pems, wallMs: number): string | undefined {
  const { own } = chainOf(tls);
  // A certificate that lists no usages may be used for anything.
  if (own?.keyUsage?.includes(SERVER_AUTH) === false) return 'lacks the extended key usage serverAuth';
  return own && Date.parse(own.validFrom) > wallMs ? `is not valid before ${own.validFrom}` : undefined;
}

/**
 * Returns a sentence for each reason why clients reject the certificate, or soon will.
 *
 * @param announcedHost The address to which a cluster sends its clients. It is undefined for a standalone node.
 */
export function certificateWarnings(tls: Pems, announcedHost: string | undefined, wallMs: number): string[] {
  const { own, expiresAtMs, isCutShort } = chainOf(tls);
  if (own === undefined) return [];
  const warnings: string[] = [];
  const date = new Date(expiresAtMs).toUTCString();
  const subject = isCutShort ? 'An intermediate or root certificate in the TLS chain' : 'The TLS certificate';
  if (expiresAtMs < wallMs) warnings.push(`${subject} expired on ${date}, so clients will reject it.`);
  else if (isCutShort)
    warnings.push(`${subject} expires on ${date}, before the node's own. Renew the chain by then.`);
  else if (expiresAtMs < wallMs + EXPIRY_WARNING_DAYS * DAY_MS)
    warnings.push(`${subject} expires on ${date}. Renew it by then.`);
  const flaw = flawOf(tls, wallMs);
  if (flaw !== undefined) warnings.push(`The TLS certificate ${flaw}, so clients will reject it.`);
  if (announcedHost !== undefined && !coversHost(tls, announcedHost))
    warnings.push(
      `The TLS certificate does not list ${announcedHost}, which this node announces, so clients that check this address will reject it. Use a certificate that lists it, or change --announce-host.`,
    );
  return warnings;
}

export function certificatesIn(pem: string | undefined): X509Certificate[] {
  return String(pem)
    .split(/(?=-----BEGIN )/)
    .flatMap((block) => {
      try {
        return [new X509Certificate(block)];
      } catch {
        return [];
      }
    });
}

/** An authority may be listed both before and after its renewal, so the issuer that lasts longest counts. */
function lastValidMs(certificate: X509Certificate, others: readonly X509Certificate[]): number {
  const ownMs = Date.parse(certificate.validTo);
  if (certificate.checkIssued(certificate)) return ownMs;
  const issuers = others.filter((one) => certificate.checkIssued(one) && certificate.verify(one.publicKey));
  if (issuers.length === 0) return ownMs;
  const rest = others.filter((one) => !issuers.includes(one));
  return Math.min(ownMs, Math.max(...issuers.map((issuer) => lastValidMs(issuer, rest))));
}
