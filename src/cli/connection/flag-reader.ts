/**
 * Reads the options of commands that connect to nodes, and collects all problems. Each option comes from its own flag,
 * else from the URL in `--url`, else from its variable.
 */
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { readServerUrl } from '../../client/connection/redis-url.js';
import { file, host, type Kind, port, secret } from '../option-kinds.js';
import { reasonOf } from '../settings/file-problem.js';
import { readPasswordFile } from '../settings/text-file.js';
import { type Variables, variableOf, variableText, withoutQuotes } from '../settings/variables.js';
import { escaped, shownValue } from '../terminal/safe-text.js';
import { DEFAULT_PORT, reachableHost } from './node-address.js';
import type { NodeTarget, NodeTls } from './node-connection.js';

/** By the camel-case names of commander. */
export type TextFlags = Readonly<Record<string, string | boolean | undefined>>;

export interface AskedNode extends NodeTarget {
  /** Empty: none. */
  readonly password: string;
  /** Only a URL can name a user. */
  readonly username?: string | undefined;
}

/** The same for all nodes of a cluster. */
export type Access = Pick<AskedNode, 'username' | 'password' | 'tls'>;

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

  /** The value of a flag, else of the variable of the option `variable`, else `fallback`. */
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
    return {
      host: reachableHost(this.read(host(), 'host', '127.0.0.1', 'host')),
      port: this.read(port(), 'port', DEFAULT_PORT, 'port'),
      ...this.access(),
    };
  }

  access(): Access {
    const { username } = this.#url;
    return { ...(username !== undefined && { username }), password: this.password(), tls: this.#tls() };
  }

  /** Flags override variables, and in each place the password itself overrides its file. Empty: there is none. */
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
    const what = `the password file ${shownValue(path)}`;
    try {
      const text = readPasswordFile(path);
      if (text === '') this.problems.push(`${what} is empty: write the password into it`);
      return text;
    } catch (error) {
      this.problems.push(`${what} cannot be read (${reasonOf(error)})`);
      return '';
    }
  }

  /** Returns no fields if there is no valid URL. The messages of the parser never contain a password. */
  #readUrl(flags: TextFlags): ServerUrl {
    if (typeof flags['url'] !== 'string') return {};
    try {
      const { username, ...url } = readServerUrl(flags['url'], true);
      if (username === undefined) return url;
      // redis-cli reads redis://secret@host as a password without a user.
      const hasPassword = (url.password ?? flags['password'] ?? flags['passwordFile']) !== undefined;
      return hasPassword ? { ...url, username } : { ...url, password: username };
    } catch (error) {
      const { problems } = error as { readonly problems?: readonly string[] };
      if (problems === undefined) throw error;
      this.problems.push(...problems.map((problem) => `--url cannot be used: ${escaped(problem)}`));
      return {};
    }
  }

  /** For nodes that this command starts itself: TLS if they have a certificate, which is not checked. */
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
      this.problems.push('--tls-cert and --tls-key go together: give both, or neither');
    else
      try {
        createSecureContext({ ca, cert, key });
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException;
        const why =
          code === 'ERR_OSSL_X509_KEY_VALUES_MISMATCH' ? '--tls-key does not belong to --tls-cert' : message;
        this.problems.push(`the files for TLS cannot be used: ${why}`);
      }
    return { ca, cert, key };
  }

  #fileText(name: string): string | undefined {
    const path = this.read(file(), name, '', name);
    if (path === '') return undefined;
    try {
      return readFileSync(path, 'utf8');
    } catch (error) {
      this.problems.push(`--${name} ${shownValue(path)} cannot be read (${reasonOf(error)})`);
      return undefined;
    }
  }
}
