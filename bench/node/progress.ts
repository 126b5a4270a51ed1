/** Prints the progress of the bench: notes that the next line overwrites, and a permanent line for each result. */
import type { SpinResult } from '../load/spin.js';
import type { Spread } from '../statistics.js';
import type { JudgedBlock } from './blocks.js';
import type { CpuFigures, CpuPoint } from './cpu.js';
import type { ExpiryFigures } from './expiry.js';
import type { LimitFigures } from './limit.js';
import type { MemoryFigures } from './memory.js';
import type { PauseFigures } from './pauses.js';

const MB = 1024 * 1024;

export class Progress {
  readonly #terminal = process.stderr.isTTY === true;

  /** Shown only on a terminal, until the next line. */
  note(text: string): void {
    if (this.#terminal) process.stderr.write(`\r\x1b[K${text}`);
  }

  line(text: string): void {
    if (this.#terminal) process.stderr.write('\r\x1b[K');
    console.log(text);
  }

  point({ traffic, pipeline, valueBytes, lifetimes, servers }: CpuPoint): void {
    this.line(`${traffic}, pipeline ${pipeline}, ${valueBytes} bytes${lifetimes ? ', with TTLs' : ''}`);
    for (const figures of servers) {
      const { perSecond, busy, p50Us, p99Us } = figures;
      this.line(
        [
          cpuText(figures),
          `${Math.round(perSecond.median / 1000)} k/s`.padStart(9),
          `p50 ${p50Us.toFixed(0)} p99 ${p99Us.toFixed(0)} us`.padEnd(22),
          `busy ${(busy.median * 100).toFixed(0)} %`.padEnd(10),
          ratioText(figures.ourRatio),
        ].join(' '),
      );
    }
  }

  memory(figures: MemoryFigures): void {
    const { server, lifetime, keys, residentBytes, emptyBytes, perKey, perKeyAboveStarted } = figures;
    this.line(
      `memory ${server.padEnd(16)} ${lifetime ? 'with TTLs   ' : 'without TTLs'} ${keys / 1e6} M keys: ` +
        `${perKey.toFixed(1)} B/key (${perKeyAboveStarted.toFixed(1)} if measured from startup; ` +
        `${mb(residentBytes)} resident, ${mb(emptyBytes)} empty)`,
    );
  }

  spin(spin: SpinResult): void {
    this.line(
      `noise: a busy loop of ${spin.seconds} s was interrupted for up to ${spin.worstGapMs.toFixed(1)} ms, ` +
        `${spin.gapsOverMs} times for more than 1 ms`,
    );
  }

  pauses(figures: PauseFigures): void {
    const { server, phase, client, loop, coreAwayMs, keysBefore, keysAfter, expired, evicted } = figures;
    this.line(
      `${phase} ${server}: ${keysBefore} -> ${keysAfter} keys, ${expired} expired, ${evicted} evicted`,
    );
    if (client !== undefined) {
      this.line(
        `  client ${client.perSecond}/s: p50 ${ms(client.p50Us)} p99 ${ms(client.p99Us)} p99.9 ${ms(client.p999Us)} ` +
          `max ${ms(client.maxUs)} ms (the load generator was interrupted for up to ${client.worstGapMs.toFixed(1)} ms, ` +
          `the server's core for up to ${coreAwayMs.toFixed(1)} ms), ` +
          `${client.misses} misses`,
      );
    }
    if (loop !== undefined) {
      const { collections } = loop;
      const blocks = loop.longest.slice(0, 3).map(blockText);
      this.line(
        `  event loop: longest pauses caused by the server ${blocks.join(', ') || 'below 2'} ms, ${loop.over10Ms} over 10 ms; ` +
          `including interruptions by the machine ${loop.worstWallMs.toFixed(1)} ms; ${collections.count} garbage collections, ` +
          `${collections.totalMs.toFixed(0)} ms in total, longest ${collections.worstMs.toFixed(1)} ms`,
      );
    }
  }

  limit(figures: LimitFigures): void {
    const { server, minutes, mostResidentBytes, maxMemoryBytes, liveShare, dataShareAtEnd, load } = figures;
    this.line(
      `limit ${server}: ${minutes} min, ${load.sets} SETs, ${load.gets} GETs, ${figures.evicted} evicted; ` +
        `resident at most ${mb(mostResidentBytes)} (limit ${mb(maxMemoryBytes)}, ` +
        `${mb(mostResidentBytes - maxMemoryBytes)} above it)`,
    );
    const share = (text: string, one: Spread | undefined): string =>
      one === undefined ? '' : `${text} ${percent(one.median)} (${percent(one.min)}-${percent(one.max)}), `;
    this.line(
      `  of the limit: ${share('used', figures.usedShare)}${share('live', liveShare)}` +
        `keys and values at the end ${percent(dataShareAtEnd)} in ${figures.keysAtEnd} keys`,
    );
  }

  expiry(figures: ExpiryFigures): void {
    const { server, deadShare, quietDeadShare, alive, cpuShare, controlCpuShare, price } = figures;
    this.line(
      `expiry ${server}: ${alive.median} live keys; ${percent(deadShare.median)} of the keys in memory have expired ` +
        `(${percent(deadShare.min)}-${percent(deadShare.max)}), ${percent(quietDeadShare)} without traffic; ` +
        `${percent(cpuShare)} of a core, ${percent(controlCpuShare)} when nothing expires, so expiry costs ${percent(price)}`,
    );
  }
}

function cpuText(figures: CpuFigures): string {
  const { min, median, max } = figures.cpuUsPerOperation;
  const text = `${median.toFixed(2)} us/op (${min.toFixed(2)}-${max.toFixed(2)})`;
  return `  ${figures.server.padEnd(16)} ${text.padEnd(27)}`;
}

function ratioText(ratio: Spread | undefined): string {
  if (ratio === undefined) return '';
  return `Nuthatch / this server: ${ratio.median.toFixed(3)} (${ratio.min.toFixed(3)}-${ratio.max.toFixed(3)})`;
}

function blockText(block: JudgedBlock): string {
  return `${block.ownMs.toFixed(1)} (kernel ${block.systemMs.toFixed(1)}, GC ${block.gcMs.toFixed(1)})`;
}

function mb(bytes: number): string {
  return `${Math.round(bytes / MB)} MB`;
}

function ms(us: number): string {
  return (us / 1000).toFixed(2);
}

function percent(share: number): string {
  return `${(share * 100).toFixed(1)} %`;
}
