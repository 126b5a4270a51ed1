/** Keeps the page connected to the dashboard's server, and holds the state that arrives from it. */
import { useEffect, useState } from 'preact/hooks';
import {
  INITIAL_STATE,
  type Message,
  type PageState,
  REFUSAL_HEADER,
  type Sample,
  withSamples,
} from './page-state.js';

/** The server sends a message at least every 2 s, so a longer silence means that the connection is dead. */
const SILENCE_MS = 7000;
const RETRY_MS = 1000;

/** The reason why the page receives no messages. */
export type Loss =
  | { readonly kind: 'unreachable' | 'login' }
  | { readonly kind: 'refused'; readonly reason: string };

const UNREACHABLE: Loss = { kind: 'unreachable' };

export interface LiveState extends PageState {
  readonly samples: readonly Sample[];
  /** The time of the last message, by the clock of the server. It is 0 before the first one. */
  readonly nowMs: number;
  readonly loss: Loss | null;
}

export function useLiveState(): LiveState {
  const [state, setState] = useState<LiveState>({ ...INITIAL_STATE, samples: [], nowMs: 0, loss: null });
  useEffect(
    () =>
      follow(
        (message) =>
          setState((old) => ({
            ...old,
            ...message,
            samples: withSamples(old.samples, message.samples),
            loss: null,
          })),
        (loss) => setState((old) => ({ ...old, loss })),
      ),
    [],
  );
  return state;
}

/** A hidden page disconnects, because a browser opens only six connections to a server for all of its tabs. */
function follow(onMessage: (message: Message) => void, onLoss: (loss: Loss) => void): () => void {
  let request: AbortController | undefined;
  let timer = 0;
  const after = (ms: number, work: () => void): void => {
    clearTimeout(timer);
    timer = setTimeout(work, ms);
  };
  const disconnect = (): void => {
    clearTimeout(timer);
    request?.abort();
  };
  const stop = (): void => {
    document.removeEventListener('visibilitychange', connect);
    disconnect();
  };
  const lose = (loss: Loss = UNREACHABLE): void => {
    disconnect();
    onLoss(loss);
    // More attempts with an outdated password would count as guesses, and lock the visitor out.
    if (loss.kind === 'login') stop();
    else after(RETRY_MS, connect);
  };
  const connect = async (): Promise<void> => {
    disconnect();
    if (document.hidden) return;
    request = new AbortController();
    const { signal } = request;
    after(SILENCE_MS, lose);
    const loss = await readFeed(signal, (message) => {
      after(SILENCE_MS, lose);
      onMessage(message);
    }).catch(() => UNREACHABLE);
    if (!signal.aborted) lose(loss);
  };
  document.addEventListener('visibilitychange', connect);
  void connect();
  return stop;
}

/** Reads server-sent events until they end. Unlike EventSource, `fetch` reveals why a request was refused. */
async function readFeed(signal: AbortSignal, onMessage: (message: Message) => void): Promise<Loss> {
  const response = await fetch(ownUrl('events'), { signal });
  if (response.status === 401) return { kind: 'login' };
  if (response.headers.has(REFUSAL_HEADER)) return { kind: 'refused', reason: await response.text() };
  if (!response.ok || response.body === null) return UNREACHABLE;
  let rest = '';
  const write = (text: string): void => {
    const events = (rest + text).split('\n\n');
    rest = events.pop() ?? '';
    for (const event of events) onMessage(JSON.parse(event.slice('data: '.length)));
  };
  await response.body.pipeThrough(new TextDecoderStream()).pipeTo(new WritableStream({ write }), { signal });
  return UNREACHABLE;
}

/** Resolves a path against the page's address, without the login that this address may contain. `fetch` refuses one. */
export function ownUrl(path: string): URL {
  return new URL(path, location.origin + location.pathname);
}
