/**
 * Decides when the nodes are polled, and turns their answers into the state of the page.
 *
 * All nodes are polled once a second, or less often in a large cluster. In between, two nodes are asked every
 * GLANCE_MS whether the topology has changed. Such a change, or a broken connection, starts a poll at once, and more
 * frequent polls for a few seconds. That is how a failover shows within a second.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { addressText, SLOT_COUNT } from '../../base/index.js';
import type { PageState, Tone } from '../../dashboard/index.js';
import { causesFirst } from '../doctor/causes-first.js';
import { examine } from '../doctor/doctor.js';
import { nodeFindings } from '../doctor/node-findings.js';
import { prefixTable } from '../prefixes/prefix-table.js';
import { queriesPanel, queryFindings } from '../queries/query-views.js';
import { type Summaries, SummaryWatch } from '../queries/summary-watch.js';
import { type ClusterSummary, summarize } from '../view/cluster-summary.js';
import { missForecast } from '../view/miss-forecast.js';
import { DASHBOARD } from '../view/observer.js';
import { withKnownCauses } from './causes.js';
import type { DashboardOptions } from './dashboard.js';
import { EventLog } from './event-log.js';
import type { Feed } from './feed.js';
import { clusterHealth, cutOffHealth, LastingFindings, standaloneHealth } from './health.js';
import { hiddenKeysGap, hotKeyRows } from './hot-key-rows.js';
import { keyTypeText } from './key-type.js';
import { clusterLayout, standaloneLayout } from './layout.js';
import { MoveProgress } from './move-progress.js';
import type { NodeProbe, PollScope } from './node-probe.js';
import { sampleOf } from './node-reading.js';
import { ProbeSet } from './probe-set.js';
import { RecentReads } from './recent-reads.js';
import { NO_STOPS, StopWatcher, withoutAnswersOf } from './stop-watcher.js';
import { withSupervisedAdvice } from './supervised-advice.js';

const POLL_MS = 1000;
/** Each status lists all nodes, so the work of a poll grows with the square of their number. */
const POLL_MS_PER_NODE = 15;
const GLANCE_MS = 200;
/** For this long after a change, the nodes are polled four times as often. */
const ALERT_MS = 3000;
/** A change starts a poll no sooner than this after the previous one has finished. */
const REST_MS = 50;
/** When a shard changes hands, its primary is briefly without a write lease. That moment is not shown as an outage. */
const SETTLE_MS = 400;
/** The summaries of cached queries are read this often, or less often if there are many. */
const SUMMARIES_MS = 2000;
const SUMMARIES_MS_PER_PROCESS = 20;
/** Each round continues the search for summaries by one page of SCAN, because every cluster pays for it. */
const SCAN_PAGES = 1;

export class Poller {
  readonly #options: DashboardOptions;
  readonly #feed: Feed;
  readonly #probes: ProbeSet;
  readonly #log = new EventLog();
  readonly #findings = new LastingFindings();
  readonly #progress = new MoveProgress();
  readonly #recentReads = new RecentReads();
  readonly #stopWatcher = new StopWatcher();
  readonly #summaryWatch = new SummaryWatch();
  #summaries: Summaries = { followers: [], gap: '' };
  #stops = NO_STOPS;
  #timers: NodeJS.Timeout[] = [];
  #isStopped = false;
  #isCutOff = false;
  /** True once the first poll of every node has succeeded or failed. */
  #isStarted = false;
  /** This field and the next three are times by a monotonic clock. */
  #readingDueMs = 0;
  #summariesDueMs = 0;
  #changedMs = Number.NEGATIVE_INFINITY;
  #leaselessSinceMs: number | undefined;
  /** Ends the pause between two polls early. */
  #wake: () => void = () => {};

