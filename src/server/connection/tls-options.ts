/**
 * The TLS options of a node. They are PEM strings, not paths, since applications keep their keys in different places.
 */
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { certificatesIn, chainOf } from './certificate-chain.js';

export const clientCertificates = ['no', 'optional', 'required'] as const;
/**
 * Whether clients must present a certificate. With `'no'` they are not asked for one. `'optional'` rejects clients with
 * an invalid certificate, and `'required'` also rejects clients without one.
 */
export type ClientCertificates = (typeof clientCertificates)[number];

/**
 * The TLS options of a node. They apply to its client port, and to its bus if `cluster.busTls` is set.
 *
 * @example
 * const tls = { cert: await readFile('cert.pem', 'utf8'), key: await readFile('key.pem', 'utf8') };
 * const node = await startNode({ tls });
 */
export interface TlsOptions {
  /** The node's certificate in PEM format, followed by any intermediate certificates. */
  readonly cert: string;
  /** The certificate's private key in PEM format, without a passphrase. */
  readonly key: string;
  /** The certificate authorities that may sign the certificates of clients and other nodes, in PEM format. Default: none. */
  readonly ca?: string;
  /** Whether clients must present a certificate. Any value but `'no'` requires `ca`. Default: `'no'`. */
  readonly clientCertificates?: ClientCertificates;
}

/** `problem` continues a sentence that begins with the name of the option or its file. */
export interface TlsProblem {
  readonly field: keyof TlsOptions;
  readonly problem: string;
}

/** Checks the options. A certificate that has expired is not a problem here, but see `certificateWarnings`. */
export function tlsProblems(tls: TlsOptions): TlsProblem[] {
  const problems: TlsProblem[] = [];
  const check = (isWrong: boolean, field: TlsProblem['field'], problem: string): void => {
    if (isWrong) problems.push({ field, problem });
  };
  const { ca, clientCertificates: asked = 'no' } = tls;
  const certificate = attempt(() => new X509Certificate(tls.cert));
  const key = attempt(() => createPrivateKey(tls.key));
  const belongs = certificate === undefined || key === undefined || certificate.checkPrivateKey(key);
  check(
    certificate === undefined,
    'cert',
    'contains no certificate. Pass one in PEM format, followed by its chain',
  );
  check(key === undefined, 'key', 'contains no private key. Pass one in PEM format, without a passphrase');
  check(!belongs, 'key', 'does not match the certificate. Pass the key that the certificate was issued for');
  const hasAuthority = ca === undefined || attempt(() => new X509Certificate(ca)) !== undefined;
  check(!hasAuthority, 'ca', 'contains no certificate. Pass the CA certificates in PEM format');
  const isKnown = clientCertificates.includes(asked);
  const known = clientCertificates.join(', ');
  check(!isKnown, 'clientCertificates', `must be one of ${known}, but is ${JSON.stringify(asked)}`);
  check(
    isKnown && asked !== 'no' && ca === undefined,
    'clientCertificates',
    `is ${asked}, but there is no CA to check client certificates against. Pass its certificate as tls.ca (--tls-ca)`,
  );
  return problems.length > 0 ? problems : contextProblems(tls);
}

/** What other nodes need to know about a certificate, to tell whether they would accept it. */
export interface CertificateFacts {
  /** The time at which the certificate or its chain expires, in milliseconds since 1970. */
  readonly expiresAtMs: number;
  /** The fingerprints of the keys of the root certificates in `tls.ca`. */
  readonly trustedRoots: readonly string[];
  /** The fingerprints of those roots from which a chain of signatures leads to the certificate. */
  readonly ownRoots: readonly string[];
}

export function certificateFacts(tls: Partial<TlsOptions>): CertificateFacts {
  const [own, authorities] = [certificatesIn(tls.cert), certificatesIn(tls.ca)];
  const reached = new Set(own.slice(0, 1));
  for (const one of reached)
    for (const issuer of [...own, ...authorities]) if (one.verify(issuer.publicKey)) reached.add(issuer);
  const roots = authorities.filter(({ subject, issuer }) => subject === issuer);
  const fingerprint = (root: X509Certificate): string =>
    createHash('sha256')
      .update(root.publicKey.export({ type: 'spki', format: 'der' }))
      .digest('hex')
      .slice(0, 16);
  return {
    expiresAtMs: chainOf(tls).expiresAtMs,
    trustedRoots: roots.map(fingerprint),
    ownRoots: roots.filter((root) => reached.has(root)).map(fingerprint),
  };
}

/** Returns true if a chain of signatures leads from the certificate to a root certificate in `ca`. */
export function isIssuedByAuthority(tls: Partial<TlsOptions>): boolean {
  return certificateFacts(tls).ownRoots.length > 0;
}

/** Finds the problems that only OpenSSL notices, such as a damaged chain or a weak key. */
function contextProblems({ cert, key, ca }: TlsOptions): TlsProblem[] {
  for (const [field, part] of [
    ['cert', { cert, key }],
    ['ca', { ca }],
  ] as const) {
    try {
      createSecureContext(part);
    } catch (error) {
      return [{ field, problem: `cannot be used for TLS: ${(error as Error).message}` }];
    }
  }
  return [];
}

function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
