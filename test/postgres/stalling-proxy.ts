/** A proxy for PostgreSQL that holds back what its clients send, from the first packet that contains a given string until `resume`. */
import { TcpProxy } from '../harness/tcp-proxy.js';

export class StallingProxy {
  hasStalled = false;
  /** Resolves when the proxy first holds back a packet. */
  readonly stalled: Promise<void>;
  #proxy!: TcpProxy;
  #marker: string | undefined;
  #held: (() => void)[] | undefined;
  #onStalled!: () => void;

  static async start(port: number): Promise<StallingProxy> {
    const stalling = new StallingProxy();
    stalling.#proxy = await TcpProxy.start(port, {
      relay: (_, server) => ({
        onClientData: (chunk) => stalling.#forward(chunk, () => server.write(chunk)),
      }),
    });
    return stalling;
  }

  private constructor() {
    this.stalled = new Promise((resolve) => {
      this.#onStalled = resolve;
    });
  }

  get port(): number {
    return this.#proxy.port;
  }

  stallAt(marker: string): void {
    this.#marker = marker;
  }

  resume(): void {
    const held = this.#held ?? [];
    [this.#marker, this.#held] = [undefined, undefined];
    for (const send of held) send();
  }

  stop(): Promise<void> {
    return this.#proxy.stop();
  }

  #forward(chunk: Buffer, send: () => void): void {
    if (this.#marker !== undefined && chunk.includes(this.#marker)) {
      this.#held ??= [];
      this.hasStalled = true;
      this.#onStalled();
    }
    if (this.#held === undefined) send();
    else this.#held.push(send);
  }
}
