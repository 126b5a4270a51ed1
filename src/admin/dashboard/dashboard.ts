/**
 * Starts the dashboard: it watches a cluster or a standalone node as a client, and serves a live web page about it.
 *
 *   nodes <── a NodeProbe for each <── ProbeSet <── Poller ──> Feed ──> web server ──> pages (src/dashboard)
 *
 * `nuthatch dashboard` only calls `startDashboard`. A command that has started the nodes itself can also offer actions,
 * show notices, and link to the demo shop:
 *
 *   const dashboard = await startDashboard({
 *     nodes: [{ host: '127.0.0.1', port: 6379 }],
 *     access: () => ({ password: '' }),
 *     port: 0,
 *     actions: { killPrimary: async () => 'Killed 6380, the primary of shard 2.' },
 *   });
 *   dashboard.linkToShop('http://127.0.0.1:3000/');
 *   dashboard.notify('0 of 1,200 requests failed.', 'good');
 *   await dashboard.close();
 */
import { addressText, type HostPort } from '../../base/index.js';
import type { ActionName, Tone } from '../../dashboard/index.js';
import { reachableHost } from '../connection/node-address.js';
import type { Access } from '../connection/node-client.js';
import type { NodeError } from '../connection/node-errors.js';
import { Feed } from './feed.js';
import { Poller } from './poller.js';
import { Visitors } from './visitors.js';
import { type Actions, serve } from './web-server.js';

export interface DashboardOptions {
  /** One or more nodes to begin with. The dashboard finds the others by itself, and waits for nodes that are not up. */
  readonly nodes: readonly HostPort[];
  /** Returns the credentials and TLS settings. It is called for each new connection, so that they can change. */
  readonly access: () => Access;
  /** The address to listen on. The default is 127.0.0.1. Any address but loopback requires `password`. */
  readonly host?: string;
  /** The port to listen on, or 0 for any free port. */
  readonly port: number;
  /** Returns the password that visitors must enter. By default, there is no login. */
  readonly password?: (() => string) | undefined;
  /** The host names that visitors may use besides `localhost` and `host`. They require `password`. */
  readonly names?: readonly string[];
  /**
   * Each action gets a button. It resolves with a sentence, or rejects with an Error whose message is a sentence. That
   * sentence is shown as a notice. The button is disabled while the action runs.
   */
  readonly actions?: Actions;
  /** Returns the nodes that the caller restarts by itself. The page does not advise restarting those. */
  readonly supervised?: () => readonly HostPort[];
  /** Is called with the reason when no node answers any more, and with undefined when one answers again. */
  readonly onCutOff?: (reason: NodeError | undefined) => void;
  readonly advice?: DashboardAdvice;
}

/** The remedies that name settings of the program which has started the dashboard. They are complete sentences. */
export interface DashboardAdvice {
  /** Says what to do if no node can be queried. */
  forError(error: NodeError): string | undefined;
  /** Tells a visitor what to do if the dashboard does not answer to the host name in the URL. */
  readonly forUnknownHost: string;
}

export interface Dashboard {
  /** The address of the page, such as `http://127.0.0.1:8379/`. */
  readonly url: string;
  /** Shows a sentence on all open pages, and adds it to the timeline. The default tone is 'neutral'. */
  notify(text: string, tone?: Tone): void;
  /** Adds a link to the demo shop to the top of the page. */
  linkToShop(url: string): void;
  close(): Promise<void>;
}

/** If it cannot listen, this rejects with the error of `net.Server`, whose `code` may be EADDRINUSE, for example. */
export async function startDashboard(options: DashboardOptions): Promise<Dashboard> {
  const { host = '127.0.0.1', port, password, names = [], actions = {} } = options;
  const visitors = new Visitors({ host, names, password, unknownHostAdvice: options.advice?.forUnknownHost });
  const feed = new Feed();
  const poller = new Poller(options, feed);
  const notify = (text: string, tone: Tone = 'neutral'): void => poller.notify(text, tone);
  const describeKey = (key: string): Promise<string> => poller.describeKey(key);
  const server = await serve({ host, port, visitors, feed, actions, describeKey, notify });
  feed.publish({ actions: Object.keys(actions) as ActionName[] });
  poller.start();
  return {
    url: `http://${addressText(reachableHost(host), server.port)}/`,
    notify,
    linkToShop: (shopUrl) => feed.publish({ shopUrl }),
    close() {
      poller.stop();
      return server.close();
    },
  };
}
