/**
 * Finds out whether the address of a standalone server also leads to other servers, as that of a load balancer or a DNS name
 * with several records may. One connection cannot show that, so the watch opens a few more in the background, and closes them
 * after their handshake. address-samples.pure.ts draws the conclusions.
 *
 * The first round follows the first connection. Later ones are started by reads, so an idle cache opens no connections.
 */
import { isIP } from 'node:net';
import { hostLookups } from '../../../network/index.js';
import { Connection } from '../../connection/connection.js';
import { connectionDefaults, isSocketPath } from '../../connection/connection-options.js';
import { utf8Text } from '../../connection/string-decoders.js';
import type { DriverServer } from '../../drivers/driver-connection.js';
import { ReplyFailure } from '../../errors/errors.js';
import { hostTime } from '../../time/time-source.js';
import { infoField, parseServerInfo } from '../server-kind.js';
import { AddressSamples, type Sample } from './address-samples.pure.js';

const INFO = ['INFO', 'server'] as const;
/** A round tries at most this many of a name's IP addresses. */
const MAX_ADDRESSES = 4;
const LOCAL_HOSTS: readonly string[] = ['127.0.0.1', '::1', 'localhost'];

interface Reached extends Sample {
  readonly connection: Connection;
}

export class AddressWatch {
  readonly #server: DriverServer;
  readonly #own: Connection;
  readonly #onChange: () => void;
  /** False if samples could not reveal a second primary. They are then taken only to get away from a replica. */
  readonly #maySplit: boolean;
  readonly #samples = new AddressSamples();
  readonly #opened = new Set<Connection>();
  #dueMs = Number.NEGATIVE_INFINITY;
  #isSampling = false;
  #wasReplica = false;

  /** @param info The reply to INFO on the first connection. */
  constructor(server: DriverServer, own: Connection, info: unknown, onChange: () => void) {
    const { host = connectionDefaults.host, port = connectionDefaults.port } = server;
    this.#server = server;
    this.#own = own;
    this.#onChange = onChange;
    // A server on this machine that listens on the port of the address leaves no room for anything in between.
    const isLocal = LOCAL_HOSTS.includes(host) && infoField(info, 'tcp_port') === String(port);
    this.#maySplit = idIn(info) !== undefined && !isLocal && !isSocketPath(host);
  }

  get isSplit(): boolean {
    return this.#samples.isSplit;
  }

  /** Starts a round if one is due. */
  update(nowMs: number, isReplica: boolean): void {
    const isDue = (nowMs >= this.#dueMs && (this.#maySplit || isReplica)) || (isReplica && !this.#wasReplica);
    if (!isDue || this.#isSampling || this.#own.state !== 'ready') return;
    this.#wasReplica = isReplica;
    void this.#takeSamples(isReplica);
  }

  close(): void {
    for (const connection of this.#opened) connection.close();
    this.#opened.clear();
  }

  async #takeSamples(isReplica: boolean): Promise<void> {
    const { time = hostTime, connectDeadlineMs: deadlineMs = connectionDefaults.connectDeadlineMs } =
      this.#server;
    this.#isSampling = true;
    try {
      const places = await placesOf(this.#server);
      if (this.#own.state !== 'ready') return;
      const greeting = this.#own.server;
      const reached = (await Promise.all(places.map((place) => this.#reach(place)))).flat();
      const info = this.#maySplit ? await this.#own.call(INFO, { decode: utf8Text, deadlineMs }) : '';
      // After a reconnection, the own server may be the successor of those that the samples have reached.
      if (this.#own.server === greeting) this.#conclude({ id: idIn(info), isReplica }, reached);
    } catch {
      // The lookup or the own connection has failed, so this round shows nothing.
    } finally {
      this.close();
      this.#isSampling = false;
      this.#dueMs = time.now() + this.#samples.pauseMs;
    }
  }

  #conclude(own: Sample, reached: readonly Reached[]): void {
    const wasSplit = this.isSplit;
    const better = this.#samples.record(own, reached);
    // Another connection could lead anywhere again, so the client keeps the one that has reached the right server.
    if (better !== undefined) this.#own.replaceWith(better.connection);
    if (wasSplit !== this.isSplit) this.#onChange();
  }

  /** Resolves to one sample, or to none if no standalone server answers. */
  #reach(place: DriverServer): Promise<Reached[]> {
    return new Promise((resolve) => {
      const connection: Connection = new Connection({
        ...place,
        question: INFO,
        onEvent: (event) => {
          if (event.kind === 'ready' && event.server.mode === 'standalone') {
            resolve([
              { id: idIn(event.server.answer), isReplica: event.server.role === 'replica', connection },
            ]);
            return;
          }
          resolve([]);
          connection.close();
        },
      });
      this.#opened.add(connection);
      connection.connect();
    });
  }
}

/** The instances of a proxy have different ids, although they serve the same data. */
function idIn(info: unknown): string | undefined {
  if (info instanceof ReplyFailure) return undefined;
  const { kind, isDirect } = parseServerInfo(info, '');
  return kind === 'nuthatch' || isDirect ? infoField(info, 'run_id') : undefined;
}

/** A resolver may list the addresses of a name in the same order every time, so each of them is tried. */
async function placesOf({ endpoint: _, ...server }: DriverServer): Promise<DriverServer[]> {
  const { host = connectionDefaults.host, tls } = server;
  const addresses = isIP(host) !== 0 || isSocketPath(host) ? [] : await hostLookups.lookUp(host);
  // A load balancer that takes turns sends two consecutive connections to different servers.
  if (addresses.length < 2) return [server, server];
  const named = tls ? { tls: { servername: host, ...(tls !== true && tls) } } : {};
  return addresses.slice(0, MAX_ADDRESSES).map(({ address }) => ({ ...server, ...named, host: address }));
}
