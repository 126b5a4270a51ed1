/** Reads the flags and environment variables of `nuthatch dashboard`. */

import { type DashboardOptions, needsLogin } from '../../admin/index.js';
import { shownValue } from '../../admin/text/safe-text.js';
import { reasonOf } from '../settings/file-problem.js';
import { FlagReader, type TextFlags } from '../settings/flag-reader.js';
import { file, host, type Kind, port, secret } from '../settings/option-kinds.js';
import { readPasswordFile } from '../settings/text-file.js';
import type { Variables } from '../settings/variables.js';
import { DEFAULT_DASHBOARD_PORT } from './dashboard-command.js';

const MIN_PASSWORD_LENGTH = 8;
/** The files of passwords and certificates are read again at most this often. */
const REREAD_MS = 1000;

export type FlagOptions = DashboardOptions & { readonly host: string };

export function dashboardOptions(
  flags: TextFlags,
  variables: Variables,
  warn: (message: string) => void = () => {},
): FlagOptions | { readonly problems: readonly string[] } {
  const reader = new FlagReader(flags, variables);
  const read = <T>(kind: Kind<T>, name: string, fallback: T): T => reader.read(kind, name, fallback, name);
  /** Follows a setting whose files may change. While they are invalid, the last valid value stays in use. */
  const following = <T>(value: T, reread: (reader: FlagReader) => T): (() => T) => {
    let readMs = performance.now();
    let reported = '';
    return () => {
      if (performance.now() - readMs < REREAD_MS) return value;
      readMs = performance.now();
      const again = new FlagReader(flags, variables);
      const fresh = reread(again);
      const problems = again.problems.join(' ');
      if (problems === '') value = fresh;
      else if (problems !== reported) warn(`${problems} The previous setting stays in use.`);
      reported = problems;
      return value;
    };
  };
  const { host: nodeHost, port: nodePort, ...access } = reader.askedNode();
  const place = {
    host: read(host(), 'dashboard-host', '127.0.0.1'),
    port: read(port(), 'dashboard-port', DEFAULT_DASHBOARD_PORT),
    names: read(hostNames(), 'dashboard-names', []),
  };
  const password = loginPassword(reader, flags);
  if (reader.problems.length > 0) return { problems: reader.problems };
  if (password === '' && needsLogin(place)) {
    const cause = place.names.length > 0 ? '--dashboard-names' : `--dashboard-host ${place.host}`;
    const problem = `With ${cause}, other machines can reach the dashboard, so it needs a login. Set a password with --dashboard-password-file or NUTHATCH_DASHBOARD_PASSWORD.`;
    return { problems: [problem] };
  }
  return {
    ...place,
    nodes: [{ host: nodeHost, port: nodePort }],
    access: following(access, (again) => again.access()),
    password: password === '' ? undefined : following(password, (again) => loginPassword(again, flags)),
  };
}

/** Returns an empty string if there is no password. As for a node's password, flags take precedence over variables. */
function loginPassword(reader: FlagReader, flags: TextFlags): string {
  const kind = secret(MIN_PASSWORD_LENGTH);
  const variable = flags['dashboardPasswordFile'] === undefined ? 'dashboard-password' : undefined;
  const password = reader.read(kind, 'dashboard-password', '', variable);
  const path = reader.read(file(), 'dashboard-password-file', '', 'dashboard-password-file');
  if (password !== '' || path === '') return password;
  try {
    const parsed = kind.parse(readPasswordFile(path));
    if ('value' in parsed) return parsed.value;
    reader.problems.push(`The dashboard password in ${shownValue(path)} ${parsed.problem}`);
  } catch (error) {
    reader.problems.push(
      `The dashboard password file ${shownValue(path)} cannot be read (${reasonOf(error)}).`,
    );
  }
  return '';
}

/** People often paste the URL of the page, so a scheme, a port and a path are ignored. */
function hostNames(): Kind<readonly string[]> {
  const form = 'a comma-separated list of host names, such as cache.example.com';
  return {
    placeholder: '<names>',
    form,
    secret: false,
    parse(text) {
      const names = (text.match(/[^\s,]+/g) ?? []).map((name) =>
        name.replace(/^https?:\/\//i, '').replace(/\.?(:\d+)?(\/.*)?$/, ''),
      );
      const isValid = names.every((name) => 'value' in host().parse(name));
      return isValid ? { value: names } : { problem: `is not valid. Use ${form}.` };
    },
    format: (names) => names.join(','),
  };
}
