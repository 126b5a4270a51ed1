/** The simulated world with nothing but the membership of each node: hosts n1, n2 ..., started by the test. */
import { type MemberState, Membership, type Outbox, type SwimMessage } from '#layers/cluster';
import type { NodeId } from '#layers/topology';
import type { SimHost } from '../host.js';
import { Observers } from '../observers.js';
import type { Effects, Host, Life } from '../program.js';
import { drawSettings, type Settings } from '../settings.js';
import { World } from '../world.js';

const TICK_MS = 50;
const MOST_HOSTS = 50;
/** A network that loses nothing, and ticks that are never late. */
const CALM = {
  delayUs: 10_000,
  tailPermille: 0,
  lossPermille: 0,
  twicePermille: 0,
  keepsOrder: false,
  cutsInFlight: false,
  latePermille: 0,
};

interface Letter {
  /** The sender's incarnation. */
  readonly incarnation: string;
  readonly message: SwimMessage;
}

type MemberEffects = Effects<Letter, never, never>;

export class MembershipWorld {
  sent = 0;
  readonly notes: string[] = [];
  /** Those that run. */
  readonly members = new Map<NodeId, Membership>();
  readonly #world: World<Letter, never, never>;
  readonly #lives = new Map<NodeId, number>();
  /** Host names by node. */
  readonly #addresses = new Map<NodeId, string>();

  constructor(seed: number, network: Partial<Settings> = {}) {
    const range = { least: MOST_HOSTS, most: MOST_HOSTS };
    const settings = drawSettings(seed, { nodes: range, clients: { least: 0, most: 0 }, driftPermille: 0 });
    const nodes = Array.from({ length: MOST_HOSTS }, (_, i) => `n${i + 1}`);
    this.#world = new World(
      { start: (host) => this.#begin(host) },
      { nodes, clients: [] },
      new Observers<never>([], undefined),
      { marked: () => {} },
      { seed, settings: { ...settings, ...CALM, ...network }, tickMs: TICK_MS, isStrict: false },
    );
  }

  get nowMs(): number {
    return this.#world.nowUs / 1000;
  }

  start(node: NodeId, address: string = node): Membership {
    this.#addresses.set(node, address);
    this.#world.startAt(this.#host(node), this.#world.nowUs);
    this.#world.runUntil(this.#world.nowUs);
    return this.members.get(node) as Membership;
  }

  /** Nodes n1, n2, ... All look for the first one. */
  startAll(count: number): void {
    for (let i = 1; i <= count; i++) {
      const member = this.start(`n${i}`);
      if (i > 1) member.seek(['n1:2']);
    }
  }

  stop(node: NodeId): void {
    this.#world.crash(this.#host(node));
    this.members.delete(node);
  }

  /** Tells the others that the node leaves, and stops it. */
  leave(node: NodeId): void {
    this.#world.terminate(this.#host(node));
    this.run(1);
    this.stop(node);
  }

  pause(node: NodeId, ms: number): void {
    const host = this.#host(node);
    this.#world.stop(host, false);
    this.run(ms);
    this.#world.resume(host);
  }

  run(ms: number, until: () => boolean = () => false): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs && !until(); )
      this.#world.runUntil(1000 * Math.min(endMs, this.nowMs + TICK_MS));
  }

  /** These links lose all messages until the returned function is called. */
  cut(isCut: (from: NodeId, to: NodeId) => boolean): () => void {
    return this.#fault('cut', isCut);
  }

  /** The node receives only a part of its messages. */
  deafen(node: NodeId): void {
    this.#fault('lossy', (_, to) => to === node);
  }

  /** The state of a node, as the others see it. */
  seen(node: NodeId, life = 1): (MemberState | undefined)[] {
    const others = [...this.members].filter(([id]) => id !== node);
    return others.map(([, member]) => member.stateOf(lifeOf(node, life)));
  }

  areAllAlive(): boolean {
    return [...this.members.keys()].every((node) => this.seen(node).every((state) => state === 'alive'));
  }

  #host(node: NodeId): SimHost<Letter, never, never> {
    return this.#world.hosts[Number(node.slice(1)) - 1];
  }

  #fault(kind: 'cut' | 'lossy', hits: (from: NodeId, to: NodeId) => boolean): () => void {
    const { hosts, network } = this.#world;
    const links = hosts.flatMap((from) =>
      hosts.flatMap((to) => (hits(from.id, to.id) ? from.index * hosts.length + to.index : [])),
    );
    network.begin(kind, links);
    return () => network.end(kind, links);
  }

  #begin({ id, random }: Host<never>): Life<Letter, never, never> {
    const life = (this.#lives.get(id) ?? 0) + 1;
    this.#lives.set(id, life);
    const place = { host: this.#addresses.get(id) ?? id, port: 1, busPort: 2, zone: '' };
    const self = { ...lifeOf(id, life), ...place, holdsData: true };
    const member = new Membership({ self, random });
    this.members.set(id, member);
    const outboxOf = (effects: MemberEffects): Outbox<SwimMessage> => ({
      send: (to, message) => {
        this.sent++;
        // To an address, which is the name of its host, or to a node.
        effects.send(to.split(':')[0] as NodeId, { incarnation: self.incarnation, message });
      },
      persist: () => {},
      sendAfterPersist: () => {},
      note: (what) => void this.notes.push(`${id}: ${what}`),
    });
    return {
      tick: (clocks, effects) => member.tick(clocks, outboxOf(effects)),
      receive: (from, { incarnation, message }, _, effects) =>
        member.receive({ node: from, incarnation }, message, outboxOf(effects)),
      persisted: () => {},
      persistFailed: () => {},
      leave: (_, effects) => member.leave(outboxOf(effects)),
    };
  }
}

export function lifeOf(node: NodeId, life = 1): { readonly node: NodeId; readonly incarnation: string } {
  return { node, incarnation: `${life}-abc` };
}
