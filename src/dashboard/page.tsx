/** The dashboard's page. Its sections answer an operator's questions in the order in which they come up. */
import { type JSX, render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Charts } from './charts.js';
import { DataSection, type Pointer } from './data-section.js';
import { HealthSection } from './health-section.js';
import { HotKeysSection } from './hot-keys-section.js';
import { type LiveState, useLiveState } from './live-state.js';
import { MemorySection } from './memory-section.js';
import type { Health } from './page-state.js';
import { clockText } from './parts.js';
import { Notice, TimelineSection } from './timeline-section.js';
import { TopBar } from './top-bar.js';

function Page(): JSX.Element {
  const state = useLiveState();
  const [pointer, setPointer] = useState<Pointer>({ typed: '' });
  const health = state.isLost ? lostHealth(state) : state.health;
  useEffect(() => {
    document.title = `${health.title} · Nuthatch`;
  }, [health.title]);
  return (
    <>
      <TopBar state={state} />
      <main class={health.isCutOff ? 'stale' : ''}>
        <HealthSection health={health} />
        <DataSection state={state} pointer={pointer} onPoint={setPointer} />
        <Charts state={state} />
        <MemorySection forecast={state.forecast} />
        <HotKeysSection state={state} onLocate={({ name, slot }) => setPointer({ typed: name, slot })} />
        <TimelineSection events={state.events} nowMs={state.nowMs} />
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

function lostHealth({ nowMs }: LiveState): Health {
  const shown = nowMs === 0 ? '' : ` It shows the state at ${clockText(nowMs)}.`;
  return {
    tone: 'bad',
    title: 'Connection lost',
    sentence: `This page cannot reach the dashboard, and keeps trying.${shown}`,
    findings: [
      {
        level: 'wrong',
        what: 'The dashboard has stopped, cannot be reached, or has too many viewers. The cache itself may be fine.',
        remedy: 'Check that `nuthatch dashboard` or `nuthatch up` is still running.',
      },
    ],
    isCutOff: true,
  };
}

render(<Page />, document.body);
