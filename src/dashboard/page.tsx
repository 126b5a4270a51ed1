/** The dashboard's page. Its sections answer an operator's questions in the order in which they come up. */
import { type JSX, render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Charts } from './charts.js';
import { DataSection, type Pointer } from './data-section.js';
import { HealthSection } from './health-section.js';
import { HotKeysSection } from './hot-keys-section.js';
import { type Loss, useLiveState } from './live-state.js';
import { MemorySection } from './memory-section.js';
import type { Health } from './page-state.js';
import { clockText } from './parts.js';
import { PrefixesSection } from './prefixes-section.js';
import { QueriesSection } from './queries-section.js';
import { Notice, TimelineSection } from './timeline-section.js';
import { TopBar } from './top-bar.js';

function Page(): JSX.Element {
  const state = useLiveState();
  const [pointer, setPointer] = useState<Pointer>({ typed: '' });
  const health = state.loss ? lostHealth(state.loss, state.nowMs) : state.health;
  useEffect(() => {
    document.title = `${health.title} · Nuthatch`;
  }, [health.title]);
  return (
    <>
      <TopBar state={state} />
      <main class={health.isCutOff ? 'stale' : ''}>
        <HealthSection health={health} />
        <QueriesSection panel={state.queries} />
        <DataSection state={state} pointer={pointer} onPoint={setPointer} />
        <Charts state={state} />
        <PrefixesSection state={state} />
        <HotKeysSection state={state} onLocate={({ name, slot }) => setPointer({ typed: name, slot })} />
        <TimelineSection events={state.events} nowMs={state.nowMs} />
        <MemorySection forecast={state.forecast} />
      </main>
      <footer>
        {state.layout?.facts.map((fact) => (
          <span key={fact}>{fact}</span>
        ))}
        <a href="licenses.txt">Licenses</a>
        <Notice notice={state.notice} nowMs={state.nowMs} />
      </footer>
    </>
  );
}

function lostHealth(loss: Loss, nowMs: number): Health {
  const shown = nowMs === 0 ? '' : ` It shows the state at ${clockText(nowMs)}.`;
  const health = (title: string, sentence: string, what: string, remedy: string): Health => ({
    tone: loss.kind === 'unreachable' ? 'bad' : 'warning',
    title,
    sentence: sentence + shown,
    findings: [{ level: 'wrong', what, remedy }],
    isCutOff: true,
  });
  if (loss.kind === 'login')
    return health(
      'Login required',
      'This page is no longer updated.',
      "The dashboard is running, but does not accept this page's password. It has probably been changed.",
      'Reload the page, and enter the current password.',
    );
  if (loss.kind === 'refused')
    return health(
      'Connection refused',
      'The dashboard is running, but refuses this page.',
      loss.reason,
      'This page keeps trying.',
    );
  return health(
    'Connection lost',
    'This page cannot reach the dashboard, and keeps trying.',
    'The dashboard has stopped, or cannot be reached. The cache itself may be fine.',
    'Check that `nuthatch dashboard` or `nuthatch up` is still running.',
  );
}

render(<Page />, document.body);
