import type { ServerPlace } from './endpoint.js';
type NatTarget = string | {
    readonly host: string;
    readonly port: number | string;
};
/**
 * Maps the addresses that a cluster or a Sentinel announces to the addresses at which this process can reach those
 * servers. A target is `'HOST:PORT'` or `{ host, port }`. A function is called before each attempt to connect, and
 * returns `undefined` or `null` to use the announced address.
 *
 * @example
 * const natMap = { '10.0.1.5:6379': 'gateway.example.com:30001', '10.0.1.6:6379': 'gateway.example.com:30002' };
 * createCache({ url: 'redis://gateway.example.com:30001', connection: { natMap } });
 */
export type NatMap = Readonly<Record<string, NatTarget>> | ReadonlyMap<string, NatTarget> | ((address: string) => NatTarget | null | undefined);
/**
 * A validated `NatMap`. It returns undefined for an address that is not mapped, and throws a ClientError if the
 * application's function fails.
 */
export type TranslateAddress = (announced: ServerPlace) => ServerPlace | undefined;
/** Adds a description of each mistake to `problems`. */
export declare function resolveNatMap(natMap: NatMap | undefined, problems: string[]): TranslateAddress | undefined;
export {};
