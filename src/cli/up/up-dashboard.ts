/**
 * Starts the dashboard for `nuthatch up` and `npm start -- --lone`.
 *
 * The nodes matter more than the page, so nothing here fails: if the port cannot be used, the dashboard takes a free one,
 * and if it cannot start at all, the nodes run without it. If the nodes have a password, the page requires it too,
 * because it would otherwise show their keys to every user of the machine, and let them kill primaries.
 */
import type { Access } from '../../admin/connection/node-client.js';
import { type Dashboard, type DashboardOptions, startDashboard } from '../../admin/index.js';
import { reasonOf } from '../settings/file-problem.js';
import { dashboardAdvice } from '../text/error-text.js';

export interface OwnDashboardOptions
  extends Pick<DashboardOptions, 'nodes' | 'port' | 'actions' | 'supervised'> {
  readonly access: Access;
}

export interface OwnDashboard {
  /** It is undefined if the dashboard could not start. */
  readonly dashboard: Dashboard | undefined;
  /** Tells the user where the dashboard is, or why there is none. */
  readonly text: string;
}

export async function startOwnDashboard({ access, ...options }: OwnDashboardOptions): Promise<OwnDashboard> {
  const { password } = access;
  const startOn = (port: number): Promise<Dashboard> =>
    startDashboard({
      ...options,
      port,
      access: () => access,
      advice: dashboardAdvice,
      password: password ? () => password : undefined,
    });
  let moved = '';
  try {
    const dashboard = await startOn(options.port).catch(({ code }: NodeJS.ErrnoException) => {
      moved = ` (port ${options.port} is ${code === 'EADDRINUSE' ? 'in use' : 'not available'})`;
      return startOn(0);
    });
    const login = password ? '\nLog in with any user name and the password of the cache.' : '';
    return { dashboard, text: `Open the dashboard at ${dashboard.url}${moved}${login}` };
  } catch (error) {
    const text = `The dashboard could not start (${reasonOf(error)}). The cache is running without it.`;
    return { dashboard: undefined, text };
  }
}
