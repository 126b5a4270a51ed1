/** Do cached queries pay? What the processes of nuthatch/postgres report, with one section for each database that they follow. */
import type { JSX } from 'preact';
import { readableCount, readableSeconds, readableShare } from '../base/index.js';
import type { FollowerView, QueriesPanel, SavingView } from './page-state.js';
import { numberText, Prose, Scroller, Section } from './parts.js';

const TITLE = 'Do cached queries pay?';

const OUTCOMES = [
  ['served', 'served'],
  ['missed', 'missed'],
  ['passed', 'passed to the database'],
  ['others', 'writes and others'],
] as const;

export function QueriesSection({ panel: { followers, gap } }: { readonly panel: QueriesPanel }): JSX.Element {
  if (followers.length === 0 && gap !== '')
    return (
      <Section name="queries" title={TITLE}>
        <p class="muted">
          <Prose text={gap} />
        </p>
      </Section>
    );
  return (
    <>
      {followers.map((follower, at) => (
        <Follower key={follower.name} follower={follower} gap={at === followers.length - 1 ? gap : ''} />
      ))}
    </>
  );
}

interface FollowerProps {
  readonly follower: FollowerView;
  readonly gap: string;
}

function Follower({ follower, gap }: FollowerProps): JSX.Element {
  const { name, reader, lagMs, periodMs, cachesQueries, counts, problems, statements } = follower;
  const aside = (
    <p class="muted">
      <bdi>{name}</bdi>, over the last {periodText(periodMs)}
    </p>
  );
  return (
    <Section
      name="queries"
      label={`The queries of ${name}`}
      title={cachesQueries ? TITLE : 'Is PostgreSQL being followed?'}
      aside={aside}
    >
      <div class="figures">
        {cachesQueries && (
          <>
            <Figure title="Served from the cache" value={shareText(counts.served, counts)}>
              of {numberText(counts.statements)} statements
            </Figure>
            <Figure title="Net saving" value={shareText(counts.netSaved, counts)} isBad={counts.netSaved < 0}>
              after {numberText(counts.own)} of the library's own
            </Figure>
          </>
        )}
        <Figure title="Lag" value={readableSeconds(lagMs)}>
          at most
        </Figure>
        <div>
          <h3>Reader of the log</h3>
          <p class={reader === null ? 'reader bad' : 'reader'}>
            <bdi>{reader ?? 'none'}</bdi>
          </p>
        </div>
      </div>
      {counts.statements > 0 && <Outcomes counts={counts} />}
      {problems.length > 0 && (
        <ul class="problems">
          {problems.map((problem) => (
            <li key={problem} class="warning">
              <span class="tag">Problem</span>
              <p>{problem}</p>
            </li>
          ))}
        </ul>
      )}
      <div class="lists">
        {statements.length > 0 && <Statements follower={follower} />}
        <Processes follower={follower} />
      </div>
      {gap !== '' && (
        <p class="aside-note">
          <Prose text={gap} />
        </p>
      )}
    </Section>
  );
}

interface FigureProps {
  readonly title: string;
  readonly value: string;
  readonly isBad?: boolean;
  readonly children: string | string[];
}

function Figure({ title, value, isBad, children }: FigureProps): JSX.Element {
  return (
    <div>
      <h3>{title}</h3>
      <p class="reading">
        <strong class={isBad ? 'bad' : ''}>{value}</strong> <span class="muted">{children}</span>
      </p>
    </div>
  );
}

function Outcomes({ counts }: { readonly counts: SavingView }): JSX.Element {
  return (
    <div class="outcomes">
      <div class="stack">
        {OUTCOMES.map(([name]) => (
          <span key={name} class={name} style={{ width: `${(100 * counts[name]) / counts.statements}%` }} />
        ))}
      </div>
      <ul>
        {OUTCOMES.map(([name, label]) => (
          <li key={name} class={name}>
            {shareText(counts[name], counts)} {label}
          </li>
        ))}
      </ul>
    </div>
  );
}

function Statements({ follower: { name, statements } }: { readonly follower: FollowerView }): JSX.Element {
  return (
    <Scroller label={`Statements of ${name}`}>
      <table class="statements">
        <Headings
          first="Statements that reach the database most often"
          numbers={['Passed', 'Missed', 'Served']}
        />
        <tbody>
          {statements.map(({ query, reason, passed, missed, served }, at) => (
            <tr key={at}>
              <th scope="row">
                <bdi class="query">{query}</bdi>
                {reason !== '' && <p class="muted">{reason}</p>}
              </th>
              <Numbers texts={[passed, missed, served].map(readableCount)} />
            </tr>
          ))}
        </tbody>
      </table>
    </Scroller>
  );
}

function Processes({ follower }: { readonly follower: FollowerView }): JSX.Element {
  const { processes, processCount } = follower;
  const shown = processes.length < processCount ? `${processes.length} of ` : '';
  const first = `${shown}${numberText(processCount)} ${processCount === 1 ? 'process' : 'processes'}`;
  return (
    <Scroller label={`Processes of ${follower.name}`}>
      <table class="processes">
        <Headings first={first} numbers={['Lag', 'Served', 'Net']} />
        <tbody>
          {processes.map(({ name, role, note, lagMs, counts }, at) => (
            <tr key={at}>
              <th scope="row">
                <bdi>{name}</bdi> {role !== '' && <span class="tag neutral">{role}</span>}{' '}
                {note !== '' && <span class="tag warning">{note}</span>}
              </th>
              <Numbers
                texts={[
                  readableSeconds(lagMs),
                  shareText(counts.served, counts),
                  shareText(counts.netSaved, counts),
                ]}
              />
            </tr>
          ))}
        </tbody>
      </table>
    </Scroller>
  );
}

function Headings({ first, numbers }: { readonly first: string; readonly numbers: string[] }): JSX.Element {
  return (
    <thead>
      <tr>
        <th scope="col">{first}</th>
        {numbers.map((heading) => (
          <th key={heading} scope="col" class="number">
            {heading}
          </th>
        ))}
      </tr>
    </thead>
  );
}

function Numbers({ texts }: { readonly texts: string[] }): JSX.Element {
  return (
    <>
      {texts.map((text, at) => (
        <td key={at} class="number">
          {text}
        </td>
      ))}
    </>
  );
}

function shareText(count: number, { statements }: SavingView): string {
  return readableShare(count, statements);
}

function periodText(ms: number): string {
  return ms < 120_000 ? `${Math.round(ms / 1000)} s` : `${Math.round(ms / 60_000)} minutes`;
}
