/** Keeps the page connected to the dashboard's server, and holds the state that arrives from it. */
import { useEffect, useState } from 'preact/hooks';
import { INITIAL_STATE, type Message, type PageState, type Sample, withSamples } from './page-state.js';

/** The server sends a message at least every 2 s, so a longer silence means that the connection is dead. */
const SILENCE_MS = 7000;
const RETRY_MS = 1000;

export interface LiveState extends PageState {
  readonly samples: readonly Sample[];
  /** The time of the last message, by the clock of the server. It is 0 before the first one. */
  readonly nowMs: number;
  readonly isLost: boolean;
}

export function useLiveState(): LiveState {
  const [state, setState] = useState<LiveState>({ ...INITIAL_STATE, samples: [], nowMs: 0, isLost: false });
  useEffect(
    () =>
      follow(
        (message) =>
          setState((old) => ({
            ...old,
            ...message,
            samples: withSamples(old.samples, message.samples),
            isLost: false,
          })),
        () => setState((old) => ({ ...old, isLost: true })),
      ),
    [],
  );
  return state;
}

/** A hidden page disconnects, because a browser opens only six connections to a server for all of its tabs. */
function follow(onMessage: (message: Message) => void, onLoss: () => void): () => void {
  let source: EventSource | undefined;
  let timer = 0;
  const after = (ms: number, work: () => void): void => {
    clearTimeout(timer);
    timer = setTimeout(work, ms);
  };
  const disconnect = (): void => {
    clearTimeout(timer);
    source?.close();
  };
  const lose = (): void => {
    disconnect();
    onLoss();
    after(RETRY_MS, connect);
  };
  const connect = (): void => {
    disconnect();
    if (document.hidden) return;
    source = new EventSource(ownUrl('events'));
    source.onerror = lose;
    source.onmessage = ({ data }) => {
      after(SILENCE_MS, lose);
      onMessage(JSON.parse(data));
    };
    after(SILENCE_MS, lose);
  };
  document.addEventListener('visibilitychange', connect);
  connect();
  return () => {
    document.removeEventListener('visibilitychange', connect);
    disconnect();
  };
}

/** Resolves a path against the page's address, without the login that this address may contain. `fetch` refuses one. */
export function ownUrl(path: string): URL {
  return new URL(path, location.origin + location.pathname);
}
