/** The TLS options of a node: PEM text, since applications keep their keys in different places. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';

export const clientCertificates = ['no', 'optional', 'required'] as const;
/** Whether clients show a certificate: `optional` refuses only wrong ones, `required` also clients without one. */
export type ClientCertificates = (typeof clientCertificates)[number];

export interface TlsOptions {
  /** The certificate of the node, followed by the intermediate ones: PEM. */
  readonly cert: string;
  /** The private key of the certificate, without a passphrase: PEM. */
  readonly key: string;
  /** The authorities that may have signed the certificates of clients: PEM. Default: none. */
  readonly ca?: string;
  /** Whether clients must show a certificate. Default 'no'. */
  readonly clientCertificates?: ClientCertificates;
}

/** `problem` continues a sentence that begins with the name of the option or its file. */
export interface TlsProblem {
  readonly field: keyof TlsOptions;
  readonly problem: string;
}

/** For an expired certificate see `validityWarning`. */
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
    'contains no certificate: give one in PEM form, followed by its chain',
  );
  check(key === undefined, 'key', 'contains no private key: give one in PEM form, without a passphrase');
  check(
    !belongs,
    'key',
    'does not belong to the certificate: give the key that the certificate was made for',
  );
  const hasAuthority = ca === undefined || attempt(() => new X509Certificate(ca)) !== undefined;
  check(!hasAuthority, 'ca', 'contains no certificate: give those of the authorities in PEM form');
  const isKnown = clientCertificates.includes(asked);
  const known = clientCertificates.join(', ');
  check(!isKnown, 'clientCertificates', `is ${JSON.stringify(asked)}: give ${known}`);
  check(
    isKnown && asked !== 'no' && ca === undefined,
    'clientCertificates',
    `is ${asked}, and there is no authority to check them against: give its certificate as tls.ca (--tls-ca)`,
  );
  return problems.length > 0 ? problems : contextProblems(tls);
}

/** A warning if the certificate is not valid now. */
export function validityWarning({ cert }: TlsOptions, wallMs: number): string | undefined {
  const { validFrom, validTo } = new X509Certificate(cert);
  if (Date.parse(validTo) < wallMs) return `the certificate has expired (${validTo}): clients will refuse it`;
  if (Date.parse(validFrom) > wallMs)
    return `the certificate is not valid yet (from ${validFrom} on): clients will refuse it`;
  return undefined;
}

/** Such as a damaged chain or a weak key. */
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
