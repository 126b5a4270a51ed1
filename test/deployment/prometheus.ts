/** Runs a real Prometheus with the files in examples/monitoring. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { fetchPage } from '../harness/http-pages.js';
import { start } from '../harness/servers.js';
import { example } from './loopback-network.js';

export interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [time: number, value: string];
}

export interface Prometheus {
  /** Resolves with no series while Prometheus is starting, and rejects if the expression is invalid. */
  query(expression: string): Promise<readonly Series[]>;
  stop(): Promise<void>;
}

/**
 * In fast motion, Prometheus scrapes and evaluates four times a second, and each alert fires once its condition has held
 * for a second. In real time, the files stay as they are.
 */
export async function startPrometheus(
  directory: string,
  targets: readonly string[],
  pace: 'fast motion' | 'real time' = 'fast motion',
): Promise<Prometheus> {
  const isFast = pace === 'fast motion';
  const config = parse(example('monitoring/prometheus.yml'));
  if (isFast) config.global = { scrape_interval: '250ms', evaluation_interval: '250ms' };
  config.scrape_configs[0].static_configs = [{ targets }];
  const file = join(directory, 'prometheus.yml');
  writeFileSync(file, stringify(config));
  const rules = example('monitoring/alerts.yml');
  writeFileSync(join(directory, 'alerts.yml'), isFast ? rules.replace(/ for: \w+/g, ' for: 1s') : rules);
  const server = await start('prometheus', (port) => [
    'prometheus',
    `--config.file=${file}`,
    `--storage.tsdb.path=${join(directory, 'series')}`,
    `--web.listen-address=127.0.0.1:${port}`,
  ]);
  return {
    async query(expression) {
      const page = await fetchPage(
        `http://127.0.0.1:${server.port}/api/v1/query?query=${encodeURIComponent(expression)}`,
      );
      if (page.startsWith('503')) return [];
      assert.match(page, /^200 /, `${expression}: ${page}`);
      return JSON.parse(page.slice(4)).data.result;
    },
    stop: () => server.stop(),
  };
}

export function alertQueries(): string[] {
  return parse(example('monitoring/alerts.yml')).groups[0].rules.map(({ expr }: { expr: string }) => expr);
}

/** Returns the queries of all panels and variables, as Grafana would send them for this job. */
export function dashboardQueries(job: string): string[] {
  const { panels, templating } = JSON.parse(example('monitoring/grafana-dashboard.json'));
  const ofPanels = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
  const ofVariables = templating.list.flatMap(({ query }: { query: string }) => {
    const [, series, label] = /^label_values\((.*), (\w+)\)$/.exec(query) ?? [];
    return series === undefined ? [] : [`count by (${label}) (${series})`];
  });
  return [...ofPanels, ...ofVariables].map((query: string) =>
    query.replaceAll('$job', job).replaceAll('$instance', '.*').replaceAll('$__rate_interval', '1m'),
  );
}
