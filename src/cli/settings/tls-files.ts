/** Reads the certificate, the private key and the CA certificates of a node, at startup and again on SIGHUP. */
import { type TlsOptions, type TlsProblem, tlsProblems } from '../../server/index.js';
import { reasonOf } from './file-problem.js';
import type { OptionName, Settings } from './options-table.js';
import { readSettingsFile } from './text-file.js';

type TlsOption = OptionName & `tls-${string}`;

const optionOf: Readonly<Record<TlsProblem['field'], TlsOption>> = {
  cert: 'tls-cert',
  key: 'tls-key',
  ca: 'tls-ca',
  clientCertificates: 'tls-clients',
};

/**
 * Reads and validates the files. `tls` is undefined if TLS is not configured or if there are problems.
 *
 * @param placeOf Returns the name by which error messages refer to an option.
 */
export function readTlsFiles(
  settings: Settings,
  placeOf: (name: TlsOption) => string,
): { readonly tls: TlsOptions | undefined; readonly problems: readonly string[] } {
  const problems: string[] = [];
  const [hasCert, hasKey] = [settings['tls-cert'] !== '', settings['tls-key'] !== ''];
  if (!hasCert && !hasKey) return { tls: undefined, problems };
  if (!hasCert) problems.push(`${placeOf('tls-key')} requires a certificate. Set it with --tls-cert.`);
  if (!hasKey) problems.push(`${placeOf('tls-cert')} requires a private key. Set it with --tls-key.`);
  const read = (name: 'tls-cert' | 'tls-key' | 'tls-ca') => {
    try {
      return settings[name] === '' ? '' : readSettingsFile(settings[name]).toString();
    } catch (error) {
      problems.push(
        `${placeOf(name)} cannot be read (${reasonOf(error)}). Use the path of a readable PEM file.`,
      );
      return '';
    }
  };
  const tls: TlsOptions = {
    cert: read('tls-cert'),
    key: read('tls-key'),
    clientCertificates: settings['tls-clients'],
    ...(settings['tls-ca'] === '' ? {} : { ca: read('tls-ca') }),
  };
  if (problems.length === 0)
    problems.push(...tlsProblems(tls).map(({ field, problem }) => `${placeOf(optionOf[field])} ${problem}.`));
  return { tls: problems.length > 0 ? undefined : tls, problems };
}
