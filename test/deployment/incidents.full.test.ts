// @runs alone
/**
 * Takes three supervised machines through a rollout and five incidents, while an application reads and deletes keys. No
 * read may fail or be stale, Prometheus must fire the right alerts and no others, and the dashboard must name the problem.
 *
 * The alert rules run with their real durations, so this takes many minutes. Each incident has a cluster of its own,
 * because an alert may outlast its cause. If INCIDENT_PICTURES names a directory, the test saves screenshots there.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, type TestContext, test } from 'vitest';
import { type Browser, launchBrowser, looks, missingBrowser } from '../browser/chromium.js';
import { networkProblem } from '../chaos/network.js';
import { becomesTrue, eventually } from '../harness/eventually.js';
import { fetchPage } from '../harness/http-pages.js';
import { freePort } from '../harness/ports.js';
import { missing } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { JudgedTraffic } from './judged-traffic.js';
import { type Machine, Machines, PROGRAM, USERS } from './machines.js';
import { type Prometheus, startPrometheus } from './prometheus.js';

interface Incident {
  readonly alerts: readonly string[];
  /** What the dashboard must say. */
  readonly finding: RegExp;
  /** Causes the incident, and returns the function that ends it. */
  cause(machine: Machine): () => void;
}

const FIRED = 'max_over_time(ALERTS{alertstate="firing"}[1h])';
const SCRAPE_SECONDS = 15;
const polling = { intervalMs: 500, timeoutMs: 480_000 };

/** In a new cluster, the first node of each machine is a primary. */
const incidents: Readonly<Record<string, Incident>> = {
  'a wrong reload': {
    alerts: ['NuthatchReloadRefused'],
    finding: /reload/,
    cause(machine) {
      machine.writeUsers(USERS.replace('-@dangerous', '-@dangerus'));
      machine.reload();
      return () => {
        machine.writeUsers(USERS);
        machine.reload();
      };
    },
  },
  'a full data disk': {
    alerts: ['NuthatchDiskNotWritable'],
    finding: /data directory/,
    cause(machine) {
      machine.fill('data');
      // If a node was probing its disk at that moment, it frees a block, which is enough for all later probes.
      const refills = setInterval(() => machine.fill('data'), 1_000);
      return () => {
        clearInterval(refills);
        machine.makeRoom('data');
      };
    },
  },
  'a full log disk': {
    alerts: ['NuthatchLogNotWritten'],
    finding: /\blog\b/,
    cause(machine) {
      machine.fill('log');
      // A healthy node logs nothing, but each reload writes a few lines.
      const reloads = setInterval(() => machine.reload(), 1_000);
      return () => {
        clearInterval(reloads);
        machine.makeRoom('log');
      };
    },
  },
  'a hung child': {
    alerts: ['NuthatchNodeRestarted'],
    finding: /restart/,
    cause(machine) {
      process.kill(machine.nodePids[0], 'SIGSTOP');
      return () => assert.match(machine.log, /has not responded for 30 s/);
    },
  },
  'a crash loop': {
    alerts: ['NuthatchNodeRestarted', 'NuthatchNodeRestarting'],
    finding: /restart/,
    cause(machine) {
      const [, survivor] = machine.nodePids;
      const crash = (): void => {
        for (const pid of machine.nodePids) if (pid !== survivor) process.kill(pid, 'SIGKILL');
      };
      crash();
      const crashes = setInterval(crash, 45_000);
      return () => clearInterval(crashes);
    },
  },
};

