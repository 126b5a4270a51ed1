import type { Request } from '../../../resp/index.js';
import { type ClientType, clientType, parseClientType } from '../../connection/client-line.js';
import { disconnect } from '../../connection/disconnect.js';
import type { CommandSession } from '../../dispatch/command-node.js';
import { errors, fail } from '../errors.js';

interface Filter {
  id: number | undefined;
  address: string | undefined;
  localAddress: string | undefined;
  type: ClientType | undefined;
  user: string | undefined;
  skipMe: boolean;
}

const anybody: Filter = {
  id: undefined,
  address: undefined,
  localAddress: undefined,
  type: undefined,
  user: undefined,
  skipMe: true,
};

/** CLIENT KILL address | CLIENT KILL [ID id] [TYPE type] [USER name] [ADDR address] [LADDR address] [SKIPME yes/no]. */
export function killClients(session: CommandSession, request: Request): void {
  if (request.count === 3) {
    const filter: Filter = { ...anybody, address: request.text(2), skipMe: false };
    if (kill(session, filter) === 0) session.out.error('ERR No such client');
    else session.out.ok();
    return;
  }
  const filter = readFilter(session, request);
  if (filter !== undefined) session.out.integer(kill(session, filter));
}

function readFilter(session: CommandSession, request: Request): Filter | undefined {
  const filter: Filter = { ...anybody };
  for (let i = 2; i < request.count; i += 2) {
    const problem = i + 1 < request.count ? readOption(session, filter, request, i) : errors.syntax;
    if (problem !== undefined) return fail(session, problem);
  }
  return filter;
}

/** Adds one option to the filter. Returns the error reply if the option is invalid. */
function readOption(
  { node }: CommandSession,
  filter: Filter,
  request: Request,
  i: number,
): string | undefined {
  const value = request.text(i + 1);
  if (request.is(i, 'ID')) {
    const id = request.bigInteger(i + 1);
    if (id === undefined || id < 1n) return 'ERR client-id should be greater than 0';
    filter.id = Number(id);
  } else if (request.is(i, 'TYPE')) {
    filter.type = parseClientType(value);
    if (filter.type === undefined) return `ERR Unknown client type '${value}'`;
  } else if (request.is(i, 'ADDR')) {
    filter.address = value;
  } else if (request.is(i, 'LADDR')) {
    filter.localAddress = value;
  } else if (request.is(i, 'USER')) {
    filter.user = value;
    if (node.users.find(value) === undefined) return `ERR No such user '${value}'`;
  } else if (request.is(i, 'SKIPME') && (request.is(i + 1, 'YES') || request.is(i + 1, 'NO'))) {
    filter.skipMe = request.is(i + 1, 'YES');
  } else {
    return errors.syntax;
  }
  return undefined;
}

/** Returns their number. */
function kill(session: CommandSession, filter: Filter): number {
  let killed = 0;
  for (const one of [...session.node.sessions.all()]) {
    if (!passes(one, filter) || (one === session && filter.skipMe)) continue;
    disconnect(session.node, one);
    killed++;
  }
  return killed;
}

function passes(session: CommandSession, { id, address, localAddress, type, user }: Filter): boolean {
  return (
    (id === undefined || session.id === id) &&
    (address === undefined || session.address === address) &&
    (localAddress === undefined || session.localAddress === localAddress) &&
    (user === undefined || session.user.name === user) &&
    (type === undefined || clientType(session) === type)
  );
}