  constructor(options: DashboardOptions, feed: Feed) {
    this.#options = options;
    this.#feed = feed;
    const addresses = options.nodes.map(({ host, port }) => addressText(host, port));
    this.#probes = new ProbeSet(addresses, options.access, () => {
      this.#changedMs = performance.now();
      this.#wake();
    });
  }

  start(): void {
    this.#timers = [
      setInterval(() => this.#probes.glance(), GLANCE_MS),
      // In a large cluster, polls alone would be too rare to show the pages that they are still connected.
      setInterval(() => this.#feed.publish({}), 2 * POLL_MS),
    ];
    void this.#run();
  }

  stop(): void {
    this.#isStopped = true;
    for (const timer of this.#timers) clearInterval(timer);
    this.#probes.close();
    this.#wake();
  }

  notify(text: string, tone: Tone): void {
    const notice = this.#log.add(text, tone, Date.now());
    this.#feed.publish({ notice, events: this.#log.events });
  }

  async describeKey(key: string): Promise<string> {
    return keyTypeText(await this.#probes.primaryOf(key)?.typeOf(key));
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const startMs = performance.now();
      const pollMs = Math.max(POLL_MS, POLL_MS_PER_NODE * this.#probes.members.size);
      const scope = startMs >= this.#readingDueMs - REST_MS ? 'everything' : 'status';
      if (scope === 'everything') this.#readingDueMs = startMs + pollMs;
      const { topology } = this.#probes;
      await this.#probes.poll(scope);
      if (this.#isStopped) return;
      if (topology !== this.#probes.topology) this.#changedMs = performance.now();
      this.#publish(scope);
      void this.#readSummariesIfDue(startMs);
      await sleep(REST_MS);
      if (this.#isStopped || this.#changedMs > startMs) continue;
      const isAlert = performance.now() - this.#changedMs < ALERT_MS;
      await this.#pause(Math.min(this.#readingDueMs - performance.now(), isAlert ? pollMs / 4 : pollMs));
    }
  }

  /** It runs beside the polls, so that a node which hangs does not delay them. */
  async #readSummariesIfDue(nowMs: number): Promise<void> {
    const { primaries, topology } = this.#probes;
    if (nowMs < this.#summariesDueMs || primaries.length === 0) return;
    this.#summariesDueMs = Number.POSITIVE_INFINITY;
    const nodes = primaries.map((probe) => ({
      address: probe.address,
      node: probe.node,
      infoFields: probe.reading?.info,
      ask: (words: readonly string[]) => probe.askForSummaries(words),
    }));
    this.#summaries = await this.#summaryWatch.read(nodes, topology, SCAN_PAGES);
    if (this.#isStopped) return;
    this.#feed.publish({ queries: queriesPanel(this.#summaries) });
    const count = this.#summaries.followers.flatMap(({ processes }) => processes).length;
    this.#summariesDueMs = performance.now() + Math.max(SUMMARIES_MS, SUMMARIES_MS_PER_PROCESS * count);
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, Math.max(0, ms));
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  #publish(scope: PollScope): void {
    const { standalone, nodes, topology } = this.#probes;
    const nowMs = Date.now();
    const shape = this.#shape(nowMs);
    this.#log.watch(nodes, this.#stops, nowMs);
    const primaries = new Set(topology?.shards.map(({ primary }) => primary?.node));
    const loads = nodes.map((probe) => ({
      reading: probe.reading,
      traffic: probe.traffic,
      isPrimary: probe === standalone || primaries.has(probe.node),
    }));
    const hot = { keys: hotKeyRows(nodes), gap: gapOf(nodes, 'HOTKEYS TOP') || hiddenKeysGap(nodes) };
    this.#log.watchHotKeys(hot.keys, nowMs);
    const gaps = { charts: gapOf(nodes, 'INFO'), latency: gapOf(nodes, 'LATENCY HISTOGRAM') };
    // Until all nodes have been polled, a sample would cover only a part of the cluster.
    const isSampled = scope === 'everything' && this.#isStarted;
    const samples = isSampled ? [sampleOf(loads, nowMs)] : [];
    const recent = isSampled && { lastMinute: this.#recentReads.update(loads, performance.now()) };
    const forecast = missForecast(
      loads.filter(({ isPrimary }) => isPrimary).map(({ reading }) => reading?.eviction),
    );
    const prefixes = prefixTable(
      nodes
        .filter(({ isNew }) => !isNew)
        .map(({ address, reading }) => ({ address, infoFields: reading?.info })),
    );
    this.#feed.publish(
      { ...shape, ...recent, hot, prefixes, gaps, forecast: forecast ?? null, events: this.#log.events },
      samples,
    );
  }

  /** Returns the health and the picture of the cluster. The parts that it leaves out stay on the page as they are. */
  #shape(nowMs: number): Partial<PageState> {
    const probes = this.#probes;
    const { standalone, named, all } = probes;
    const isAnswering = all.some((probe) => probe.isAnswering);
    if (!(isAnswering && this.#isStarted) && all.some(({ isNew }) => isNew)) return {};
    this.#isStarted = true;
    const reason = isAnswering ? undefined : named[0].failure;
    if (this.#isCutOff !== (reason !== undefined)) this.#options.onCutOff?.(reason);
    this.#isCutOff = reason !== undefined;
    if (reason !== undefined)
      return { health: cutOffHealth(reason, all.length, this.#options.advice?.forError(reason)) };
    if (standalone !== undefined) {
      const { address, reading } = standalone;
      const reports = [{ address, infoFields: reading?.info }];
      const findings = causesFirst([...nodeFindings(reports), ...queryFindings(this.#summaries)]);
      this.#log.watchFindings(findings, reports, nowMs);
      const layout = standaloneLayout(standalone, findings);
      return { health: standaloneHealth(address, findings), layout, ring: [[0, SLOT_COUNT - 1, 1]] };
    }
    const answers = probes.view();
    const stops = this.#stopWatcher.update(answers, probes.nodes, nowMs);
    this.#stops = stops;
    const view = withoutAnswersOf(stops, answers);
    const summary = summarize(view, DASHBOARD);
    this.#log.readTimelines(answers, all, nowMs);
    if (view.topology !== undefined) for (const probe of probes.nodes) probe.markTimelineRead();
    if (this.#isSettling(summary)) return {};
    const examined = [
      ...examine(view, summary, { shutDown: stops.shutDown, observer: DASHBOARD }),
      ...queryFindings(this.#summaries),
    ];
    const supervised = this.#options.supervised?.().map(({ host, port }) => addressText(host, port)) ?? [];
    const findings = this.#findings.of(
      withSupervisedAdvice(withKnownCauses(examined, view, summary, stops), summary, supervised),
      performance.now(),
    );
    this.#log.watchFindings(findings, view.nodes, nowMs);
    const layout = clusterLayout(view, summary, {
      members: probes.members,
      failedOver: this.#log.recentFailovers(nowMs),
      stops,
      findings,
      progress: this.#progress.update(summary.resize, () => this.#log.slotsMovedInResize()),
    });
    const health = clusterHealth(view, summary, findings, stops);
    const ring = view.topology?.slots.map(({ first, last, shard }) => [first, last, shard] as const) ?? [];
    return { health, layout, ring };
  }

  #isSettling({ shards }: ClusterSummary): boolean {
    const nowMs = performance.now();
    const isLeaseless = shards.some(
      ({ primary, writes, slotCount }) => slotCount > 0 && primary?.isHere && writes === 'no',
    );
    this.#leaselessSinceMs = isLeaseless ? (this.#leaselessSinceMs ?? nowMs) : undefined;
    if (this.#leaselessSinceMs === undefined || nowMs - this.#leaselessSinceMs > SETTLE_MS) return false;
    this.#changedMs = nowMs;
    return true;
  }
}

/** Explains why the answers to a command are missing, or returns an empty string if they are not. */
function gapOf(nodes: readonly NodeProbe[], command: string): string {
  const node = nodes.find(({ denials }) => denials.has(command));
  const error = node?.denials.get(command)?.error;
  if (node === undefined || error === undefined) return '';
  if (error.kind === 'unknown-command')
    return `${node.address} runs a release that does not have ${command}. Upgrade the node.`;
  return error.kind === 'forbidden'
    ? `The dashboard may not run ${command} on ${node.address}. ${error.advice}`
    : error.message;
}
