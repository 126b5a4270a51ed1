/**
 * Reads the options of the commands that connect to nodes, and collects all problems with them. An option is taken from
 * its own flag if that is set, otherwise from the URL in `--url`, and otherwise from its environment variable.
 */
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { DEFAULT_PORT, reachableHost } from '../../admin/connection/node-address.js';
import type { Access, AskedNode } from '../../admin/connection/node-client.js';
import type { NodeTls } from '../../admin/connection/node-connection.js';
import { escaped, shownValue } from '../../admin/text/safe-text.js';
import type { HostPort } from '../../base/index.js';
import { readServerUrl } from '../../engines/connection/redis-url.js';
import { reasonOf } from './file-problem.js';
import { file, host, type Kind, port, secret, word } from './option-kinds.js';
import { readPasswordFile } from './text-file.js';
import { type Variables, variableOf, variableText, withoutQuotes } from './variables.js';

/** The flags as Commander returns them, with camel-case names. */
export type TextFlags = Readonly<Record<string, string | boolean | undefined>>;

const MAX_USER_LENGTH = 256;

type ServerUrl = ReturnType<typeof readServerUrl>;

export class FlagReader {
  readonly problems: string[] = [];
  readonly #flags: TextFlags;
  readonly #variables: Variables;
  readonly #url: ServerUrl;

  constructor(flags: TextFlags, variables: Variables) {
    this.#variables = variables;
    this.#url = this.#readUrl(flags);
    const { host, port = DEFAULT_PORT, database } = this.#url;
    const ofUrl = host === undefined ? {} : { host, port: String(port), db: database?.toString() };
    this.#flags = { ...ofUrl, ...flags };
  }

  /**
   * Returns the value of the flag `name`, or else that of the environment variable for the option `variable`. Returns
   * `fallback` if neither is set. An invalid value is added to `problems`, and `fallback` is returned for it too.
   */
  read<T>(kind: Kind<T>, name: string, fallback: T, variable?: string): T {
    const flag = this.#flags[name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase())];
    const given = variable === undefined ? undefined : variableText(this.#variables, variable);
    const text = flag ?? (given === undefined ? undefined : withoutQuotes(given, kind.secret));
    if (text === undefined) return fallback;
    const parsed = kind.parse(String(text));
    if ('value' in parsed) return parsed.value;
    const place = flag === undefined && variable !== undefined ? `${variableOf(variable)}=` : `--${name} `;
    this.problems.push(
      kind.secret
        ? `${place.slice(0, -1)} ${parsed.problem}`
        : `${place}${shownValue(String(text))} ${parsed.problem}`,
    );
    return fallback;
  }

  askedNode(): AskedNode {
    return { ...this.address(), ...this.access() };
  }

  address(): HostPort {
    return {
      host: reachableHost(this.read(host(), 'host', '127.0.0.1', 'host')),
      port: this.read(port(), 'port', DEFAULT_PORT, 'port'),
    };
  }

  access(): Access {
    const username = this.username();
    const password = this.password();
    return {
      ...(username !== undefined && { username }),
      password,
      ...(password !== '' && { onPasswordIgnored: reportIgnoredPassword }),
      tls: this.#tls(),
    };
  }

  username(): string | undefined {
    const { username } = this.#url;
    return this.read(word(MAX_USER_LENGTH), 'user', username, username === undefined ? 'user' : undefined);
  }

  /**
   * Returns the password, or an empty string if there is none. The order of precedence is `--password`,
   * `--password-file`, the URL, NUTHATCH_PASSWORD and NUTHATCH_PASSWORD_FILE.
   */
  password(): string {
    if (this.#flags['password'] !== undefined) return this.read(secret(), 'password', '');
    if (this.#flags['passwordFile'] !== undefined) return this.#passwordFromFile();
    return (
      this.#url.password ?? (this.read(secret(), 'password', '', 'password') || this.#passwordFromFile())
    );
  }

  #passwordFromFile(): string {
    const path = this.read(file(), 'password-file', '', 'password-file');
    if (path === '') return '';
    const what = `The password file ${shownValue(path)}`;
    try {
      const text = readPasswordFile(path);
      if (text === '') this.problems.push(`${what} is empty. Write the password into it.`);
      return text;
    } catch (error) {
      this.problems.push(`${what} cannot be read (${reasonOf(error)}).`);
      return '';
    }
  }

  /** Returns an empty object if there is no valid URL. The parser's error messages never contain the password. */
  #readUrl(flags: TextFlags): ServerUrl {
    if (typeof flags['url'] !== 'string') return {};
    try {
      const { username, ...url } = readServerUrl(flags['url'], { hasPassword: true });
      if (username === undefined) return url;
      // redis-cli reads redis://secret@host as a password without a user.
      const hasPassword = (url.password ?? flags['password'] ?? flags['passwordFile']) !== undefined;
      return hasPassword ? { ...url, username } : { ...url, password: username };
    } catch (error) {
      const { problems } = error as { readonly problems?: readonly string[] };
      if (problems === undefined) throw error;
      this.problems.push(...problems.map((problem) => `--url is invalid. ${escaped(problem)}`));
      return {};
    }
  }

  /**
   * Returns the TLS settings for connecting to nodes that this command has started itself. TLS is used if the nodes
   * have a certificate, and that certificate is not verified.
   */
  ownTls(): NodeTls | undefined {
    const { cert, key } = this.#tlsFiles();
    return cert === undefined ? undefined : { isChecked: false, cert, key };
  }

  #tls(): NodeTls | undefined {
    if (this.#flags['tls'] === false) return undefined;
    const { ca, cert, key } = this.#tlsFiles();
    const { tls } = this.#url;
    if (this.#flags['tls'] !== true && !tls && ca === undefined && cert === undefined) return undefined;
    return { isChecked: typeof tls !== 'object' || tls.rejectUnauthorized !== false, ca, cert, key };
  }

  #tlsFiles(): Pick<NodeTls, 'ca' | 'cert' | 'key'> {
    const [ca, cert, key] = (['tls-ca', 'tls-cert', 'tls-key'] as const).map((name) => this.#fileText(name));
    if ((cert === undefined) !== (key === undefined))
      this.problems.push('--tls-cert and --tls-key must be used together. Set both, or neither.');
    else
      try {
        createSecureContext({ ca, cert, key });
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException;
        const why =
          code === 'ERR_OSSL_X509_KEY_VALUES_MISMATCH' ? '--tls-key does not match --tls-cert' : message;
        this.problems.push(`The TLS files cannot be used: ${why}.`);
      }
    return { ca, cert, key };
  }

  #fileText(name: string): string | undefined {
    const path = this.read(file(), name, '', name);
    if (path === '') return undefined;
    try {
      return readFileSync(path, 'utf8');
    } catch (error) {
      this.problems.push(`--${name} ${shownValue(path)} cannot be read (${reasonOf(error)}).`);
      return undefined;
    }
  }
}

export function reportIgnoredPassword(): void {
  process.stderr.write('The node does not require a password, so the password was ignored.\n');
}
