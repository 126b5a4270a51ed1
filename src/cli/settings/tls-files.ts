/** Reads the certificate, the key and the authorities of a node: at the start, and again on SIGHUP. */
import { readFileSync } from 'node:fs';
import { type TlsOptions, type TlsProblem, tlsProblems } from '../../server/index.js';
import type { OptionName, Settings } from '../options-table.js';
import { reasonOf } from './file-problem.js';

type TlsOption = OptionName & `tls-${string}`;

const optionOf: Readonly<Record<TlsProblem['field'], TlsOption>> = {
  cert: 'tls-cert',
  key: 'tls-key',
  ca: 'tls-ca',
  clientCertificates: 'tls-clients',
};

/** `tls` is undefined without a certificate, and if there are problems. `placeOf` names an option in messages. */
export function readTlsFiles(
  settings: Settings,
  placeOf: (name: TlsOption) => string,
): { readonly tls: TlsOptions | undefined; readonly problems: readonly string[] } {
  const problems: string[] = [];
  const [hasCert, hasKey] = [settings['tls-cert'] !== '', settings['tls-key'] !== ''];
  if (!hasCert && !hasKey) return { tls: undefined, problems };
  if (!hasCert) problems.push(`${placeOf('tls-key')} needs the certificate: give it with --tls-cert`);
  if (!hasKey) problems.push(`${placeOf('tls-cert')} needs the key: give it with --tls-key`);
  const read = (name: 'tls-cert' | 'tls-key' | 'tls-ca') => {
    try {
      return settings[name] === '' ? '' : readFileSync(settings[name], 'utf8');
    } catch (error) {
      problems.push(`${placeOf(name)} cannot be read (${reasonOf(error)}): give the path of a PEM file`);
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
    problems.push(...tlsProblems(tls).map(({ field, problem }) => `${placeOf(optionOf[field])} ${problem}`));
  return { tls: problems.length > 0 ? undefined : tls, problems };
}
