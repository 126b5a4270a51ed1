/**
 * Shows the state of the cluster at the bottom of the terminal, and refreshes it every second. If the output is not a
 * terminal, it prints each event and a periodic summary line instead.
 *
 * If the diagnostics channel nuthatch:status has subscribers, the status block is published there instead of being
 * drawn, and the subscribers draw it themselves.
 */
import diagnostics from 'node:diagnostics_channel';
import { type ClusterView, mainEntries, mergeTimelines, summarize } from '../../admin/index.js';
import { clockText, entryText } from '../cluster/ring-text.js';
import type { Screen } from '../terminal/screen.js';
import type { Paint } from '../terminal/text-style.js';
import type { UpCluster } from './up-cluster.js';
import { type NodeRate, type NodeReading, rateOf, readingOf } from './up-readings.js';
import { portOf, portsOf, type UpFacts, upBlock, upLine } from './up-text.js';

const status = diagnostics.channel('nuthatch:status');

const POLL_MS = 1000;
/** Interval between printed lines if there is no terminal. */
const LINE_INTERVAL_MS = 10_000;

/** Renders the status block. It returns fewer than `rows` lines, each narrower than `columns`. */
export type UpBlock = (columns: number, rows: number) => string;

export interface UpDisplayOptions {
  readonly cluster: UpCluster;
  readonly screen: Screen;
  readonly paint: Paint;
  readonly pids: () => ReadonlyMap<number, number>;
  readonly hint: string;
  readonly dashboardUrl: string | undefined;
  readonly onUpdate: (facts: UpFacts) => void;
}

export class UpDisplay {
  readonly #options: UpDisplayOptions;
  readonly #readings = new Map<string, NodeReading>();
  #timer: NodeJS.Timeout | undefined;
  #isEnded = false;
  #nextLineMs = 0;
  /** The time up to which events have already been printed. */
  #printedMs = Date.now();

  constructor(options: UpDisplayOptions) {
    this.#options = options;
  }

  start(): void {
    void this.#update();
  }

  end(): void {
    this.#isEnded = true;
    clearTimeout(this.#timer);
    this.#options.screen.live('');
  }

  async #update(): Promise<void> {
    const view = await this.#options.cluster.view({ info: true });
    if (this.#isEnded) return;
    if (view !== undefined) this.#show(view);
    this.#timer = setTimeout(() => void this.#update(), POLL_MS);
  }

  #show(view: ClusterView): void {
    const { screen, paint, pids, hint, dashboardUrl, onUpdate } = this.#options;
    const nowMs = performance.now();
    const rates = new Map<string, NodeRate>();
    for (const { node, info } of view.nodes) {
      if (info === undefined) continue;
      const reading = readingOf(info, nowMs);
      rates.set(node, rateOf(this.#readings.get(node), reading));
      this.#readings.set(node, reading);
    }
    const running = pids();
    const facts: UpFacts = {
      summary: summarize(view),
      history: mergeTimelines(view.nodes),
      rates,
      pids: new Map(view.nodes.map(({ node, address }) => [node, running.get(Number(portOf(address)))])),
      nowMs: Date.now(),
      hint,
      // The shop shows the address above its own statistics.
      dashboardUrl: status.hasSubscribers ? undefined : dashboardUrl,
    };
    onUpdate(facts);
    const block: UpBlock = (columns, rows) => upBlock(facts, columns, rows, paint);
    if (!screen.isTerminal) this.#print(facts, nowMs);
    else if (status.hasSubscribers) status.publish(block);
    else screen.live(block(screen.columns, screen.rows));
  }

  #print(facts: UpFacts, nowMs: number): void {
    const { screen } = this.#options;
    const ports = portsOf(facts.summary);
    const entries = mainEntries(facts.history).filter(({ atMs }) => atMs > this.#printedMs);
    this.#printedMs = Math.max(this.#printedMs, ...entries.map(({ atMs }) => atMs));
    for (const entry of entries)
      screen.print(`${clockText(entry.atMs, facts.nowMs)}  ${entryText(entry, ports)}\n`);
    if (nowMs < this.#nextLineMs) return;
    this.#nextLineMs = nowMs + LINE_INTERVAL_MS;
    screen.print(`${upLine(facts)}\n`);
  }
}
