/** Runs `nuthatch postgres status`. */
import { escapedJson } from '../../admin/text/safe-text.js';
import { ClientError } from '../../client/index.js';
import type { CacheTarget } from '../caches/cache-target.js';
import { reportFailure } from '../caches/open-caches.js';
import { ExitCode } from '../exit-codes.js';
import { columns } from '../terminal/print-result.js';
import { searchFollowers } from './status-search.js';
import { reportOf, statusText } from './status-text.js';

export async function runStatus(target: CacheTarget, isJson: boolean): Promise<ExitCode> {
  try {
    const report = await searchFollowers(target, reportOf);
    process.stdout.write(
      isJson ? `${escapedJson(JSON.stringify(report))}\n` : statusText(report, columns(), Date.now()),
    );
    return report.isHealthy ? ExitCode.OK : ExitCode.ERROR_REPLY;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return reportFailure('The status could not be read from the cache.', error, target);
  }
}