describe(
  'three machines under load',
  skipFor(networkProblem() || missing('prometheus') || missingBrowser),
  () => {
    let machines: Machines;
    let browser: Browser;

    beforeAll(async () => {
      browser = await launchBrowser();
    });
    afterAll(() => browser?.close());
    beforeEach(() => {
      machines = new Machines();
      return machines.createCluster();
    });
    afterEach(() => machines.close());

    /** Runs a scenario under load, and returns the alerts that have fired. */
    async function watch(
      t: TestContext,
      scenario: (prometheus: Prometheus) => Promise<void>,
    ): Promise<string[]> {
      const prometheus = await startPrometheus(machines.directory, machines.targets, 'real time');
      t.onTestFinished(() => prometheus.stop());
      const allReady = async () => (await prometheus.query('sum(nuthatch_node_ready) == 6')).length > 0;
      await eventually(allReady, 'Prometheus sees six ready nodes', polling);
      const nodes = machines.all.map(({ host }) => `redis://shop:shop-password@${host}:6379`);
      const traffic = new JudgedTraffic({ nodes, prefix: 'shop:', ttl: '1h' });
      try {
        await scenario(prometheus);
        await machines.ready();
      } finally {
        await traffic.stop();
      }
      assert.deepEqual([traffic.stale, traffic.failed], [[], []]);
      const fired = await alertsIn(prometheus, FIRED);
      console.log(`${traffic.reads} reads; alerts: ${fired.join(', ') || 'none'}`);
      return fired;
    }

    async function openDashboard(t: TestContext) {
      const port = String(await freePort());
      const login = ['--user', 'monitor', '--password', 'monitor-password'];
      const args = [PROGRAM, 'dashboard', '--host', machines.all[0].host, ...login, '--dashboard-port', port];
      const dashboard = spawn(process.execPath, args, { stdio: 'ignore' });
      t.onTestFinished(() => {
        dashboard.kill();
      });
      const url = `http://127.0.0.1:${port}/`;
      await eventually(async () => (await fetchPage(url)).startsWith('200 '), url, { intervalMs: 100 });
      const page = await browser.newPage({ ...looks.light, reducedMotion: 'reduce' });
      t.onTestFinished(() => page.close());
      await page.goto(url);
      return page;
    }

    test('restarting the machines one by one fires no alert', async (t) => {
      const fired = await watch(t, async (prometheus) => {
        for (const machine of machines.all) {
          await machine.stop();
          machine.start();
          await machine.ready();
        }
        // After two more scrapes, the rules have seen the result of the last restart.
        const scrapedLater = `min(timestamp(up)) > ${Date.now() / 1_000 + SCRAPE_SECONDS}`;
        await eventually(
          async () => (await prometheus.query(scrapedLater)).length > 0,
          scrapedLater,
          polling,
        );
        await untilNonePending(prometheus);
      });
      assert.deepEqual(fired, []);
    });

    for (const [at, [name, { alerts, finding, cause }]] of Object.entries(incidents).entries()) {
      test(`${name} fires ${alerts.join(' and ')}`, async (t) => {
        const machine = machines.all[at % machines.all.length];
        const fired = await watch(t, async (prometheus) => {
          const page = await openDashboard(t);
          const end = cause(machine);
          try {
            const hasFired = async (): Promise<boolean> => {
              const soFar = await alertsIn(prometheus, FIRED);
              return alerts.every((alert) => soFar.includes(alert));
            };
            await eventually(hasFired, `${alerts.join(' and ')} fires`, polling);
            await untilNonePending(prometheus);
            const text = () => page.locator('.health').textContent();
            const isShown = async () => finding.test(await text()) && (await text()).includes(machine.host);
            const wasShown = await becomesTrue(isShown, { intervalMs: 200 });
            const pictures = process.env['INCIDENT_PICTURES'];
            if (pictures) await page.screenshot({ path: join(pictures, `${name}.png`), fullPage: true });
            assert.ok(wasShown, await text());
          } finally {
            end();
          }
        });
        assert.deepEqual(fired, alerts);
      });
    }
  },
);

async function alertsIn(prometheus: Prometheus, query: string): Promise<string[]> {
  const series = await prometheus.query(query);
  return [...new Set(series.map(({ metric }) => metric.alertname))].sort();
}

/** Waits until every alert has either fired or ended. */
async function untilNonePending(prometheus: Prometheus): Promise<void> {
  const pending = () => alertsIn(prometheus, 'ALERTS{alertstate="pending"}');
  const isSettled = await becomesTrue(async () => (await pending()).length === 0, polling);
  assert.ok(isSettled, `These alerts are still pending: ${(await pending()).join(', ')}`);
}
