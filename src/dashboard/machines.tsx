/** The machines, each with the nodes that run on it. It shows at a glance what the loss of a machine would cost. */
import type { JSX } from 'preact';
import type { Layout, NodeView } from './page-state.js';
import { Scroller, shardClass } from './parts.js';

/** With more nodes than this, their ports are left out. */
const MAX_DETAILED_NODES = 16;

interface Props {
  readonly layout: Layout;
  readonly chosen: number | undefined;
}

export function Machines({ layout: { nodes, isStandalone }, chosen }: Props): JSX.Element {
  if (isStandalone)
    return (
      <p class="aside-note">A standalone node holds all keys itself. It has no shards and no replicas.</p>
    );
  const hosts = [...new Set(nodes.map(({ host }) => host))].map((host) =>
    nodes.filter((node) => node.host === host),
  );
  const isDetailed = nodes.length <= MAX_DETAILED_NODES;
  return (
    <div class="machines">
      <header>
        <h3>{hosts.length === 1 ? '1 machine' : `${hosts.length} machines`}</h3>
        <ul class="legend" aria-hidden="true">
          {['primary', 'replica', 'syncing', 'stopped', 'down'].map((name) => (
            <li key={name}>
              <span class={`node ${name}`} />
              {name}
            </li>
          ))}
        </ul>
      </header>
      <Scroller label="Machines">
        <ul class="hosts">
          {(isDetailed ? hosts : hosts.sort((a, b) => urgencyOf(b) - urgencyOf(a))).map((own) => (
            <li key={own[0].host} class={own.every(({ state }) => state === 'down') ? 'down' : ''}>
              <p>
                <span class="address">{own[0].host}</span> <span class="muted">{own[0].zone}</span>
              </p>
              <ul>
                {own
                  .toSorted((a, b) => orderOf(a) - orderOf(b))
                  .map((node) => (
                    <Node
                      key={node.port}
                      node={node}
                      isDetailed={isDetailed}
                      isChosen={node.shard === chosen}
                    />
                  ))}
              </ul>
              <Notes nodes={own} />
            </li>
          ))}
        </ul>
      </Scroller>
    </div>
  );
}

function urgencyOf(own: readonly NodeView[]): number {
  return own.some(({ state }) => state === 'down') ? 2 : Number(own.some(({ notes }) => notes.length > 0));
}

const noteTones = { up: 'warning', syncing: 'warning', stopped: 'plain', down: 'bad' } as const;

/** Lists what is wrong on a machine, each with the ports of the nodes that it concerns. */
function Notes({ nodes }: { readonly nodes: readonly NodeView[] }): JSX.Element {
  return (
    <>
      {[...new Set(nodes.flatMap(({ notes }) => notes))].map((note) => {
        const concerned = nodes.filter(({ notes }) => notes.includes(note));
        return (
          <p key={note} class={`note ${noteTones[concerned[0].state]}`}>
            <span class="tag">{note}</span>
            <span class="port">{concerned.map(({ port }) => port).join(', ')}</span>
          </p>
        );
      })}
    </>
  );
}

/** Nodes without a shard come last. */
function orderOf({ shard }: NodeView): number {
  return shard ?? Number.MAX_SAFE_INTEGER;
}

interface NodeProps {
  readonly node: NodeView;
  readonly isDetailed: boolean;
  readonly isChosen: boolean;
}

function Node({ node: { address, port, part, shard, state }, isDetailed, isChosen }: NodeProps): JSX.Element {
  const role = shard === null ? part : `${part} of shard ${shard}`;
  const description = `${address}: ${role}${state === 'up' ? '' : `, ${state}`}`;
  return (
    <li class={`${shardClass(shard)} ${isChosen ? 'chosen' : ''}`} title={description}>
      <span class={`node ${part} ${state}`} role="img" aria-label={description}>
        {shard ?? part[0].toUpperCase()}
      </span>
      {isDetailed && <span class="port">{shard === null ? `${port} ${part}` : port}</span>}
    </li>
  );
}
