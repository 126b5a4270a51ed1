/** The top of the page: whether it is live, the link to the demo shop, and the buttons of the actions. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { type LiveState, ownUrl } from './live-state.js';
import { ACTION_HEADER, type ActionName } from './page-state.js';
import { Icon } from './parts.js';

/** An action can finish between the two clicks of a double click. */
const MIN_RUNNING_MS = 1_000;

const labels: Readonly<Record<ActionName, string>> = {
  killPrimary: 'Kill a primary',
  addShard: 'Add a shard',
};

export function TopBar({ state }: { readonly state: LiveState }): JSX.Element {
  const { actions, shopUrl, loss, health } = state;
  const isLost = loss !== null;
  const isLive = !isLost && !health.isCutOff;
  return (
    <header class="top-bar">
      <h1>
        <img src="icon.svg" alt="" width="28" height="28" />
        Nuthatch
      </h1>
      <span class={`liveness ${isLive ? 'good' : 'bad'}`}>
        {isLive ? 'Live' : loss?.kind === 'login' ? 'Logged out' : 'Reconnecting'}
      </span>
      <div class="controls">
        {shopUrl !== null && (
          <a class="button" href={shopUrl} target="_blank" rel="noreferrer">
            <Icon name="link" />
            Demo shop
          </a>
        )}
        {actions.map((name) => (
          <ActionButton key={name} name={name} isLost={isLost} />
        ))}
      </div>
    </header>
  );
}

function ActionButton({
  name,
  isLost,
}: {
  readonly name: ActionName;
  readonly isLost: boolean;
}): JSX.Element {
  const [isRunning, setRunning] = useState(false);
  const isDisabled = isRunning || isLost;
  const run = async (): Promise<void> => {
    if (isDisabled) return;
    setRunning(true);
    // The result arrives as a notice, and a failed request shows as a lost connection.
    const request = fetch(ownUrl(`actions/${name}`), { method: 'POST', headers: { [ACTION_HEADER]: '1' } });
    await Promise.allSettled([request, new Promise((resolve) => setTimeout(resolve, MIN_RUNNING_MS))]);
    setRunning(false);
  };
  // Unlike `disabled`, `aria-disabled` lets the button keep the focus.
  return (
    <button type="button" class={`button ${name}`} aria-disabled={isDisabled} onClick={run}>
      <Icon name={isRunning ? 'waiting' : name} />
      {labels[name]}
    </button>
  );
}
