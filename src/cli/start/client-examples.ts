/** The rows in the banners of `nuthatch start` and `nuthatch up` that show how to connect with each client. */
import { wrapped } from '../terminal/text-style.js';

export interface ClusterFacts {
  /** The URL of one node, without a password. */
  readonly url: string;
  readonly hasPassword: boolean;
  readonly speaksTls: boolean;
}

export type BannerRow = readonly [label: string, text: string];

const COLUMNS = 80;
const LABEL_COLUMNS = 12;
const INDENT = ' '.repeat(2 + LABEL_COLUMNS);

/** Formats the rows. Shell commands are not wrapped, so that they can be copied. */
export function bannerRows(rows: readonly BannerRow[], dim: (text: string) => string): string {
  return rows
    .map(([label, text]) => {
      const isShell = /^\S*(redis-cli|node|npx|nuthatch) /.test(text);
      const shown = isShell ? text : wrapped(text, COLUMNS, INDENT, INDENT).trimStart();
      return `  ${dim(label.padEnd(LABEL_COLUMNS))}${shown}\n`;
    })
    .join('');
}

export function cacheRow({ url, hasPassword, speaksTls }: ClusterFacts): BannerRow {
  const whole = hasPassword ? url.replace('://', '://:PASSWORD@') : url;
  return [
    'nuthatch',
    speaksTls ? `createCache({ url: '${whole}', connection: { tls: { ca } } })` : `createCache('${whole}')`,
  ];
}

/**
 * Returns the rows for cluster clients. ioredis and node-redis apply the password and the TLS setting of a URL only to
 * the first node, so the examples pass both as options.
 */
export function clusterClientRows(facts: ClusterFacts): readonly BannerRow[] {
  const { url, hasPassword, speaksTls } = facts;
  const password = hasPassword ? ["password: 'PASSWORD'"] : [];
  const ioredis = [...password, ...(speaksTls ? ['tls: { ca }'] : [])].join(', ');
  const nodeRedis = [...password, ...(speaksTls ? ['socket: { tls: true, ca }'] : [])].join(', ');
  const options = ioredis === '' ? '' : `, { redisOptions: { ${ioredis} } }`;
  const defaults = nodeRedis === '' ? '' : `, defaults: { ${nodeRedis} }`;
  return [
    cacheRow(facts),
    ['ioredis', `new Cluster(['${url}']${options})`],
    ['node-redis', `createCluster({ rootNodes: [{ url: '${url}' }]${defaults} })`],
  ];
}
